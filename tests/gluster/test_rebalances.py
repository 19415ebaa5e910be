"""This peer's part of a job: the desired process, its result, and what survives crashes."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import msgspec
import pytest
from pool_kit import peer_record
from waiting import until

from bench.simulation.memberships import KnownPool
from gd2raft.core import model
from gd2raft.core.kv import Commit, KeyValueState, Operation, Versioned
from gd2raft.core.plan import Change, make_commit
from gd2raft.core.volumes import job_damage, jobs, known_damage
from gd2raft.core.volumes.jobs import How, Job, Kind, Phase, Progress, Status
from gd2raft.gluster.rebalance import own_part, process, process_log, process_runs, results, tracker
from gd2raft.gluster.rebalance.notes import Note, Notes
from gd2raft.gluster.rebalance.process import progress_of
from gd2raft.gluster.rebalance.tracker import Rebalances
from gd2raft.migration.messages import Report
from gd2raft.process import ProcessStatus
from gd2raft.store.interface import NoLeader
from gd2raft.sunrpc.brickop import BrickOp, BrickOpFailed

pytestmark = pytest.mark.fast

ME = "peer-1"
KEY = "rebalance/v"
DONE = {
    "volname": KEY,
    "status": "3",
    "files": "4",
    "size": "400",
    "lookups": "9",
    "failures": "0",
    "skipped": "0",
    "run-time": "2.00",
}


class Processes:
    """A fake ProcessManager with one process, which runs if `pid` is not 0."""

    def __init__(self) -> None:
        self.pid = 0
        self.log = ""
        self.dismissed: list[str] = []

    def dismiss(self, key: str) -> None:
        self.dismissed.append(key)

    def log_of(self, key: str) -> str:
        return self.log

    def status(self, key: str) -> ProcessStatus:
        return ProcessStatus(key=key, pid=self.pid, last_error="killed by SIGKILL")

    def socket_of(self, key: str) -> str:
        return "/nowhere"


class Peer:
    """A peer with volume v, its job, and all dependencies of Rebalances."""

    def __init__(self, directory: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.state = KeyValueState()
        self.directory = directory
        self.processes = Processes()
        self.reported: list[Progress] = []
        self.report_fails = 0
        self.replies: dict[str, str] | None = {}
        self.asked: list[str] = []
        self.words: dict[int, tuple[str, ...]] = {}
        self.volume = model.Volume(
            id="i",
            name="v",
            state=model.VolumeState.STARTED,
            username="u",
            password="p",
            subvols=(model.Subvolume(type=model.SubvolumeType.DISTRIBUTE, bricks=()),),
            job="job-1",
        )
        self.put(model.volume_key("v"), self.volume)
        self.job = Job(
            id="job-1",
            kind=Kind.REBALANCE,
            volume="v",
            volume_id="i",
            how=How.PLAIN,
            commit_hash=77,
            peers=(ME, "other"),
            started=0,
        )
        self.put(jobs.job_key("job-1"), self.job)
        for number, each in enumerate(self.job.peers, 1):
            self.put(model.peer_key(each), peer_record(number, id=each))
        monkeypatch.setattr(process, "words_of", lambda pid: self.words.get(pid, ()))
        monkeypatch.setattr(process, "BrickOpClient", lambda path, timeout_s: self)
        monkeypatch.setattr(tracker, "POLL_S", 0.01)
        monkeypatch.setattr(tracker, "RETRY_S", 0.01)
        monkeypatch.setattr(process_runs, "STOP_AGAIN_S", 0.05)

    async def call(self, op: BrickOp, name: str, values: dict[str, str]) -> Any:
        """Answer a call on the process's socket."""
        assert (op, name) == (BrickOp.XLATOR_DEFRAG, "v-dht")
        self.asked.append(values["rebalance-command"])
        if self.replies is None or not self.processes.pid:
            raise BrickOpFailed("/nowhere", op, "connection refused")
        return msgspec.defstruct(
            "Reply", [("op_ret", int), ("op_errno", int), ("error", str), ("output", dict)]
        )(0, 0, "", self.replies)

    def put(self, key: str, record: model.Record) -> None:
        self.state.apply(
            Operation(
                commit=make_commit(self.state, (), (Change(key, msgspec.to_builtins(record)),))
            )
        )

    def has(self, subvols: tuple[model.Subvolume, ...], **job: Any) -> None:
        """Give the volume these sets and a new job."""
        self.volume = msgspec.structs.replace(self.volume, subvols=subvols)
        self.put(model.volume_key("v"), self.volume)
        self.put(jobs.job_key("job-1"), msgspec.structs.replace(self.job, **job))

    def runs(self, pid: int, commit_hash: int = 77) -> None:
        self.processes.pid = pid
        self.words[pid] = ("glusterfs", "--xlator-option", f"*dht.commit-hash={commit_hash}")

    async def commit(self, commit: Commit, *, timeout_s: float) -> None:
        """Stand in for the store's commit, through which a result is reported."""
        if self.report_fails:
            self.report_fails -= 1
            raise NoLeader("no leader")
        self.reported += [model.load(put.key, put.value, Progress) for put in commit.put]
        self.state.apply(Operation(commit=commit))

    def get(self, key: str) -> Versioned | None:
        return self.state.get(key)

    def list(self, prefix: str) -> list[tuple[str, Versioned]]:
        return self.state.list(prefix)

    def made(self) -> Rebalances:
        """Return a Rebalances as a newly started daemon has it."""
        return Rebalances(
            membership=KnownPool(ME, self, peers={ME}), processes=self.processes,  # type: ignore[arg-type]
            directory=self.directory, host="h", port=24007, changed=lambda volume: None,
        )  # fmt: skip


