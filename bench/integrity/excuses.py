"""Decides from the bytes whether a file shows exactly what a limit of GlusterFS can cause.

Each function gets the tree that was found, the tree that was promised, and the changes that the
limit put at risk. It returns the paths whose difference these changes explain. A lost or
unreadable file is never among them.
"""

import struct
from collections.abc import Sequence

from bench.integrity.model import Change, wrong_bytes
from bench.integrity.tree import ACL, Entry, Tree


def undone(found: Tree, wanted: Tree, changes: Sequence[Change]) -> set[str]:
    """Return the paths that show a name, a size or an attribute from before one of the changes."""
    earlier = [item for change in changes for item in change.before.items()]
    known = [*wanted.items(), *earlier]

    def shows(path: str, inode: int) -> bool:
        versions = [entry for _, entry in known if entry.inode == inode]
        return path in found and _is_version(found[path], versions)

    at_risk = {entry.inode for change in changes for tree in change for entry in tree.values()}
    shown = {(p, e.inode) for p, e in known if e.inode in at_risk and shows(p, e.inode)}
    surviving = {inode for _, inode in shown}
    added = {path for change in changes for path in change.after.keys() - change.before.keys()}
    unnamed = {p for p in (added & wanted.keys()) - found.keys() if wanted[p].inode in surviving}
    return {path for path, _ in shown} | unnamed


def _is_version(got: Entry, versions: Sequence[Entry]) -> bool:
    """A later write can lie on top of a truncation that was undone. The newest version is first."""
    newest = versions[0].content
    contents = {newest + old.content[len(newest) :] for old in versions}
    return (
        got.content in contents | {old.content for old in versions}
        and got.mode in {old.mode for old in versions}
        and got.owner in {old.owner for old in versions}
        and got.attributes in {_with_mode(old, got.mode) for old in versions}
        and any(old.mtime_s in (None, got.mtime_s) for old in versions)
    )


def _with_mode(entry: Entry, mode: int) -> tuple[tuple[str, bytes], ...]:
    """Return the attributes after a chmod, which rewrites the ACL's owner, mask and others."""
    bits = {0x01: mode >> 6 & 7, 0x10: mode >> 3 & 7, 0x20: mode & 7}

    def rewritten(acl: bytes) -> bytes:
        rows = struct.iter_unpack("<HHI", acl[4:])
        return acl[:4] + b"".join(struct.pack("<HHI", t, bits.get(t, p), i) for t, p, i in rows)

    return tuple((n, rewritten(value) if n == ACL else value) for n, value in entry.attributes)


def repeated(found: Tree, wanted: Tree, appends: Sequence[Change]) -> set[str]:
    """Return the paths that are right except for a second copy of an appended record."""
    records = {
        (entry.inode, entry.content[len(change.before[path].content) :])
        for change in appends
        for path, entry in change.after.items()
    }
    return {
        path
        for path in found.keys() & wanted.keys()
        for inode, record in records
        if wanted[path].inode == inode
        and _is_version(_without(found[path], record), [wanted[path]])
    }


def _without(entry: Entry, record: bytes) -> Entry:
    head, _, tail = entry.content.rpartition(record)
    return entry._replace(content=head + tail)


def torn(found: Tree, interrupted: Sequence[Change], stripe_bytes: int) -> set[str]:
    """Return the paths that have wrong bytes only in stripes that an interrupted write changed."""
    return {
        path
        for change in interrupted
        for path, new in change.after.items()
        if path in found
        and _is_torn(
            found[path], change.before.get(path, new._replace(content=b"")), new, stripe_bytes
        )
    }


def _is_torn(got: Entry, old: Entry, new: Entry, stripe_bytes: int) -> bool:
    shortest, longest = sorted((len(old.content), len(new.content)))
    stripes = (slice(at, at + stripe_bytes) for at in range(0, longest, stripe_bytes))
    untouched = (stripe for stripe in stripes if old.content[stripe] == new.content[stripe])
    return (
        shortest <= len(got.content) <= longest
        and _is_version(got._replace(content=new.content), [new, old])
        and not any(wrong_bytes(got.content[stripe], old.content[stripe]) for stripe in untouched)
    )
