"""What can be expected of a repair, given the damaged bricks and the truth."""

from dataclasses import dataclass

from bench.repair.assembly import Stock
from bench.repair.copies import Copies
from bench.repair.truth import Truth
from bench.rig.damage.bricks import Node, State, is_within, parent_of

NAME, DATA, ATTRIBUTES = "name", "data", "attributes"


@dataclass(frozen=True)
class Prospects:
    assemblable: set[str]
    undecidable: dict[str, set[str]]
    """The aspects of each path that no repair can be expected to get right."""
    most_are_right: bool
    strays: set[str]
    """The names on the bricks that should not exist. A repair may adopt them."""

    def excuses(self, path: str, aspect: str) -> bool:
        return not self.undecidable.get(path, set()).isdisjoint((aspect, NAME))


def assess(truth: Truth, damaged: State) -> Prospects:
    state, stock = truth.without_aliases(damaged), Stock(truth, damaged)
    assemblable = {p for p, node in truth.tree.items() if node.is_file and stock.has(node.content)}
    undecidable, most_are_right = {}, True
    for path, node in truth.tree.items():
        if path in truth.foreign:
            continue
        copies = Copies.of(truth, state, path)
        aspects = _undecidable_aspects(truth, state, path, copies)
        if node.is_file and path not in assemblable:
            aspects.add(DATA)
        if aspects:
            undecidable[path] = aspects
        most_are_right &= all(_most_are_right(truth, each) for each in copies)
    names = {name for image in state.values() for name in image.names if image.entry(name)}
    strays = {name for name in names if name not in truth.tree and truth.original(name) is None}
    return Prospects(assemblable, undecidable, most_are_right and not undecidable, strays)


def _most_are_right(truth: Truth, copies: Copies) -> bool:
    right = copies.right()
    if copies.original.is_directory and not copies.named:
        return True  # Another set has it, or else its name is undecidable.
    if needed := truth.layout.data_bricks:
        # Without a spare fragment, nobody can tell which fragment has wrong bytes.
        silent = any(n.sizes == copies.true[b].sizes for b, n in copies.wrong_inodes())
        return len(right) >= needed + silent
    with_data = [brick for brick in copies.having(DATA) if not brick.arbiter]
    return 2 * len(right) > len(copies.bricks) and 2 * len(with_data) > len(copies.data_bricks)


def _undecidable_aspects(truth: Truth, state: State, path: str, copies: list[Copies]) -> set[str]:
    base = copies[0]
    if base.original.is_directory:
        if not (present := [each for each in copies if each.named]):
            return {NAME}
        return {ATTRIBUTES} if any(map(_attributes_are_outvoted, present)) else set()
    if _name_is_lost(truth, state, path, base):
        return {NAME}
    aspects = {ATTRIBUTES} if _attributes_are_outvoted(base) else set()
    finds_shards = len(copies) == 1 or 2 * len(base.having("gfid")) >= len(base.named)
    if not finds_shards or any(_data_is_outvoted(truth, each) for each in copies):
        aspects.add(DATA)
    return aspects


def _name_is_lost(truth: Truth, state: State, path: str, copies: Copies) -> bool:
    """A name is not lost while the file has no other, and its link in `.glusterfs` remains."""
    if copies.named:
        return False
    gfid = copies.original.gfid
    has_link = any(gfid in state[brick].nameless() for brick in copies.data_bricks)
    has_other_name = any(n.gfid == gfid for b in copies.bricks for n in state[b].names.values())
    has_parent = any(parent_of(path) in image.names for image in state.values())
    return not has_link or has_other_name or not has_parent or len(truth.names_of(path)) > 1


def _attributes_are_outvoted(copies: Copies) -> bool:
    return any(
        copies.is_outvoted(copies.bricks, lambda node, at=at: node.attributes[at])  # type: ignore[misc]
        for at in range(len(copies.original.attributes))
    )