@pytest.fixture
def peer(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Peer:
    return Peer(tmp_path / "jobs", monkeypatch)


def during(peer: Peer, work: Callable[[Rebalances], Awaitable[None]]) -> None:
    async def run() -> None:
        made = peer.made()
        try:
            async with asyncio.timeout(20):
                await work(made)
        finally:
            await made.close()

    asyncio.run(run())


def test_an_active_job_wants_a_process_with_all_necessary_arguments(peer: Peer) -> None:
    spec = peer.made().spec(peer.volume)
    assert spec is not None and spec.once and spec.name == KEY
    assert {"*dht.rebalance-cmd=1", f"*dht.node-uuid={ME}", "*dht.commit-hash=77"} <= set(
        spec.xlator_options
    )
    assert "*dht.lookup-optimize=off" in spec.xlator_options, (
        "two peers' processes would give directories different layouts"
    )


def test_the_process_waits_for_clients_once_for_each_job(
    peer: Peer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(tracker, "CLIENTS_LEARN_S", 0.2)
    peer.put(jobs.job_key("job-2"), msgspec.structs.replace(peer.job, id="job-2"))
    changed = msgspec.structs.replace(peer.volume, job="job-2")

    async def work(made: Rebalances) -> None:
        made.tend(peer.volume)
        await until(lambda: made.spec(peer.volume))
        made.tend(changed)
        assert made.spec(changed) is None
        await until(lambda: made.spec(changed))
        made.tend(changed)
        assert made.spec(changed) is not None

    during(peer, work)


def test_a_job_that_an_older_release_started_with_compression_moves_nothing(peer: Peer) -> None:
    volume = msgspec.structs.replace(peer.volume, options={"network.compression": "on"})
    peer.put(model.volume_key("v"), volume)

    async def work(made: Rebalances) -> None:
        assert made.spec(volume) is None
        assert "network.compression off" in (await made.progress(peer.job)).note

    during(peer, work)


def test_a_job_on_other_peers_starts_no_local_process(peer: Peer) -> None:
    peer.put(jobs.job_key("job-1"), msgspec.structs.replace(peer.job, peers=("other",)))
    assert peer.made().spec(peer.volume) is None


def test_a_result_is_reported_until_the_store_has_it(peer: Peer) -> None:
    peer.report_fails = 2

    async def work(made: Rebalances) -> None:
        peer.runs(5)
        made.process_changed(KEY)
        made.event(0, DONE)
        assert made.spec(peer.volume) is None, "nothing is to run any more"
        assert peer.processes.dismissed == [KEY], "the reconciler may not get to it in time"
        await until(lambda: peer.reported)

    during(peer, work)
    (reported,) = peer.reported
    assert (reported.status, reported.files, reported.size, reported.run_time_s) == (
        Status.COMPLETED,
        4,
        400,
        2,
    )


def test_a_result_is_accepted_after_its_process_has_exited(peer: Peer) -> None:
    async def work(made: Rebalances) -> None:
        peer.runs(5)
        made.process_changed(KEY)
        peer.processes.pid = 0
        made.process_changed(KEY)
        made.event(0, DONE)
        await until(lambda: peer.reported)

    during(peer, work)


def test_the_result_of_an_earlier_job_is_not_applied_to_this_one(peer: Peer) -> None:
    async def work(made: Rebalances) -> None:
        peer.runs(5, commit_hash=76)
        made.process_changed(KEY)
        made.event(0, DONE)
        assert made.spec(peer.volume) is not None

    during(peer, work)
    assert peer.reported == []


@pytest.mark.parametrize(
    "info",
    [{}, {"volname": "rebalance/nobody", "status": "3"}, {**DONE, "status": "1"}, {**DONE, "status": "99"}, {**DONE, "files": "many"},
     {**DONE, "size": "nan"}, {**DONE, "size": "inf"}, {**DONE, "status": ""}],
)  # fmt: skip
def test_an_invalid_event_changes_nothing(peer: Peer, info: dict[str, str]) -> None:
    async def work(made: Rebalances) -> None:
        peer.runs(5)
        made.process_changed(KEY)
        made.event(0, info)
        made.event(7, DONE)
        assert made.spec(peer.volume) is not None

    during(peer, work)
    assert peer.reported == []


def test_a_result_that_the_store_did_not_get_is_reported_by_the_next_daemon(peer: Peer) -> None:
    peer.report_fails = 1_000_000

    async def reported(made: Rebalances) -> None:
        peer.runs(5)
        made.process_changed(KEY)
        made.event(0, DONE)

    during(peer, reported)
    peer.report_fails = peer.processes.pid = 0

    async def returns(made: Rebalances) -> None:
        assert made.spec(peer.volume) is None, "it isn't done twice"
        made.tend(peer.volume)
        await until(lambda: peer.reported)

    during(peer, returns)
    assert peer.reported[0].files == 4


@pytest.mark.parametrize(
    "text", [b"", b"{", b'{"job": "another", "result": {"status": "completed"}}', b"\xff" * 100]
)
def test_a_note_that_is_corrupt_or_from_another_job_is_not_a_result(
    peer: Peer, text: bytes
) -> None:
    peer.directory.mkdir()
    (peer.directory / "v.json").write_bytes(text)
    assert peer.made().spec(peer.volume) is not None


def test_files_moved_by_a_killed_process_are_counted(peer: Peer) -> None:
    async def work(made: Rebalances) -> None:
        peer.runs(5)
        peer.replies = {**DONE, "status": "1", "files": "3", "size": "300"}
        assert (await made.progress(peer.job)).files == 3
        peer.runs(6)
        peer.replies = {**DONE, "status": "1", "files": "1", "size": "100"}
        now = await made.progress(peer.job)
        assert (now.status, now.files, now.size) == (Status.RUNNING, 4, 400)
        made.process_changed(KEY)
        made.event(0, {**DONE, "files": "2", "size": "200"})
        await until(lambda: peer.reported)

    during(peer, work)
    assert (peer.reported[0].files, peer.reported[0].size) == (5, 500)


def test_a_process_that_is_not_running_is_reported_as_waiting_with_the_reason(peer: Peer) -> None:
    async def work(made: Rebalances) -> None:
        waiting = await made.progress(peer.job)
        assert waiting.status is Status.WAITING and "killed by SIGKILL" in waiting.note
        assert waiting.last_error == "killed by SIGKILL"

    during(peer, work)


def test_a_stopped_job_lets_its_process_exit_on_its_own(peer: Peer) -> None:
    async def work(made: Rebalances) -> None:
        peer.runs(5)
        made.process_changed(KEY)
        peer.put(jobs.job_key("job-1"), msgspec.structs.replace(peer.job, phase=Phase.STOPPED))
        assert made.spec(peer.volume) is not None, "it isn't killed in the middle of a file"
        made.tend(peer.volume)
        await until(lambda: "2" in peer.asked)
        made.event(0, {**DONE, "status": "2"})
        assert await made.ended("job-1", 10)

    during(peer, work)
    assert peer.reported[0].status is Status.STOPPED


def test_a_stopped_job_whose_process_is_gone_has_ended(peer: Peer) -> None:
    peer.put(jobs.job_key("job-1"), msgspec.structs.replace(peer.job, phase=Phase.STOPPED))

    async def work(made: Rebalances) -> None:
        assert made.spec(peer.volume) is None
        made.tend(peer.volume)
        assert await made.ended("job-1", 10)

    during(peer, work)
    assert peer.reported[0].status is Status.STOPPED


def test_waiting_for_a_process_to_exit_has_a_deadline(peer: Peer) -> None:
    async def work(made: Rebalances) -> None:
        peer.runs(5)
        assert not await made.ended("job-1", 0.05)

    during(peer, work)


def test_counts_are_read_as_glusterfs_writes_them() -> None:
    read = progress_of({**DONE, "status": "7", "time-left": "12"})
    assert read is not None and (read.status, read.time_left_s, read.lookups) == (
        Status.COMPLETED,
        12,
        9,
    )


def test_a_failing_process_is_retried_before_the_job_fails(
    peer: Peer,
) -> None:
    async def work(made: Rebalances) -> None:
        peer.runs(5)
        made.process_changed(KEY)
        for _ in range(own_part.FAILED_RUNS_MAX):
            made.event(0, {**DONE, "status": "4", "files": "1"})
            assert made.spec(peer.volume) is not None
        made.event(0, {**DONE, "status": "4", "files": "1"})
        await until(lambda: peer.reported)

    during(peer, work)
    assert (peer.reported[0].status, peer.reported[0].files) == (
        Status.FAILED,
        own_part.FAILED_RUNS_MAX + 1,
    )


TWO = (
    model.Subvolume(
        type=model.SubvolumeType.DISTRIBUTE,
        bricks=tuple(model.Brick(id=f"b{i}", peer_id=ME, path=f"/b{i}", index=i) for i in (0, 4)),
    ),
)
LINE = "[2026-11-29 06:59:{} +0000] I [MSGID: 114046] [client-handshake.c:856:client_setvolume_cbk] 0-v-client-{}: Connected, attached to remote volume [{{}}]\n"


def log_of(pid: int, old: str, new: str) -> str:
    """Return the log of a process that found the old and the new brick at these times."""
    lines = sorted([LINE.format(old, 0), LINE.format(new, 4)])
    crawls = "[2026-11-29 06:59:39.000000 +0000] I [dht-rebalance.c:4304:gf_defrag_start_crawl] 0-v-dht: gf_defrag_start_crawl using commit hash 7\n"
    return (
        f"[x] I [glusterfsd.c:2447:daemonize] 0-glusterfs: Pid of current running process is {pid}\n"
        + "".join(lines)
        + crawls
    )


@pytest.mark.parametrize(
    ("old", "new", "well"),
    [
        ("37.011420", "37.104046", True),
        ("37.500000", "37.300000", True),  # within one second, the volume's first brick is used
        ("36.900000", "37.300000", True),
        ("38.100000", "37.900000", False),
        # Observed: the kernel's clock had not ticked, so the new brick seemed a second older.
        ("37.011420", "37.004046", False),
        ("37.990000", "37.980000", False),  # ambiguous
    ],
)
def test_a_process_lists_directories_on_the_brick_found_in_the_earliest_second(
    old: str, new: str, well: bool
) -> None:
    text = log_of(4, "37.1", "37.2") + log_of(5, old, new)
    assert process_log.lists_the_first_set(text, 5, [[0], [4]]) is well
    assert process_log.lists_the_first_set(text, 4, [[0], [4]]) is True
    assert process_log.lists_the_first_set(text, 6, [[0], [4]]) is None
    assert process_log.lists_the_first_set(text[: text.rindex("[")], 5, [[0], [4]]) is None, (
        "it has not begun"
    )


def test_a_replica_set_counts_from_when_all_its_bricks_were_found() -> None:
    times = [("37.1", 0), ("37.2", 1), ("38.3", 2), ("38.4", 3)]
    crawls = (
        "[2026-11-29 06:59:39.0 +0000] I [x] 0-v-dht: gf_defrag_start_crawl using commit hash 7\n"
    )
    text = (
        "Pid of current running process is 5\n" + "".join(LINE.format(*t) for t in times) + crawls
    )
    assert process_log.lists_the_first_set(text, 5, [[0, 1], [2, 3]]) is True
    assert process_log.lists_the_first_set(text, 5, [[2, 3], [0, 1]]) is False
    assert process_log.lists_the_first_set(text, 5, [[0, 2], [1, 3]]) is True
    assert process_log.lists_the_first_set(text, 5, [[0, 9], [2, 3]]) is False, (
        "one of the first isn't there: it may have been waited for"
    )
    assert process_log.lists_the_first_set(text, 5, [[0, 1], [8, 9]]) is True, (
        "nothing of the other is there"
    )


def test_a_failed_process_is_replaced_only_after_clients_could_reconnect(peer, monkeypatch):
    async def port_of_brick(host, path, timeout_s):
        return 49152

    monkeypatch.setattr("gd2raft.gluster.rebalance.brick_readiness.port_of_brick", port_of_brick)
    monkeypatch.setattr(tracker, "CLIENTS_LEARN_S", 0.3)
    peer.has(TWO, peers=(ME,))

    async def work(made: Rebalances) -> None:
        await until(lambda: made.spec(peer.volume))
        peer.runs(5)
        made.process_changed(KEY)
        made.event(0, {**DONE, "status": "4"})
        peer.processes.pid, failed_at = 0, time.monotonic()
        await until(lambda: made.spec(peer.volume))
        assert time.monotonic() - failed_at >= 0.3

    during(peer, work)


def test_a_process_that_listed_directories_on_a_new_brick_is_rerun_before_the_job_fails(
    peer: Peer, tmp_path: Path
) -> None:
    peer.has(TWO, peers=(ME,))
    peer.processes.log = str(tmp_path / "log")

    async def work(made: Rebalances) -> None:
        for pid in range(5, 6 + own_part.FAILED_RUNS_MAX):
            with Path(peer.processes.log).open("a") as file:
                file.write(log_of(pid, "38.1", "37.9"))
            peer.runs(pid, jobs.commit_hash_again(77, pid - 5))
            made.process_changed(KEY)
            assert made.spec(peer.volume) is not None
            made.event(0, DONE)
        await until(lambda: peer.reported)

    during(peer, work)
    assert (peer.reported[0].status, peer.reported[0].note) == (Status.FAILED, process_runs.MISLED)
    assert peer.reported[0].files == 4 * (1 + own_part.FAILED_RUNS_MAX)


def test_a_process_that_lists_directories_on_a_new_brick_is_stopped_early(
    peer: Peer, tmp_path: Path
) -> None:
    peer.has(TWO, peers=(ME,))
    peer.processes.log = str(tmp_path / "log")
    peer.replies = {**DONE, "status": "1"}

    async def work(made: Rebalances) -> None:
        made.tend(peer.volume)
        Path(peer.processes.log).write_text(log_of(5, "38.1", "37.9"))
        peer.runs(5)
        made.process_changed(KEY)
        another = f"*dht.commit-hash={jobs.commit_hash_again(77, 1)}"
        await until(lambda: process_runs.STOP in peer.asked)
        assert another not in made.spec(peer.volume).xlator_options, "it would be killed for that"
        made.event(0, {**DONE, "status": "2"})  # sent as the process exits
        Path(peer.processes.log).write_text(log_of(6, "37.1", "37.2"))
        peer.runs(6, jobs.commit_hash_again(77, 1))
        made.process_changed(KEY)
        asked = len(peer.asked)
        await until(lambda: len(peer.asked) > asked + 2)
        assert another in made.spec(peer.volume).xlator_options
        made.event(0, DONE)
        await until(lambda: peer.reported)

    during(peer, work)
    assert (peer.reported[0].status, peer.reported[0].files) == (Status.COMPLETED, 8)


@pytest.mark.parametrize(("failures", "is_handed_over"), [(0, False), (2, True)])
def test_the_last_of_two_peers_that_finish_at_once_hands_a_shrink_over(
    peer: Peer, failures: int, is_handed_over: bool
) -> None:
    peer.has((), kind=Kind.REMOVE_BRICK, careful=True, hands_over=True, widened=True)
    view = KnownPool(ME, peer, peers={ME}).view
    left_files = Progress(status=Status.COMPLETED, failures=failures)
    done = Progress(status=Status.COMPLETED)
    theirs = results.commit_of(view(), "job-1", "other", left_files)
    too_early = results.commit_of(view(), "job-1", ME, done)
    for commit in (theirs, too_early):
        peer.state.apply(Operation(commit=commit))
    assert jobs.results(view(), peer.job) == {"other": left_files}
    peer.state.apply(Operation(commit=results.commit_of(view(), "job-1", ME, done)))
    job = jobs.find(view(), "job-1")
    assert job is not None
    assert (job.handed_over, job.preparing, not job.careful) == (is_handed_over,) * 3
    assert len(jobs.results(view(), job)) == (0 if is_handed_over else 2)


def finish_on_all_peers(peer: Peer, result: Progress) -> Job:
    view = KnownPool(ME, peer, peers={ME}).view
    for peer_id in jobs.find(view(), "job-1").peers:
        peer.state.apply(Operation(commit=results.commit_of(view(), "job-1", peer_id, result)))
    return jobs.find(view(), "job-1")


@pytest.mark.parametrize(
    ("second_result", "is_handed_over"),
    [({"failures": 1}, True), ({"skipped": 1}, False), ({"failures": 1, "files_in_use": 1}, False)],
)
def test_our_mover_visits_the_remaining_sets_before_a_shrink_is_handed_over(
    peer: Peer, second_result: dict[str, int], is_handed_over: bool
) -> None:
    staying = model.Brick(id="b", peer_id="other", path="/b", index=0)
    subvol = model.Subvolume(type=model.SubvolumeType.DISTRIBUTE, bricks=(staying,))
    peer.has((subvol,), kind=Kind.REMOVE_BRICK, careful=True, hands_over=True, peers=(ME,))
    job = finish_on_all_peers(peer, Progress(status=Status.COMPLETED, failures=1))
    assert (job.widened, job.careful, job.peers) == (True, True, (ME, "other"))
    job = finish_on_all_peers(peer, Progress(status=Status.COMPLETED, **second_result))
    assert (job.handed_over, not job.careful) == (is_handed_over,) * 2


def test_a_restarted_peer_begins_again_once_for_each_stage_of_a_shrink(peer: Peer) -> None:
    job = peer.job
    for files, stage in ((5, "widened"), (7, "handed_over")):
        notes = Notes(peer.directory)
        result = Progress(status=Status.COMPLETED, files=files)
        notes.keep(job, msgspec.structs.replace(notes.of(job), result=result))
        assert Notes(peer.directory).of(job).result == result
        job = msgspec.structs.replace(job, **{stage: True})
        note = Notes(peer.directory).of(job)
        assert (note.result, note.earlier.files) == (None, files)


def test_a_restarted_peer_continues_a_job_that_was_handed_over(peer: Peer) -> None:
    result = Progress(status=Status.COMPLETED, files=5, failures=1, note="not moved: '/file'")
    Notes(peer.directory).keep(peer.job, Note(peer.job.id, result=result))
    note = Notes(peer.directory).of(msgspec.structs.replace(peer.job, handed_over=True))
    assert (note.result, note.earlier.files, note.earlier.failures) == (None, 5, 0)
    assert "'/file'" in note.left_to_glusterfs


@pytest.mark.parametrize(
    ("finding", "says"),
    [({"refusal": "a brick compresses"}, "compresses"), ({"endangered_files": 2}, "2 files")],
)
def test_no_process_starts_if_the_preparation_has_found_a_danger(
    peer: Peer, monkeypatch: pytest.MonkeyPatch, finding: dict[str, Any], says: str
) -> None:
    monkeypatch.setattr(tracker, "CLIENTS_LEARN_S", 0)
    peer.has((model.Subvolume(type=model.SubvolumeType.DISTRIBUTE, bricks=()),), preparing=True)
    peer.volume = msgspec.structs.replace(peer.volume, options={"user.careful-migration": "off"})
    peer.put(model.volume_key("v"), peer.volume)

    class Workers:
        async def run(self, *_: object) -> Report:
            return Report(Progress(status=Status.COMPLETED), **finding)

    async def commit(commit: Commit, *, timeout_s: float) -> None:
        peer.state.apply(Operation(commit=commit))

    peer.commit = commit  # type: ignore[method-assign]

    async def work(made: Rebalances) -> None:
        made.workers = Workers()  # type: ignore[assignment]
        made.tend(peer.volume)
        await until(lambda: peer.get(jobs.result_key("job-1", ME)))
        assert made.spec(peer.volume) is None

    during(peer, work)
    view = KnownPool(ME, peer, peers={ME}).view()
    result = jobs.results(view, peer.job)[ME]
    assert result.status is Status.STOPPED and says in result.note


def run_careful_job(peer: Peer, monkeypatch: pytest.MonkeyPatch, **by_task: Progress) -> None:
    """Run a job to its result. Each keyword names a worker's task, and gives its last report."""
    monkeypatch.setattr(tracker, "CLIENTS_LEARN_S", 0)
    no_bricks = model.Subvolume(type=model.SubvolumeType.DISTRIBUTE, bricks=())
    peer.has((no_bricks,), preparing=True, careful=True, hands_over=True)

    class Workers:
        async def run(self, _job: object, _volume: object, task: str, *_: object) -> Report:
            return Report(by_task[task])

        async def settle(self, _: object) -> None:
            pass

    async def commit(commit: Commit, *, timeout_s: float) -> None:
        peer.state.apply(Operation(commit=commit))

    peer.commit = commit  # type: ignore[method-assign]

    async def work(made: Rebalances) -> None:
        made.workers = Workers()  # type: ignore[assignment]
        made.tend(peer.volume)
        await until(lambda: peer.get(jobs.result_key("job-1", ME)))

    during(peer, work)


@pytest.mark.parametrize(("failures", "is_handed_over"), [(0, False), (1, True)])
def test_a_directory_that_was_not_prepared_is_left_to_glusterfs(
    peer: Peer, monkeypatch: pytest.MonkeyPatch, failures: int, is_handed_over: bool
) -> None:
    progress = Progress(status=Status.COMPLETED, failures=failures)
    run_careful_job(peer, monkeypatch, prepare=progress, move=progress)
    job = jobs.find(KnownPool(ME, peer, peers={ME}).view(), "job-1")
    assert job is not None
    parts = dict.fromkeys(job.peers, Progress(status=Status.COMPLETED))
    assert jobs.must_hand_over(job, parts) is is_handed_over


def test_an_open_directory_counts_as_skipped_in_the_result(
    peer: Peer, monkeypatch: pytest.MonkeyPatch
) -> None:
    prepared = Progress(status=Status.COMPLETED, skipped=2)
    moved = Progress(status=Status.COMPLETED, skipped=3)
    run_careful_job(peer, monkeypatch, prepare=prepared, move=moved)
    result = jobs.results(KnownPool(ME, peer, peers={ME}).view(), peer.job)[ME]
    assert (result.status, result.skipped, result.directories_in_use) == (Status.COMPLETED, 5, 2)


@pytest.mark.parametrize(
    ("damaged", "job", "stops"),
    [
        ("own", {}, True),
        ("own", {"accepted_damage": ("own",)}, False),
        ("own", {"accepted_damage": ("replica",)}, True),
        ("own", {"how": How.FIX_LAYOUT}, False),
        ("replica", {}, True),
        ("unread", {}, False),
    ],
)
def test_a_job_stops_for_unaccepted_damage_in_a_set_that_it_reads(
    peer: Peer, monkeypatch: pytest.MonkeyPatch, damaged: str, job: dict[str, Any], stops: bool
) -> None:
    places = {"own": ME, "replica": "third", "unread": "third", "unread too": "fourth"}
    bricks = [
        model.Brick(id=name, peer_id=peer_id, path=f"/{index}", index=index)
        for index, (name, peer_id) in enumerate(places.items())
    ]
    sets = tuple(
        model.Subvolume(type=model.SubvolumeType.REPLICATE, bricks=pair, replica_count=2)
        for pair in (tuple(bricks[:2]), tuple(bricks[2:]))
    )
    peer.put(model.volume_key("v"), msgspec.structs.replace(peer.volume, subvols=sets))
    damage = known_damage.Damage(damaged, "has a wrong copy", "repair it")
    source = known_damage.DamageSource(lambda view, volume: [damage])
    monkeypatch.setattr(known_damage, "_SOURCES", [source])
    view = KnownPool(ME, peer, peers={ME}).view()
    reason = job_damage.reason_to_stop(view, msgspec.structs.replace(peer.job, **job))
    assert ("has a wrong copy" in reason) is stops
