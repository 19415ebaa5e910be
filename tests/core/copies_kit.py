"""Bricks in memory, from which the rules get the same evidence as from real ones."""

import contextlib
import functools
import hashlib
import os
import random
import stat
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import msgspec
from msgspec.structs import replace

from gd2raft.core.copies.entries import Entry, Look, SetShape, Summed
from gd2raft.features.check.rules import comparisons, contents, data
from gd2raft.features.check.rules.contents import Contents, Vote
from gd2raft.features.check.rules.evidence import (
    Evidence,
    File,
    SetEvidence,
    files_of,
    gfids_to_find,
)
from gd2raft.features.check.rules.judge import Judgement, judge
from gd2raft.features.check.rules.verdicts import Choice
from gd2raft.features.check.scan import digests
from gd2raft.memory_files import memory_file

SIZE = 2048
DATA = random.Random(1).randbytes(SIZE)
REPLICA = SetShape(kind="replicate", clients=("c0", "c1", "c2"))
PAIR = replace(REPLICA, clients=("c0", "c1"))
ARBITER = replace(REPLICA, arbiter=2)
EC21 = replace(REPLICA, kind="disperse", fragments=2)
EC42 = SetShape(kind="disperse", clients=tuple(f"c{n}" for n in range(6)), fragments=4)
FILE, DIRECTORY, LINK_FILE = stat.S_IFREG | 0o644, stat.S_IFDIR | 0o755, stat.S_IFREG | stat.S_ISVTX


class Copy(msgspec.Struct, frozen=True):
    """One inode. `linked_as` is the gfid of its link in .glusterfs, and `signed` the signed data."""

    data: bytes = DATA
    gfid: str = "g"
    linked_as: str = "g"
    named: bool = True
    mode: int = FILE
    length: int = 0
    version: int = 1
    recorded: int = 0
    placement: str = ""
    accuses: tuple[int, ...] = ()
    indexed: bool = False
    marked_bad: bool = False
    signed: bytes | None = None
    free: int | None = None

    def but(self, **changes: Any) -> Copy:
        return replace(self, **changes)


def other_file(content: bytes, gfid: str = "other", **changes: Any) -> Copy:
    return Copy(content, gfid, gfid).but(**changes)


def fragments(shape: SetShape, seed: int = 2) -> list[bytes]:
    return list(_encoded(shape, seed))


