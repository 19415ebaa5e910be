"""The search, the examination and the holds of fragments, on real files."""

import asyncio
import contextlib
import errno
import hashlib
import os
import shutil
import struct
import subprocess
import time
import uuid
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock, Mock

import msgspec
import pytest

from bench.integrity.fragments import encode
from gd2raft.brick import bitrot, heal_index, marks
from gd2raft.core.restored_bricks.generations import Generation, Stamp
from gd2raft.core.volumes.brick_layout import HELD, INDEX, handle_of
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.gluster import crash_note
from gd2raft.gluster.fragments import (
    changed_files,
    examination,
    holds,
    on_disk,
    reports,
    verdicts,
)
from gd2raft.gluster.fragments.changed_files import Page
from gd2raft.gluster.fragments.holds import Fragment
from gd2raft.gluster.fragments.survivors import Survivors, TooFew
from gd2raft.gluster.fragments.verdicts import State, Verdict
from gd2raft.process.disk_calls import DISKS
from gd2raft.queries.kind import UNSUPPORTED, Answered

pytestmark = pytest.mark.root


@pytest.fixture
def brick(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Path]:
    """Yield a brick in a plain directory, or on a file system of its own."""
    if not hasattr(request, "param"):
        (root := tmp_path / "brick").mkdir()
        register(root, root, ROOT_GFID)
        yield root
        return
    script = f"truncate -s 300M image; mkfs.{request.param} -q image; mount --mkdir image disk"
    subprocess.run(["sh", "-ec", script], cwd=tmp_path, check=True)
    try:
        (root := tmp_path / "disk/brick").mkdir()
        register(root, root, ROOT_GFID)
        yield root
    finally:
        subprocess.run(["umount", "--lazy", tmp_path / "disk"], check=True)
        (tmp_path / "image").unlink()


def register(brick: Path, path: Path, gfid: str) -> None:
    os.setxattr(path, "trusted.gfid", uuid.UUID(gfid).bytes)
    (handle := brick / handle_of(gfid)).parent.mkdir(parents=True, exist_ok=True)
    (handle.symlink_to if path.is_dir() else handle.hardlink_to)(path)


def gfid_with(first_byte: int) -> str:
    return str(uuid.UUID(int=first_byte << 120))


def create(brick: Path, name: str, first_byte: int) -> Path:
    (path := brick / name).write_text("fragment")
    register(brick, path, gfid_with(first_byte))
    return path


@pytest.mark.system
@pytest.mark.parametrize("brick", ["xfs", "ext4"], indirect=True)
def test_the_search_finds_only_the_recent_changes_of_its_own_brick(
    brick: Path, monkeypatch: pytest.MonkeyPatch, request: pytest.FixtureRequest
) -> None:
    monkeypatch.setattr(changed_files, "PAGE_S", 0.0)
    monkeypatch.setattr(changed_files, "INODES_AT_ONCE", 4)
    written = create(brick, "written", 1)
    since = int(create(brick, "old", 2).stat().st_ctime) + 1
    while written.stat().st_ctime < since:
        time.sleep(0.05)
        written.write_text("later")
    os.mkfifo(brick / "pipe")
    register(brick, brick / "pipe", gfid_with(3))
    (other := brick.with_name("other")).mkdir()
    create(other, "file", 4)

    pages = [changed_files.page(str(brick), since)]
    while position := pages[-1].position:
        assert position.isdigit() == ("xfs" in request.node.name)
        pages.append(changed_files.page(str(brick), since, position))
    assert len(pages) > 2
    assert max(len(page.gfids) for page in pages) == 1, "a page ends as soon as its time is up"
    assert {g for page in pages for g in page.gfids} == {ROOT_GFID, gfid_with(1), gfid_with(3)}


