"""Chooses a source for an open problem, as an administrator who knows the truth would."""

from collections.abc import Sequence

from bench.repair.copies import Copies
from bench.repair.plans import Choice, Problem
from bench.repair.truth import Truth
from bench.rig.damage.bricks import Brick, State, is_within


def choices(truth: Truth, state: State, problems: Sequence[Problem]) -> list[Choice]:
    """Return the choices that are true, for the deepest paths first."""
    asked = sorted({p.path for p in problems if p.wants_choice}, key=lambda p: (-p.count("/"), p))
    found = []
    for path in asked:
        named = {name for problem in problems if problem.path == path for name in problem.bricks}
        sets = [bricks for bricks in truth.sets if any(b.name in named for b in bricks)]
        candidates = [brick for bricks in sets or truth.sets for brick in bricks]
        # A choice for a directory also applies to the open problems below it.
        affected = [other for other in asked if is_within(other, path)]
        good = [b for b in candidates if all(_is_true(truth, state, b, p) for p in affected)]
        if not good and truth.path_of(path) in truth.tree and _is_duplicate(truth, state, path):
            good = [brick for brick in state if _is_true(truth, state, brick, path)]
        good.sort(key=lambda brick: (not _has_true_gfid(truth, state, brick, path), brick.arbiter))
        wanted = max(problem.sources_wanted for problem in problems if problem.path == path)
        if len(good) >= wanted:
            found.append(Choice(path, ",".join(brick.name for brick in good[:wanted])))
        if not good and truth.path_of(path) not in truth.tree:
            lacking = [brick for brick in state if _is_true(truth, state, brick, path)]
            found.append(Choice(path, lacking[0].name if lacking else ""))
    return found


def _has_true_gfid(truth: Truth, state: State, brick: Brick, shown: str) -> bool:
    node, true = state[brick].entry(shown), truth.original(truth.path_of(shown))
    return node is not None and true is not None and node.gfid == true.gfid


def _is_duplicate(truth: Truth, state: State, path: str) -> bool:
    return bool(truth.duplicates(truth.without_aliases(state), truth.path_of(path)))


def _is_true(truth: Truth, state: State, brick: Brick, shown: str) -> bool:
    path, image = truth.path_of(shown), state[brick]
    if path == "/":
        return True
    if path not in truth.tree:
        gfid = shown.removeprefix("<gfid:").removesuffix(">")
        return image.entry(shown) is None and gfid not in image.handles
    true = truth.tree[path]
    if path in truth.foreign:
        node = image.entry(shown)
        return node is not None and node.content == true.content
    if true.is_directory and shown.startswith("/"):
        node = image.entry(shown)
        return node is not None and node.attributes == true.attributes
    if brick.arbiter:
        return False
    everywhere = Copies.of(truth, truth.without_aliases(state), path)
    own = [copies for copies in everywhere if brick in copies.bricks]
    return bool(own) and all(_is_good_source(copies, brick) for copies in own)


def _is_good_source(copies: Copies, brick: Brick) -> bool:
    if copies.named:
        return brick in copies.having("attributes", "data") and (
            brick in copies.right() or not copies.having("gfid")
        )
    return any(not node.differences(copies.true[brick]) for node in copies.inodes(brick))
