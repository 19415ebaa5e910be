"""Decides whether a tree is one that the workload was promised.

A writer makes one change at a time and syncs it, so its history is a list of trees. A copy that
was taken at one instant must lie between two neighbours in that list. Only the change between them
may be incomplete: each of its bytes and attributes is old or new, and everything else is exact.
A change that failed with an error stays incomplete in the same way.
"""

import itertools
import stat
from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from bench.integrity.tree import Entry, Tree

BLOCK = 4096
CANDIDATES = 4


class Change(NamedTuple):
    before: Tree
    after: Tree

    def paths(self) -> set[str]:
        names = self.before.keys() | self.after.keys()
        return {path for path in names if self.before.get(path) != self.after.get(path)}

    def trimmed(self) -> Change:
        """Return the change without the paths that stay the same."""
        paths = self.paths()
        return Change(*({path: tree[path] for path in paths & tree.keys()} for tree in self))


def differences(found: Tree, history: Sequence[Tree], failed: Sequence[Change] = ()) -> list[str]:
    """Return what is wrong with `found`, compared with the moment of the history that fits best."""
    moments = [Change(*pair) for pair in itertools.pairwise(history)] or [Change(*[history[0]] * 2)]
    if len(moments) > CANDIDATES:
        moments = sorted(moments, key=lambda moment: _distance(found, moment))[:CANDIDATES]
    return min((sorted(_compare(found, _widen(moment, failed))) for moment in moments), key=len)


def _distance(found: Tree, moment: Change) -> int:
    """Count the paths and blocks that match neither side. This only ranks the moments."""
    count = 0
    for path in found.keys() | moment.before.keys():
        got, versions = found.get(path), [tree.get(path) for tree in moment]
        if got is None or not any(versions):
            count += got not in versions
        elif not any(v and _is_exactly(got, v) for v in versions):
            count += 1 + sum(
                1 for _ in _odd_blocks(got.content, [v.content for v in versions if v])
            )
    return count


def _is_exactly(got: Entry, wanted: Entry) -> bool:
    return got[1:5] == wanted[1:5] and wanted.mtime_s in (None, got.mtime_s)


def _widen(moment: Change, failed: Sequence[Change]) -> Change:
    """Allow both outcomes of each failed change. The writer never touches those paths again."""
    before, after = dict(moment.before), dict(moment.after)
    for change in failed:
        for path in change.paths():
            for tree, source in ((before, change.before), (after, change.after)):
                tree.pop(path, None)
                if path in source:
                    tree[path] = source[path]
    return Change(before, after)


def _compare(found: Tree, moment: Change) -> Iterator[str]:
    existing = {entry.inode for entry in moment.before.values()}
    for path in found.keys() | moment.before.keys() | moment.after.keys():
        got, old, new = found.get(path), moment.before.get(path), moment.after.get(path)
        if got is None:
            if old and new:
                yield f"{path!r} is missing"
        elif not (old or new):
            yield f"{path!r} should not exist"
        else:
            pairs = _transitions(old, new, existing)
            if faults := min((_faults(got, *pair) for pair in pairs), key=len):
                yield f"{path!r} has {', '.join(faults)}"
    yield from _lost_by_renaming(found, moment)
    yield from _wrong_links(found, moment)


def _transitions(
    old: Entry | None, new: Entry | None, existing: set[int]
) -> list[tuple[Entry, Entry]]:
    """Return the pairs of versions between which a name's file may be."""
    if old and new and old.inode == new.inode:
        return [(old, new)]
    if new and new.inode not in existing and stat.S_ISREG(new.mode):
        return [(new._replace(content=b""), new)]
    return [(entry, entry) for entry in (old, new) if entry]


def _faults(got: Entry, old: Entry, new: Entry) -> list[str]:
    faults = []
    if got.mode not in (old.mode, new.mode):
        faults.append(f"mode {stat.filemode(got.mode)} instead of {stat.filemode(new.mode)}")
    if got.owner not in (old.owner, new.owner):
        faults.append(f"owner {got.owner} instead of {new.owner}")
    if got.attributes not in (old.attributes, new.attributes):
        faults.append(f"attributes {dict(got.attributes)} instead of {dict(new.attributes)}")
    times = (old.mtime_s, new.mtime_s)
    if None not in times and got.mtime_s not in times:
        faults.append(f"the time {got.mtime_s} instead of {new.mtime_s}")
    shortest, longest = sorted((len(old.content), len(new.content)))
    if not shortest <= len(got.content) <= longest:
        faults.append(f"{len(got.content)} bytes instead of {len(new.content)}")
    elif wrong := wrong_bytes(got.content, old.content, new.content):
        faults.append(wrong)
    return faults


def wrong_bytes(got: bytes, *versions: bytes) -> str:
    """Describe the bytes that no version has. A version counts as zeros beyond its end.

    >>> wrong_bytes(b"aB\\0", b"ab", b"ABC"), wrong_bytes(b"axy", b"abc")
    ('', '2 wrong bytes from offset 1')
    """
    if got in versions:
        return ""
    offsets = []
    for start in _odd_blocks(got, versions):
        blocks = [version[start : start + BLOCK].ljust(BLOCK, b"\0") for version in versions]
        rows = zip(got[start : start + BLOCK], *blocks, strict=False)
        offsets += [start + at for at, row in enumerate(rows) if row[0] not in row[1:]]
    return f"{len(offsets)} wrong bytes from offset {offsets[0]}" if offsets else ""


def _odd_blocks(got: bytes, versions: Sequence[bytes]) -> Iterator[int]:
    for start in range(0, len(got), BLOCK):
        block = got[start : start + BLOCK]
        if not any(version.startswith(block, start) for version in versions):
            yield start


def _names(tree: Tree) -> dict[int, set[str]]:
    names = defaultdict(set)
    for path, entry in tree.items():
        names[entry.inode].add(path)
    return names


def _lost_by_renaming(found: Tree, moment: Change) -> Iterator[str]:
    """Report a file that is being renamed and is complete under neither of its names."""
    before, after = _names(moment.before), _names(moment.after)
    for inode in before.keys() & after.keys():
        if not before[inode] & after[inode]:
            wanted = moment.before[min(before[inode])]
            names = sorted(before[inode] | after[inode])
            if not any(path in found and found[path].content == wanted.content for path in names):
                yield f"the file that was renamed is lost under both names {names}"


def _wrong_links(found: Tree, moment: Change) -> Iterator[str]:
    settled = (found.keys() & moment.after.keys()) - moment.paths()
    wanted, got = (
        {frozenset(names & settled) for names in _names(tree).values()} - {frozenset()}
        for tree in (moment.after, found)
    )
    for names in wanted - got:
        yield f"{sorted(names)} should be all the names of one file"