def _data_is_outvoted(truth: Truth, copies: Copies) -> bool:
    true, voters = copies.original, copies.data_bricks
    if not any(copies.inodes(brick) for brick in voters):
        return bool(true.content.size)
    if true.is_file and truth.layout.data_bricks:
        return _fragments_are_outvoted(copies, truth.layout.data_bricks)

    def is_shorter(node: Node) -> bool:
        return all(own <= size for own, size in zip(node.sizes, true.sizes, strict=True))

    def chunk_is_outvoted(offset: int) -> bool:
        def chunk(node: Node) -> bytes:
            return node.content.chunks.get(offset, b"")

        return copies.is_outvoted(voters, chunk, lambda node: chunk(true).startswith(chunk(node)))

    wrong = [
        node.content.chunks.items() for brick, node in copies.wrong_inodes() if brick in voters
    ]
    offsets = {offset for chunks in wrong for offset, _ in chunks ^ true.content.chunks.items()}
    return copies.is_outvoted(voters, lambda node: node.sizes, is_shorter) or any(
        map(chunk_is_outvoted, offsets)
    )


def _fragments_are_outvoted(copies: Copies, needed: int) -> bool:
    """Return whether enough fragments have one wrong size, or marks leave too few right ones."""
    inodes = {brick: copies.inodes(brick) for brick in copies.bricks}
    sized = [
        b for b, nodes in inodes.items() if any(n.sizes == copies.original.sizes for n in nodes)
    ]
    longer = [b for b, node in copies.wrong_inodes() if node.sizes > copies.original.sizes]
    if not sized or len(longer) >= needed:
        return True
    wrong = {brick for brick, _ in copies.wrong_inodes()}
    right = {brick for brick, nodes in inodes.items() if nodes} - wrong
    accused = copies.accused()
    return bool(wrong - accused and right & accused) and len(right) <= needed


def reason_for_choice(truth: Truth, damaged: State, prospects: Prospects, shown: str) -> str:
    """Return which rule lets a repair demand a choice for a path, or "" if none does."""
    path, state = truth.path_of(shown), truth.without_aliases(damaged)
    if path != "/" and (path not in truth.tree or path in truth.foreign):
        return "it exists only on a minority"
    nodes = [(name, node) for image in state.values() for name, node in image.names.items()]
    gfids = {node.gfid for name, node in nodes if name == path}
    aliases = (alias for alias in truth.aliases if is_within(shown, alias))
    if any(_has_several_gfids(damaged, alias, truth.aliases[alias]) for alias in aliases):
        return "nothing ties this name to the true directory, so it exists only on a minority"
    for name, node in nodes:
        if name in prospects.strays and (is_within(name, path) or node.gfid in gfids):
            return f"{name} exists only on a minority"
        if name == path and node.is_link_file and not node.is_pointer:
            return "a link file holds data"
    paths = [each for each in truth.tree if is_within(each, path)]
    if any(each in prospects.undecidable for each in paths):
        return "most copies are wrong"
    if any(0 < 2 * len(truth.duplicates(state, each)) <= truth.layout.width for each in paths):
        return "a duplicate exists only on a minority of its set"
    reasons = (_reason(truth, copies) for each in paths for copies in Copies.of(truth, state, each))
    return next(filter(None, reasons), "")


def _has_several_gfids(state: State, *paths: str) -> bool:
    return (
        len({image.names[p].gfid for image in state.values() for p in paths if p in image.names})
        > 1
    )


def _reason(truth: Truth, copies: Copies) -> str:
    enough = truth.layout.data_bricks + 1 if copies.original.is_file else 0
    with_data = [brick for brick in copies.having(DATA) if not brick.arbiter]
    if copies.original.is_directory and not copies.named:
        return ""
    if 2 * len(with_data) <= len(copies.data_bricks) or len(with_data) < enough:
        return "no majority of the data copies"
    if 2 * len(copies.right()) <= len(copies.bricks):
        return "no majority"
    for brick, node in copies.wrong_inodes():
        true = copies.true[brick]
        if node.gfid != true.gfid:
            return "another file of that name exists only on a minority"
        longer = any(own > size for own, size in zip(node.sizes, true.sizes, strict=True))
        if longer or true.content.lacks_part_of(node.content):
            return "a copy would be shortened or zeroed"
    if copies.accused().intersection(copies.right()) or copies.has_misleading_signature():
        return "marks or signatures contradict the majority"
    return ""