@pytest.fixture(autouse=True)
def synced(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Record the syncs, which would wait for the writes of all other tests."""
    monkeypatch.setattr(examination, "sync_file_system", (paths := []).append)
    return paths


@pytest.fixture
def by_handle(monkeypatch: pytest.MonkeyPatch) -> None:
    """Search as on ext4, even if the test's directory is on XFS."""
    monkeypatch.setattr(changed_files, "XFS_IOC_BULKSTAT", 0)


@pytest.mark.usefixtures("by_handle")
@pytest.mark.parametrize(("limit", "value"), [("PAGE_FILES", 1), ("PAGE_S", -1)])
def test_a_page_that_is_cut_short_says_where_to_continue(brick, monkeypatch, limit, value) -> None:
    create(brick, "file", 1)
    os.setxattr(create(brick, "relabelled", 2), "trusted.gfid", bytes(16))
    (brick / handle_of(gfid_with(2))).with_name(gfid_with(3)).touch()
    assert changed_files.page(str(brick), time.time() + 100) == Page()
    assert changed_files.page(str(brick), 0, "77") == Page([ROOT_GFID, gfid_with(1)])
    monkeypatch.setattr(changed_files, limit, value)
    assert changed_files.page(str(brick), 0, "00/00") == Page([gfid_with(1)], "01/00")
    monkeypatch.setattr(os, "getxattr", Mock(side_effect=OSError(errno.EIO, "unreadable")))
    with pytest.raises(OSError, match="unreadable"):
        changed_files.page(str(brick), 0)


class Set:
    """The directories of a 4+2 set, whose first brick has crashed. Only the network is replaced."""

    def __init__(self, directory: Path) -> None:
        self.bricks = [directory / str(at) for at in range(6)]
        self.context: Any = SimpleNamespace(disks=DISKS)
        self.answers: dict[int, Answered] = {}
        self.marked: set[str] = set()
        self.online: set[str] = set()
        self.before = lambda question: None

    def add(
        self, number: int, stale: tuple[int, ...], versions: tuple[int, ...] = (1,) * 6
    ) -> None:
        old, new = (encode(os.urandom(5000), 4, 6) for _ in range(2))
        for at, brick in enumerate(self.bricks):
            brick.mkdir(exist_ok=True)
            (file := create(brick, str(number), number)).write_bytes(
                (old if at in stale else new)[at]
            )
            os.setxattr(file, marks.EC_VERSION, struct.pack(">QQ", versions[at], 1))

    def survivors(self, patience_s: float = 0) -> Survivors:
        bricks = [SimpleNamespace(id=str(at), peer_id=str(at)) for at in range(6)]
        subvol: Any = SimpleNamespace(bricks=bricks, data_count=4)
        stamp = Stamp(brick="0", seen={"2": Generation(number=7)})
        return Survivors(self._ask, "v", subvol, stamp, patience_s, lambda: self.online)

    def examination(self) -> examination.Examination:
        return examination.Examination(self.context, str(self.bricks[0]), self.survivors())

    def outdated(self, *, complete: bool = True) -> list[int]:
        assert asyncio.run(self.examination().examine_after_crash(0)) == complete
        path = str(self.bricks[0])
        numbers = sorted(int(file.name) for file in self.bricks[0].glob("[0-9]"))
        return [number for number in numbers if not on_disk.states(path, [gfid_with(number)])]

    async def _ask(self, peer: str, _volume: str, _name: str, sent: Any, _s: float) -> Answered:
        question = msgspec.convert(sent, reports.FragmentQuery)
        self.before(question)
        self.marked.update(question.mark)
        found = await reports.read(self.context, str(self.bricks[int(peer)]), question)
        special = self.answers.get(int(peer), Answered())
        value = msgspec.to_builtins(found) | {"online": True} | special.value
        return Answered(value=value, error=special.error)


def test_a_fragment_is_outdated_only_if_enough_others_can_rebuild_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    files = Set(tmp_path)
    files.add(1, stale=(0,))
    files.add(2, stale=())
    files.add(3, stale=(4,))
    files.add(4, stale=(0,), versions=(2, 2, 2, 2, 1, 1))
    files.add(5, stale=(0,), versions=(2, 1, 1, 1, 1, 1))
    files.add(6, stale=(0, 5), versions=(2, 2, 2, 2, 2, 1))
    with monkeypatch.context() as hurried:
        hurried.setattr(examination, "COMPARE_S", 0.0)
        assert files.outdated(complete=False) == []
    assert files.outdated() == files.outdated() == [1, 6]


def test_a_fragment_with_the_right_version_and_a_wrong_length_or_size_is_outdated(tmp_path, synced):
    files = Set(tmp_path)
    for number in range(1, 5):
        files.add(number, stale=())
    assert (files.outdated(), files.marked, synced) == ([], set(), [])
    own = files.bricks[0]
    for name, length in (("1", 0), ("2", 512), ("3", 4096)):
        os.truncate(own / name, length)
    os.setxattr(own / "4", marks.EC_SIZE, (9).to_bytes(8))
    asyncio.run(files.examination().examine_after_stop(0))
    assert files.marked == set(), "only a crash loses writes"
    assert (files.outdated(), synced) == ([1, 2, 3, 4], [str(own)])
    assert files.marked == set(heal_index.listed(str(own))) == set(map(gfid_with, range(1, 5)))


@pytest.mark.parametrize("at_once", [1, 2, 64])
def test_every_range_of_a_fragment_is_compared(tmp_path, monkeypatch, at_once):
    monkeypatch.setattr(on_disk, "RANGE_BYTES", 512)
    monkeypatch.setattr(examination, "RANGES_AT_ONCE", at_once)
    monkeypatch.setattr(examination, "FILES_AT_ONCE", at_once)
    files = Set(tmp_path)
    for number in (1, 2, 3):
        files.add(number, stale=())
        with (files.bricks[0] / str(number)).open("r+b") as file:
            os.pwrite(file.fileno(), b"lost write", 512 * number - 10)
    for brick in files.bricks:
        os.truncate(create(brick, "4", 4), 0)
    files.answers = {1: Answered(value={"next_data": []})}  # Its daemon runs 1.1.0.
    assert files.outdated() == [1, 2, 3]


@pytest.mark.usefixtures("by_handle")
def test_a_search_that_runs_out_of_time_is_not_complete(tmp_path, monkeypatch):
    files, clock = Set(tmp_path), Mock(return_value=0)
    for number in (1, 2):
        files.add(number, stale=(0,))
    monkeypatch.setattr(changed_files, "PAGE_FILES", 1)
    monkeypatch.setattr(examination, "loop_time", clock)
    files.before = lambda question: question.states and clock.configure_mock(return_value=601)
    assert files.outdated(complete=False) == [1]
    files.before = lambda question: question.states and clock.configure_mock(return_value=1200)
    assert files.outdated() == [1, 2]


def test_the_others_search_too_because_a_crash_can_undo_a_change_time(tmp_path, monkeypatch):
    (files := Set(tmp_path)).add(1, stale=(0,))
    real = changed_files.page
    monkeypatch.setattr(changed_files, "page", lambda *a: real(*a) if a[0][-1] == "5" else Page())
    assert files.outdated() == [1]


def test_nothing_is_outdated_once_its_sources_have_become_too_few(tmp_path):
    def lose_two(question: reports.FragmentQuery) -> None:
        if question.verify and question.brick in "45":
            os.unlink(tmp_path / question.brick / handle_of(gfid_with(1)))

    (files := Set(tmp_path)).add(1, stale=(0,))
    files.before = lose_two
    assert files.outdated(complete=False) == []


def test_after_any_outage_a_fragment_that_is_behind_is_listed_for_self_heal(tmp_path):
    files = Set(tmp_path)
    files.add(1, stale=(0,), versions=(1, 2, 2, 2, 2, 2))
    files.add(2, stale=())
    asyncio.run((work := files.examination()).examine_after_stop(0))
    assert (files.marked, work.listed, work.outdated) == ({gfid_with(1)}, 1, 0)


@pytest.mark.usefixtures("by_handle")
def test_after_a_crash_a_directory_is_listed_only_when_no_heal_needs_the_brick(tmp_path):
    (files := Set(tmp_path)).add(1, stale=(), versions=(1, 1, 1, 1, 0, 0))
    os.setxattr(files.bricks[1] / "1", marks.EC_DIRTY, struct.pack(">QQ", 1, 1))
    for at, brick in enumerate(files.bricks):
        register(brick, brick, ROOT_GFID)
        os.setxattr(brick, marks.EC_VERSION, struct.pack(">QQ", 2 if at else 1, 1))
    asyncio.run((work := files.examination()).examine_after_crash(0))
    assert not asyncio.run(work.list_directories()) and not files.marked
    os.setxattr(files.bricks[4] / "1", marks.EC_VERSION, struct.pack(">QQ", 1, 1))
    assert asyncio.run(work.list_directories()) and files.marked == {ROOT_GFID}


@pytest.mark.parametrize(
    ("version", "on_new_brick", "dirty", "expected"),
    [
        ((1, 2), (0, 0), 1, True),
        ((1, 2), (1, 0), 1, True),  # Self-heal copies the data before the metadata.
        ((0, 1), (0, 0), 1, True),
        ((0, 0), (0, 0), 1, True),
        ((0, 0), (0, 0), 0, False),
        ((1, 2), (1, 2), 1, False),  # A client is writing the file.
    ],
)
def test_a_fragment_is_needed_until_data_and_metadata_are_healed(
    version, on_new_brick, dirty, expected
):
    others = {1: State("file", on_new_brick), 2: State("file", version, (0, dirty))}
    assert verdicts.is_indispensable(State("file", version), others, 2) is expected


def test_versions_decide_what_is_compared_and_what_is_listed() -> None:
    def judged(own: State, *others: State) -> tuple[Verdict, bool]:
        arguments = own, dict(enumerate(others, 1)), 2
        return verdicts.judge_crash(*arguments), verdicts.lacks_mark(*arguments)

    old, new, chmod = (State("file", version) for version in ((1, 1), (2, 1), (1, 2)))
    directory, marked = State("directory", (1, 1)), State("file", (2, 1), dirty=(0, 1))
    assert judged(old, old, old) == (Verdict.COMPARE, False)
    assert judged(old, old, chmod) == judged(old, new, old, old) == (Verdict.COMPARE, True)
    assert judged(State("file", (1, 1), length=512), old, old) == (Verdict.OUTDATE, False)
    assert judged(old, new, new) == (Verdict.LEAVE, True)
    for states in ((new, old, old), (old, new), (old, new, marked), [directory] * 3):
        assert judged(*states) == (Verdict.LEAVE, False), states


def test_data_and_metadata_versions_are_each_compared_with_their_own_kind() -> None:
    newer = State("file", (2, 5))
    assert verdicts.lacks_mark(State("file", (1, 5)), {1: newer, 2: newer}, 2)


def test_a_range_is_contradicted_only_if_it_does_not_fit_the_others() -> None:
    assert not verdicts.is_contradicted(0, {0: "1a", 1: "1a", 2: "1a"}, 2)
    assert verdicts.is_contradicted(0, {0: "2b", 1: "1a", 2: "1a"}, 2)


def test_an_unreadable_range_is_contradicted_but_contradicts_nothing(brick: Path) -> None:
    (unreadable,) = on_disk.sums(str(brick), [(gfid_with(1), 0)])
    assert verdicts.is_contradicted(0, {0: unreadable, 1: "1", 2: "1"}, 2)
    assert not verdicts.is_contradicted(0, {0: unreadable, 1: "1", 2: unreadable}, 2)


def test_a_fragment_is_listed_and_marked_before_it_is_outdated(brick, monkeypatch):
    file, path, gfids = str(create(brick, "file", 1)), str(brick), [gfid_with(1)]
    os.setxattr(file, marks.EC_VERSION, struct.pack(">QQ", 5, 7))
    real, seen = os.setxattr, {}

    def setxattr(target: str, name: str, value: bytes, **named: bool) -> None:
        seen[name] = list(heal_index.listed(path)), marks.fragment_dirty(file)
        real(target, name, value, **named)

    monkeypatch.setattr(os, "setxattr", setxattr)
    on_disk.outdate(path, gfids)
    assert seen[marks.EC_VERSION] == (gfids, (2, 0))
    assert marks.fragment_version(file) == (5 | marks.BEING_HEALED, 7)


def test_a_signature_that_cannot_be_verified_in_time_or_at_all_is_suspect(brick, monkeypatch):
    sign(create(brick, "signed", 1))
    create(brick, "unsigned", 2)
    signed, _, missing = gfids = [gfid_with(number) for number in (1, 2, 3)]
    monkeypatch.setattr(on_disk, "RANGE_BYTES", 3)
    assert on_disk.suspect(str(brick), gfids) == [missing]
    monkeypatch.setattr(on_disk, "VERIFY_S", -1)
    assert on_disk.suspect(str(brick), gfids) == [signed, missing]


def test_only_a_needed_brick_that_can_still_answer_is_waited_for(tmp_path, monkeypatch):
    files, silent = Set(tmp_path), Answered(error="unreachable")
    files.answers, waiting = {1: silent, 2: silent}, files.survivors(1e9)
    monkeypatch.setattr(asyncio, "sleep", AsyncMock(side_effect=lambda _: files.answers.pop(1)))
    asyncio.run(waiting.find())
    assert sorted(waiting.bricks) == [1, 3, 4, 5]
    files.answers[1] = silent
    asyncio.run(waiting.find())
    files.answers[3] = Answered(error="too old", value={"kind": UNSUPPORTED})
    with pytest.raises(TooFew):
        asyncio.run(waiting.find())


class Witness:
    """A peer that answers for one brick, whose process is replaced by `link`."""

    disks, held, online, volume = DISKS, False, True, None

    def __init__(self, brick: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.brick, self.state_dir = SimpleNamespace(id="b", path=str(brick)), brick.parent
        self.stamp, self.link = Stamp(brick="b", unverified=Generation(number=3)), AsyncMock()
        self.bricks = Mock(return_value=[self.brick], at={str(brick): self}.get)
        self.processes, self.instance = SimpleNamespace(status=lambda _: self), lambda _: self
        connected = Mock(return_value=contextlib.nullcontext(self.link))
        monkeypatch.setattr(reports.brick_connection, "connected", connected)

    def answer(self, **fields: Any) -> reports.FragmentReport:
        question = reports.FragmentQuery(**{"brick": "b", **fields})
        return asyncio.run(reports._answer(self, None, question))


def test_only_a_current_readable_brick_that_is_online_testifies(brick, monkeypatch):
    witness = Witness(brick, monkeypatch)
    for since, age_s in ((0, -1000), (time.time() + 1000, 1000)):  # One clock may be wrong.
        found = witness.answer(position="", since=since, age_s=age_s)
        assert (found.online, found.unverified.number, found.changed.gfids) == (
            True,
            3,
            [ROOT_GFID],
        )
    for name, value in (("held", True), ("stamp", None), ("online", False)):
        with monkeypatch.context() as changed:
            changed.setattr(witness, name, value)
            assert not witness.answer().online and not witness.answer().crashed
    assert not witness.answer(brick="other").online
    shutil.rmtree(brick)
    assert not witness.answer(position="").online


@pytest.mark.parametrize("boot", ["first", "second"])
def test_a_brick_that_waits_for_its_own_examination_reports_its_crash(brick, monkeypatch, boot):
    witness, stamp = Witness(brick, monkeypatch), Stamp(brick="b", boot="first").started("run", 0)
    witness.online = False
    witness.stamp = stamp.advanced(at=5000, source=False, port=1).returning(boot, 9000)
    assert witness.answer().crashed == (boot == "second")


def test_a_witness_marks_and_locks_through_its_brick_despite_a_dead_client(brick, monkeypatch):
    create(brick, "file", 1)
    os.mkfifo(brick / "pipe")
    register(brick, brick / "pipe", gfid_with(2))
    witness, gfids = Witness(brick, monkeypatch), [ROOT_GFID, gfid_with(1), gfid_with(2)]
    link = witness.link
    link.add_to_counters.side_effect = [FileNotFoundError, None, None]
    assert list(witness.answer(mark=gfids, states=gfids).states) == gfids
    assert [(*call.args, call.kwargs) for call in link.add_to_counters.call_args_list] == [
        (gfid, {marks.EC_DIRTY: (data, 2)}, {"wide": True})
        for gfid, data in zip(gfids, (2, 2, 0), strict=True)
    ]
    assert [(name, a[0].gfid) for name, a, _ in link.method_calls[3:]] == [
        ("lock", ROOT_GFID),
        ("unlock", ROOT_GFID),
    ]
    monkeypatch.setattr(reports, "LOCK_S", 0)
    link.lock = lambda _: asyncio.Event().wait()
    assert witness.answer(states=gfids).online


def test_a_witness_whose_login_is_slow_does_not_claim_to_be_offline(brick, monkeypatch):
    witness = Witness(brick, monkeypatch)
    monkeypatch.setattr(reports.brick_connection, "connected", Mock(side_effect=TimeoutError))
    with pytest.raises(reports.QueryFailed, match="is slow"):
        witness.answer(states=[ROOT_GFID])


def sign(file: Path) -> None:
    signature = bitrot.SIGNATURE.pack(1, 2, hashlib.sha256(file.read_bytes()).digest())
    os.setxattr(file, "trusted.bit-rot.signature", signature)
    os.setxattr(file, "trusted.bit-rot.version", struct.pack("=QQ", 2, 0))


@pytest.mark.parametrize("scrubbed", [True, False])
def test_a_corrupted_fragment_does_not_outvote_a_sound_one(tmp_path: Path, scrubbed: bool) -> None:
    files = Set(tmp_path)
    files.answers = {5: Answered(error="unreachable")}  # Any four fragments agree.
    files.add(1, stale=())
    files.add(2, stale=(0,))
    for file in tmp_path.glob("*/[12]"):
        sign(file)
    with (rotten := files.bricks[1] / "1").open("r+b") as opened:
        opened.write(b"rotten")
    if scrubbed:
        os.setxattr(rotten, bitrot.BAD_FILE, b"1")
    assert files.outdated(complete=scrubbed) == [2]


def test_only_the_holes_that_all_fragments_share_are_skipped(tmp_path: Path) -> None:
    files = Set(tmp_path)
    for number in (1, 2, 3):
        files.add(number, stale=())
    for at, data in enumerate(encode(os.urandom(5000), 4, 6)):
        for number, has_data in ((1, True), (2, at != 0), (3, at == 0)):
            with (files.bricks[at] / str(number)).open("r+b") as file:
                file.truncate(4 << 40)
                os.pwrite(file.fileno(), data if has_data else b"", (1 << 40) + 8192)
    assert files.outdated() == [2, 3]


@pytest.mark.parametrize(
    "answer",
    [
        Answered(error="unreachable"),
        Answered(error="too old", value={"kind": UNSUPPORTED}),
        Answered(value={"online": False}),
        Answered(value={"unverified": {"number": 7}}),
    ],
)
def test_two_crashed_bricks_need_all_four_others(tmp_path: Path, answer: Answered) -> None:
    files = Set(tmp_path)
    files.add(1, stale=(0, 1))
    files.answers = {1: Answered(value={"crashed": True}), 2: answer}
    with pytest.raises(TooFew):
        files.outdated()
    files.answers[2] = Answered(value={"unverified": {"number": 6}})  # That was an earlier crash.
    assert files.outdated() == [1]


@pytest.mark.parametrize(
    ("answer", "online", "waits_s"),
    [
        (Answered(error="no answer in time"), {"2"}, 60),
        (Answered(error="no answer in time"), set(), 10),
        (Answered(value={"online": False}), {"2"}, 10),
    ],
    ids=["slow daemon", "offline peer", "offline brick"],
)
def test_only_a_slow_daemon_is_waited_for_longer(tmp_path, monkeypatch, answer, online, waits_s):
    files, clock = Set(tmp_path), iter(range(0, 100, 10))
    files.add(1, stale=(0, 1))
    files.answers, files.online = {1: Answered(value={"crashed": True}), 2: answer}, online
    monkeypatch.setattr("gd2raft.gluster.fragments.survivors.loop_time", lambda: next(clock))
    monkeypatch.setattr("gd2raft.gluster.fragments.survivors.AGAIN_S", 0)
    with pytest.raises(TooFew, match="3 of 4 bricks answered"):
        asyncio.run(files.survivors(patience_s=10).find())
    assert next(clock) == waits_s + 10


def test_a_crash_is_remembered_until_the_brick_has_been_examined() -> None:
    stamp = Stamp(brick="b", boot="first").started("run", 0).advanced(at=5000, source=False, port=1)
    for boot in ("second", "second", "third"):
        stamp = stamp.returning(boot, 9000).advanced(at=9000, source=False, port=1)
    assert stamp.ended is not None
    assert crash_note.lost_since(crash_note.Note("second").stopped(), stamp.ended) == 4400
    assert crash_note.lost_since(crash_note.Note(earlier={"first": 7000}), stamp.ended) == 6400
    assert crash_note.lost_since(crash_note.Note("first").stopped(), stamp.ended) is None


def test_the_release_of_a_hold_finishes_a_deletion(brick: Path) -> None:
    (brick / HELD).mkdir()
    kept, deleted = create(brick, "kept", 1), create(brick, "deleted", 2)
    create(brick, "healed", 3)
    path, gfids = str(brick), [gfid_with(1), gfid_with(2)]
    for gfid in gfids:
        heal_index.add(path, gfid)
        (brick / HELD / gfid).hardlink_to(brick / handle_of(gfid))
    assert sorted(holds.held(path)) == gfids
    for version, usable in ((5, 5), (5 | marks.BEING_HEALED, 0)):
        os.setxattr(kept, marks.EC_VERSION, struct.pack(">QQ", version, 1))
        found = holds.read(path, map(gfid_with, (1, 3, 4)))
        assert found == [Fragment(True, usable), Fragment(True), Fragment()]

    deleted.unlink()
    assert [each.named for each in holds.read(path, gfids)] == [True, False]
    holds.release(path, gfids)
    assert kept.stat().st_nlink == 2 and not (brick / handle_of(gfids[1])).exists()
    assert os.listdir(brick / INDEX) == gfids[:1]

    holds.release(path, gfids)  # An interrupted release is repeated.
    (brick / HELD / gfids[0]).touch()  # Self-heal has replaced the fragment that this one held.
    assert holds.read(path, gfids)[0].named
    kept.unlink()
    assert not holds.read(path, gfids)[0].named

    shutil.rmtree(brick / ".glusterfs")
    with pytest.raises(FileNotFoundError):
        holds.read(path, gfids)


def test_a_hold_stays_until_every_brick_has_caught_up_or_none_has_a_name() -> None:
    own, nameless, missing = Fragment(True, 5), Fragment(False, 5), Fragment()
    assert holds.is_needed(own, [own, Fragment(True, 0)])
    assert holds.is_needed(own, [own, missing])
    assert holds.is_needed(nameless, [own, missing]) and holds.is_needed(nameless, [own, own])
    assert holds.is_needed(own, [own, nameless])
    assert not holds.is_needed(own, [own, Fragment(True, 6)])
    assert not holds.is_needed(nameless, [nameless, missing])


def test_a_hold_ends_without_the_third_brick_once_its_own_name_is_healed() -> None:
    old, new, silent = Fragment(True, 5, ["d/old"]), Fragment(True, 5, ["d/new"]), Fragment()
    assert holds.is_needed(old, [new, silent]) and holds.is_needed(old, [old, new, silent])
    assert not holds.is_needed(new, [new, silent])
