"""Compares the bricks and the mount after a repair with the truth and with the plans.

Each function yields one sentence for each thing that is wrong.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence

from bench.repair.assembly import Stock
from bench.repair.plans import Action
from bench.repair.prospects import ATTRIBUTES, DATA, NAME, Prospects
from bench.repair.truth import Truth
from bench.rig.damage.bricks import SHARDS, Brick, Node, State, Tree, is_within


def losses(
    truth: Truth, prospects: Prospects, after: State, given_up: Collection[str]
) -> Iterator[str]:
    """Name the files that can no longer be assembled. What may leave must still be kept."""
    in_volume, with_kept = Stock(truth, after), Stock(truth, after, with_kept=True)
    named = {truth.path_of(path) for path in given_up}
    for path in sorted(prospects.assemblable):
        content = truth.tree[path].content
        if in_volume.has(content):
            continue
        if not with_kept.has_chunks(content):
            yield f"the true contents of {path} are gone, and were not kept"
        elif named.isdisjoint(truth.names_of(path)) and not prospects.excuses(path, DATA):
            yield f"the true contents of {path} left the volume, and no plan gave it up"


def unplanned_changes(
    truth: Truth, before: State, after: State, actions: Sequence[Action]
) -> Iterator[str]:
    nodes = [item for state in (before, after) for i in state.values() for item in i.names.items()]
    for brick in before:
        own = [action for action in actions if action.may_change(brick.name)]
        places = {name for name, _ in nodes if any(_covers(truth, each, name) for each in own)}
        # A change of a file also shows under its other hard links.
        gfids = {node.gfid for name, node in nodes if name in places}
        gfids |= {_gfid_in(name) for action in own for name in (action.place, action.path)}
        for place, old, new in changes(brick, before, after):
            linked = any(n.gfid and n.gfid in gfids and not n.is_directory for n in (old, new) if n)
            crawled = truth.is_crawled and old and new and not old.gfid
            if crawled and old and new and old.differences(new) == ["gfid"]:
                continue
            if place not in places and not linked:
                yield f"{place} {_describe(old, new)} on {brick}, which no plan showed"


def _gfid_in(name: str) -> str:
    return name.removeprefix("<gfid:").removesuffix(">")


def _covers(truth: Truth, action: Action, name: str) -> bool:
    if not action.place and truth.path_of(name) == action.path:
        return True
    tops = [top for top in (action.place or action.path, action.former) if top]
    return name in tops or (action.below and any(is_within(name, top) for top in tops))


def changes(
    brick: Brick, before: State, after: State
) -> Iterator[tuple[str, Node | None, Node | None]]:
    for place in sorted((before[brick].names.keys() | after[brick].names.keys()) - {SHARDS}):
        old, new = before[brick].entry(place), after[brick].entry(place)
        if old.differences(new) if old and new else old or new:
            yield place, old, new
    named = {n.gfid for s in (before, after) for image in s.values() for n in image.names.values()}
    for gfid, node in before[brick].nameless().items():
        if node.content.chunks and gfid not in named and gfid not in after[brick].handles:
            yield f"<gfid:{gfid}>", node, None


def _describe(old: Node | None, new: Node | None) -> str:
    if old and new:
        return f"changed its {' and '.join(old.differences(new))}"
    return "was removed" if old else "was created"


def disagreements(truth: Truth, state: State, excused: Collection[str] = ()) -> Iterator[str]:
    """Name the copies that differ. A mount reads only some copies, so it can hide them."""
    for bricks in truth.sets:
        for place in sorted({name for brick in bricks for name in state[brick].names} - {SHARDS}):
            if difference := _difference(truth, state, bricks, place):
                yield f"{place} {difference}"
    if truth.layout.data_bricks:
        stock = Stock(truth, state)
        for path, node in truth.tree.items():
            if node.is_file and path not in excused and not stock.has_all_fragments(node.content):
                yield f"{path} has a wrong or missing fragment"


def _difference(truth: Truth, state: State, bricks: list[Brick], place: str) -> str:
    nodes = {brick: node for brick in bricks if (node := state[brick].entry(place))}
    for brick in bricks if nodes else ():
        if (node := nodes.get(brick)) is None:
            return f"is missing on {brick}"
        first = nodes[bricks[0]]
        aspects = node.differences(first)
        fragments_fit = truth.layout.data_bricks and node.is_file and node.sizes == first.sizes
        if DATA in aspects and (brick.arbiter or fragments_fit):
            aspects.remove(DATA)
        if aspects:
            return f"differs in its {' and '.join(aspects)} between {bricks[0]} and {brick}"
        handle = state[brick].handles.get(node.gfid)
        if not node.gfid or not (node.is_directory or (handle and handle.inode == node.inode)):
            return f"is not linked in .glusterfs on {brick}"
    return ""


def mount_errors(
    truth: Truth, prospects: Prospects, seen: Tree, errors: Mapping[str, str]
) -> Iterator[str]:
    for name, error in errors.items():
        if not prospects.excuses(truth.canonical(name), DATA):
            yield f"the mount cannot read {name}: {error}"
    reached = {truth.canonical(name) for name in (*seen, *errors)}
    for path in truth.tree:
        if path not in reached and not prospects.excuses(path, NAME):
            yield f"the mount lacks {path}"
    for name, node in seen.items():
        path = truth.canonical(name)
        if (true := truth.tree.get(path)) is None:
            if path not in prospects.strays and not _has_lost_its_name(truth, prospects, node):
                yield f"the mount shows {name}, which should not exist"
            continue
        if node.content != true.content and not prospects.excuses(path, DATA):
            sizes = f"{node.content.size} bytes, and the true file has {true.content.size}"
            yield f"the mount shows wrong data in {name} ({sizes})"
        if node.attributes != true.attributes and not prospects.excuses(path, ATTRIBUTES):
            yield f"the mount shows {name} with {node.attributes} instead of {true.attributes}"


def _has_lost_its_name(truth: Truth, prospects: Prospects, node: Node) -> bool:
    """Return whether this is a true file whose name nobody can know, so that any name will do."""
    lost = (true for path, true in truth.tree.items() if prospects.excuses(path, NAME))
    return any(not true.is_directory and true.content == node.content for true in lost)
