"""A repair acts only on real proof. These tests judge the digests of real bytes."""

from __future__ import annotations

import asyncio
import contextlib
import os
import random
import stat
from collections.abc import AsyncIterator, Sequence
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from msgspec.structs import replace

from gd2raft.core.copies import contents
from gd2raft.core.copies.contents import SHORTER, ZEROS, Contents, Vote
from gd2raft.core.copies.entries import RANGE_BYTES, Entry, Look, SetShape
from gd2raft.core.copies.sources import NOT_READ, UNVERIFIED
from gd2raft.core.copies.verdicts import Verdict, judge
from gd2raft.features.check.file_exam import FileExam, Options
from gd2raft.gluster.scan import digests, requests

pytestmark = pytest.mark.fast

SIZE = 4096
DATA = random.Random(1).randbytes(SIZE)
REPLICA = SetShape(kind="replicate", clients=("c0", "c1", "c2"))
EC21 = replace(REPLICA, kind="disperse", fragments=2)
EC42 = SetShape(kind="disperse", clients=tuple(f"c{n}" for n in range(6)), fragments=4)
ABSENT = Look(parent="p")


def fragments(shape: SetShape) -> list[bytes]:
    """Encode random data, in which each symbol is spread over the eight planes of a chunk."""
    source, encoded = random.Random(2), [b""] * len(shape.clients)
    for _ in range(SIZE // 512):
        data = [[source.getrandbits(512) for _ in range(8)] for _ in range(shape.fragments)]
        for brick in range(len(encoded)):
            planes = [0] * 8
            for coefficient in data:
                planes = added(multiplied(planes, brick + 1), coefficient)
            encoded[brick] += b"".join(plane.to_bytes(64) for plane in planes)
    return encoded


def added(one: list[int], other: list[int]) -> list[int]:
    return [a ^ b for a, b in zip(one, other, strict=True)]


def multiplied(planes: list[int], factor: int) -> list[int]:
    result = [0] * 8
    for bit in range(8):
        if factor >> bit & 1:
            result = added(result, planes)
        planes = added([0, *planes[:7]], [planes[7] * (0x1D >> n & 1) for n in range(8)])
    return result


def flipped(data: bytes, offset: int = 10) -> bytes:
    return data[:offset] + bytes([data[offset] ^ 0x5A]) + data[offset + 1 :]


def zeroed(data: bytes, start: int, end: int) -> bytes:
    return data[:start] + bytes(end - start) + data[end:]


def voted(shape: SetShape, copies: Sequence[bytes], **options: Any) -> Vote:
    files, fragment = [os.memfd_create("copy") for _ in copies], shape.kind == "disperse"
    try:
        for file, data in zip(files, copies, strict=True):
            os.write(file, data)
        whole = {n: digests.of_range(file, 0, fragment=fragment) for n, file in enumerate(files)}
        ends = contents.piece_ends(shape, whole)
        cut = {n: digests.pieces(file, 0, ends, fragment=fragment) for n, file in enumerate(files)}
        return contents.vote(shape, whole, cut, **options)
    finally:
        for file in files:
            os.close(file)


def copy(shape: SetShape, size: int = SIZE, **changes: Any) -> Look:
    version = f"{1:016x}{1:016x}{SIZE * shape.fragments:016x}" * (shape.kind == "disperse")
    entry = Entry("/f", stat.S_IFREG | 0o644, "g", size, version=version)
    return Look(entry=replace(entry, **changes), parent="p")


def judged(shape: SetShape, changed: dict[int, Look], **options: Any) -> list[Verdict]:
    looks = {brick: copy(shape) for brick in range(len(shape.clients))} | changed
    return judge(shape, looks, **options).verdicts


def outcome(shape: SetShape, changed: dict[int, Look], **options: Any) -> list[tuple[str, str]]:
    return [(verdict.remedy, verdict.doubt) for verdict in judged(shape, changed, **options)]


def compared(*wrong: int, unverified: bool = False) -> Contents:
    return Contents(wrong=frozenset(wrong), unverified=unverified, digests={0: "1:a"})


def test_five_fragments_prove_the_sixth_wrong_but_four_prove_nothing() -> None:
    a, b, c, *rest = fragments(EC42)
    assert voted(EC42, [a, b, c, *rest]) == Vote()
    assert voted(EC42, [a, b, flipped(c), *rest]) == Vote(frozenset({2}))
    assert voted(EC42, [b"", b, flipped(c), *rest]) == Vote(None)
    assert voted(EC42, [b"", b"", flipped(c), *rest]) == Vote(frozenset({0, 1}), unverified=True)


@pytest.mark.parametrize("size", [512, 1000, 3584])
def test_what_remains_of_a_short_fragment_is_evidence(size: int) -> None:
    a, b, c, *rest = fragments(EC42)
    assert voted(EC42, [a[:size], b, flipped(c), *rest]) == Vote(frozenset({0, 2}))
    assert voted(EC42, [a[:size], b[:size], flipped(c), *rest]).wrong == {0, 1, 2}
    short = dict.fromkeys((0, 1), copy(EC42, size))
    assert outcome(EC42, short, contents=compared(0, 1, 2)) == [("", "")]
    assert outcome(EC42, short, contents=compared(0, 1, 2), source=3) == [("", "")]


def test_a_short_fragment_can_contradict_the_only_two_others() -> None:
    a, b, c = fragments(EC21)
    assert voted(EC21, [a[:1024], b, c]) == Vote(frozenset({0}), unverified=True)
    assert voted(EC21, [a[:1024], flipped(b), c]) == Vote(None)


@pytest.mark.parametrize(
    "damage", [None, {"size": 0}, {"fault": "bad-file"}, {"gfid": "other"}], ids=str
)
def test_unverified_fragments_are_used_only_with_redundancy_1_or_by_choice(damage: Any) -> None:
    def found(shape: SetShape, *bricks: int, **options: Any) -> list[tuple[bool, str]]:
        look = ABSENT if damage is None else copy(shape, **damage)
        verdicts = judged(shape, dict.fromkeys(bricks, look), **options)
        return [(bool(verdict.remedy), verdict.doubt) for verdict in verdicts]

    assert found(EC21, 0) == [(True, UNVERIFIED)]
    assert found(EC42, 0) == [(True, NOT_READ)]
    assert found(EC42, 0, 1) == [(False, UNVERIFIED)]
    assert found(EC42, 0, 1, source=2) == [(True, UNVERIFIED)]
    assert found(EC42, 0, 1, contents=Contents(matching=frozenset(range(2, 6)))) == [(True, "")]


def test_one_unverified_range_is_enough_to_withhold_a_repair() -> None:
    short = dict.fromkeys((0, 1), copy(EC42, 512))
    assert outcome(EC42, short, contents=compared(0, 1, unverified=True)) == [("", UNVERIFIED)]


def test_fragments_with_wrong_attributes_are_not_counted_as_sources() -> None:
    changed = dict.fromkeys((0, 1), copy(EC42, attributes="x"))
    assert outcome(EC42, changed, contents=Contents()) == [("metadata", "")]
    assert outcome(EC42, changed, contents=compared(2)) == [("", ""), ("", "")]


def test_a_stale_fragment_is_not_handed_to_self_heal_if_the_others_disagree() -> None:
    stale = {0: copy(EC42, version="0" * 48)}
    assert outcome(EC42, stale, contents=Contents()) == [("index", "")]
    undecided = Contents(undecided=True, digests={1: "1:a"})
    assert [remedy for remedy, _ in outcome(EC42, stale, contents=undecided)] == ["", ""]


def test_a_fragment_with_a_wrong_link_still_verifies_the_others() -> None:
    looks = {0: copy(EC21, fault="other-handle"), 1: copy(EC21), 2: copy(EC21)}
    assert sorted(judge(EC21, looks).comparable) == [0, 1, 2]


def test_a_fragment_is_shortened_only_to_the_recorded_size() -> None:
    assert outcome(EC42, {0: copy(EC42, 2 * SIZE)}) == [("data", NOT_READ)]
    assert outcome(EC42, dict.fromkeys(range(5), copy(EC42, 0))) == [("", SHORTER)]
    a, *rest = fragments(EC42)
    assert voted(EC42, [a + DATA, *rest], size_proven=True) == Vote(frozenset({0}))
    assert voted(EC42, [a, *[b""] * 5]) == Vote(None, doubt=SHORTER)


def test_zero_filled_fragments_do_not_outvote_one_with_data() -> None:
    a, *rest = fragments(EC42)
    assert voted(EC42, [a, *(zeroed(each, 512, 1024) for each in rest)]) == Vote(None, doubt=ZEROS)
    assert voted(EC42, [zeroed(a, 512, 1024), *rest]) == Vote(frozenset({0}))


@pytest.mark.parametrize("size", [0, 1000])
def test_shorter_replicas_do_not_outvote_a_longer_one(size: int) -> None:
    short = dict.fromkeys((0, 1), copy(REPLICA, size))
    assert outcome(REPLICA, short) == [("", SHORTER)]
    assert voted(REPLICA, [DATA[:size], DATA[:size], DATA]) == Vote(None, doubt=SHORTER)
    assert [(v.bad, v.remedy) for v in judged(REPLICA, short, source=2)] == [((0, 1), "data")]
    assert [(v.bad, v.remedy) for v in judged(REPLICA, short, source=0)] == [((2,), "data")]
    assert outcome(REPLICA, {0: short[0]}) == [("data", "")]
    assert voted(REPLICA, [DATA[:size], DATA, DATA]) == Vote(frozenset({0}))


@pytest.mark.parametrize("damage", [{"fault": "bad-file"}, {"gfid": "other"}], ids=str)
def test_a_faulty_replica_is_not_replaced_by_empty_ones(damage: dict[str, str]) -> None:
    looks = {0: copy(REPLICA, 0), 1: copy(REPLICA, 0), 2: copy(REPLICA, **damage)}
    assert outcome(REPLICA, looks) == [("", SHORTER)]
    assert [remedy for remedy, _ in outcome(REPLICA, looks, source=0)] == ["rebuild"]


@pytest.mark.parametrize(("start", "end"), [(0, SIZE), (1024, 2048), (SIZE - 10, SIZE)])
def test_zero_filled_replicas_do_not_outvote_one_with_data(start: int, end: int) -> None:
    lost = zeroed(DATA, start, end)
    assert voted(REPLICA, [lost, lost, DATA]) == Vote(None, doubt=ZEROS)
    assert voted(REPLICA, [lost, DATA, DATA]) == Vote(frozenset({0}))


def test_zeros_that_all_replicas_have_do_not_prevent_a_repair() -> None:
    sparse = zeroed(DATA, 1024, 2048)
    assert voted(REPLICA, [flipped(sparse), sparse, sparse]) == Vote(frozenset({0}))


class IdleBricks:
    """Answers an examination from ordinary files. `signed` has the data that was signed."""

    is_limited = False

    def __init__(self, shape: SetShape, files: list[Path], signed: Sequence[bytes]) -> None:
        self.shape, self.files, self.signed = shape, files, signed

    async def look(self, *_: Any, **__: Any) -> dict[int, Look]:
        looks = (copy(self.shape, file.stat().st_size) for file in self.files)
        return {n: replace(look, signed=bool(self.signed)) for n, look in enumerate(looks)}

    @contextlib.asynccontextmanager
    async def locked_path(self, *_: Any, **__: Any) -> AsyncIterator[dict[int, Look]]:
        yield await self.look()

    async def pace(self, *_: Any, **__: Any) -> None:
        pass

    async def ask_set(self, _: Any, request: Any, __: Any, positions: list[int]) -> dict[int, Any]:
        return {at: self._read(self.files[at], request) for at in positions}

    def _read(self, path: Path, request: Any) -> Any:
        fragment = self.shape.kind == "disperse"
        with path.open("rb") as file:
            if isinstance(request, requests.Cut):
                return digests.pieces(
                    file.fileno(), request.offset, request.ends, fragment=fragment
                )
            offsets = (request.offset + n * RANGE_BYTES for n in range(request.count))
            values = [digests.of_range(file.fileno(), at, fragment=fragment) for at in offsets]
            return requests.Digests(values, 0)

    async def ask(self, brick: Any, *_: Any) -> requests.Summed:
        data = self.files[brick.id].read_bytes()
        return requests.Summed(
            data.hex() or "-", data == self.signed[brick.id] if self.signed else None
        )


def examined(
    directory: Path, shape: SetShape, copies: Sequence[bytes], signed: Sequence[bytes] = ()
) -> list[tuple[tuple[int, ...], str, str]]:
    files = [directory / str(number) for number in range(len(copies))]
    for file, data in zip(files, copies, strict=True):
        file.write_bytes(data)
    members = [SimpleNamespace(id=number) for number in range(len(files))]
    subvol: Any = SimpleNamespace(shape=shape, bricks=members, has_locks=True)
    bricks: Any = IdleBricks(shape, files, signed)
    exam = asyncio.run(FileExam(bricks, subvol, "/f", Options(deep=True)).run())
    return [(verdict.bad, verdict.remedy, verdict.doubt) for verdict in exam.judgement.verdicts]


def test_an_examination_rebuilds_fragments_only_from_verified_data(tmp_path: Path) -> None:
    a, b, c, *rest = fragments(EC42)
    for copies, expected in (
        ([b"", b"", flipped(c)], ((0, 1), "", UNVERIFIED)),
        ([a[:2048], b[:2048], c], ((0, 1), "", UNVERIFIED)),
        ([a[:2048], b[:2048], flipped(c)], ((0, 1, 2), "", "")),
        ([a[:2048], b, flipped(c)], ((0, 2), "data", "")),
        ([a + DATA, b, c], ((0,), "data", "")),
    ):
        assert examined(tmp_path, EC42, [*copies, *rest]) == [expected]


def test_signatures_verify_what_too_few_fragments_cannot(tmp_path: Path) -> None:
    _, _, c, *rest = signed = fragments(EC42)
    assert examined(tmp_path, EC42, [b"", b"", c, *rest], signed) == [((0, 1), "data", "")]
    ((_, remedy, _),) = examined(tmp_path, EC42, [b"", b"", flipped(c), *rest], signed)
    assert remedy == ""


@pytest.mark.parametrize("wrong", [b"", flipped(DATA)], ids=["empty", "changed"])
def test_a_signature_outweighs_a_majority_of_replicas(tmp_path: Path, wrong: bytes) -> None:
    found = examined(tmp_path, REPLICA, [wrong, wrong, DATA], [DATA] * 3)
    assert found == [((0, 1), "data", "")]