@functools.cache
def _encoded(shape: SetShape, seed: int) -> list[bytes]:
    """Encode random data, in which each symbol is spread over the eight planes of a chunk."""
    source, encoded = random.Random(seed), [b""] * len(shape.clients)
    for _ in range(SIZE // 512):
        coefficients = [[source.getrandbits(512) for _ in range(8)] for _ in range(shape.fragments)]
        for brick in range(len(encoded)):
            planes = [0] * 8
            for coefficient in coefficients:
                planes = _added(_multiplied(planes, brick + 1), coefficient)
            encoded[brick] += b"".join(plane.to_bytes(64) for plane in planes)
    return encoded


def _added(one: list[int], other: list[int]) -> list[int]:
    return [a ^ b for a, b in zip(one, other, strict=True)]


def _multiplied(planes: list[int], factor: int) -> list[int]:
    result = [0] * 8
    for bit in range(8):
        if factor >> bit & 1:
            result = _added(result, planes)
        planes = _added([0, *planes[:7]], [planes[7] * (0x1D >> n & 1) for n in range(8)])
    return result


def sound(shape: SetShape, seed: int = 2) -> list[Copy]:
    if shape.is_dispersed:
        return [Copy(each, recorded=SIZE * shape.fragments) for each in fragments(shape, seed)]
    content = DATA if seed == 2 else random.Random(seed).randbytes(SIZE)
    return [Copy(b"" if at == shape.arbiter else content) for at in range(len(shape.clients))]


def flipped(content: bytes, offset: int = 10) -> bytes:
    return content[:offset] + bytes([content[offset] ^ 0x5A]) + content[offset + 1 :]


def zeroed(content: bytes, start: int, end: int) -> bytes:
    return content[:start] + bytes(len(content[start:end])) + content[end:]


@contextlib.contextmanager
def _files(copies: Mapping[int, bytes]) -> Iterator[dict[int, int]]:
    files = {at: memory_file("copy") for at in copies}
    try:
        for at, file in files.items():
            os.write(file, copies[at])
        yield files
    finally:
        for file in files.values():
            os.close(file)


def compared(shape: SetShape, copies: Mapping[int, bytes]) -> Contents:
    with _files(copies) as files:
        split = shape.is_dispersed
        whole = {at: digests.digest_range(file, 0, fragment=split) for at, file in files.items()}
        found = Contents(compared=frozenset(copies))
        if contents.agree(shape, whole):
            return found
        ends = contents.piece_ends(shape, whole)
        cut = {at: digests.pieces(file, 0, ends, fragment=split) for at, file in files.items()}
        return found.with_range(0, whole, contents.vote(shape, whole, cut))


def voted(shape: SetShape, copies: Sequence[bytes]) -> Vote:
    return compared(shape, dict(enumerate(copies))).vote


def _look(shape: SetShape, path: str, copy: Copy, inode: int, parent: Mapping[str, Any]) -> Look:
    encoded = shape.is_dispersed and bool(copy.recorded) and stat.S_ISREG(copy.mode)
    version = f"{copy.version * encoded:016x}" * 2 + f"{copy.recorded:016x}"
    fault = "no-handle" if copy.gfid and copy.linked_as != copy.gfid else ""
    entry = Entry(
        path,
        copy.mode,
        copy.gfid,
        0 if stat.S_ISDIR(copy.mode) else len(copy.data),
        attributes=f"{copy.length} {copy.placement}",
        version=version if shape.is_dispersed and stat.S_ISREG(copy.mode) else "",
        digest=hashlib.sha256(copy.data).hexdigest() if copy.data else "",
        placement=copy.placement,
        fault="bad-file" if copy.marked_bad else fault,
        encoding="2+1" if encoded else "",
    )
    return Look(
        entry=entry,
        marks={shape.clients[at]: (1, 0, 0) for at in copy.accuses},
        indexed=copy.indexed,
        signed=copy.signed is not None,
        inode=inode,
        owner=f"{stat.S_IMODE(copy.mode):04o} 0:0",
        former_gfid=copy.linked_as if copy.linked_as != copy.gfid else "",
        length=copy.length,
        shards=copy.length // SIZE,
        names=int(copy.named),
        allocated=len(copy.data),
        free=copy.free,
        **{"parent": "p", **parent},
    )


Brick = Copy | Sequence[Copy] | None


def in_set(
    shape: SetShape,
    bricks: Sequence[Brick],
    path: str = "/f",
    *,
    signatures_hold: bool = True,
    **parent: Any,
) -> SetEvidence:
    """Gather the evidence. A brick can hold a second inode that has no name."""
    held = [[each] if isinstance(each, Copy) else list(each or ()) for each in bricks]
    inodes = {100 * at + n + 1: copy for at, own in enumerate(held) for n, copy in enumerate(own)}
    looks = {at: Look(**{"parent": "p", **parent}) for at in range(len(held))}
    linked: dict[str, dict[int, Look]] = {}
    for inode, copy in inodes.items():
        look = _look(shape, path, copy, inode, parent)
        looks |= {inode // 100: look} if copy.named else {}
        linked.setdefault(copy.linked_as, {})[inode // 100] = replace(look, by_gfid=True)
    by_gfid = {gfid: linked.get(gfid, {}) for gfid in gfids_to_find(looks)}
    found = SetEvidence(shape=shape, looks=looks, signatures_hold=signatures_hold)

    def read(file: File) -> File:
        copies = {at: inodes[look.inode] for at, look in file.copies.items()}
        for with_sums in (True, False):
            wanted = data.comparable(found, file)
            file = replace(
                file, contents=compared(shape, {at: copies[at].data for at in sorted(wanted)})
            )
            if with_sums and file.is_regular:
                file = replace(
                    file, sums={at: _summed(copies[at]) for at in comparisons.holders(shape, file)}
                )
        return file

    return replace(found, files=tuple(map(read, files_of(shape, looks, by_gfid))))


def _summed(copy: Copy) -> Summed:
    matches = None if copy.signed is None else copy.signed == copy.data
    return Summed(hashlib.sha256(copy.data).hexdigest(), matches)


def evidence(*sets: SetEvidence, path: str = "/f", **more: Any) -> Evidence:
    return Evidence(
        path=path, sets=sets, subvolumes=tuple(f"s{n}" for n in range(len(sets))), **more
    )


def judged(
    shape: SetShape, bricks: Sequence[Brick], *chosen: int, path: str = "/f", **more: Any
) -> Judgement:
    return judge(
        evidence(in_set(shape, bricks, path, **more), path=path), Choice(frozenset(chosen))
    )


def outcome(judgement: Judgement) -> Any:
    """Return the actions, the kind of an open problem with its doubt, or "healing"."""
    if judgement.healing:
        return "healing"
    if judgement.is_open:
        first = next(verdict for verdict in judgement.verdicts if not verdict.remedy)
        return first.kind, next((v.doubt for v in judgement.verdicts if v.doubt), "")
    return [(v.remedy, v.bad, v.loss) if v.loss else (v.remedy, v.bad) for v in judgement.verdicts]
