"""Interrupted commands on real daemons: hung or dead peers and leaders, and reused keys."""

import signal
import threading
from collections.abc import Iterator
from typing import Any

import pytest
from kit.machine import run_well
from kit.peer import Peer
from kit.pool import MakePool, Pool, mark_of, open_pool

from bench.rig.rest import RestResponse
from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

SHORT_DISK_QUERY = (
    "import functools; from gd2raft.daemon.admission import undurable_bricks as rule; "
    "rule.of_bricks = functools.partial(rule.of_bricks, timeout_s=0.2)"
)
"""A create first asks for each brick's file system. The stopped peer must not be offline by then."""


def formed(pool: Pool) -> Pool:
    for peer in pool.peers:
        peer.altered(SHORT_DISK_QUERY, after_imports=True)
    return pool.start().form()


class Background:
    """A request in a thread, because it hangs."""

    def __init__(self, peer: Peer, method: str, path: str, body: object, key: str = "") -> None:
        self.answer: RestResponse | None = None
        self.error: Exception | None = None

        def run() -> None:
            try:
                self.answer = peer.call(method, path, body, timeout_s=150.0, key=key)
            except Exception as error:
                self.error = error

        self._thread = threading.Thread(target=run, daemon=True)
        self._thread.start()

    def wait(self) -> RestResponse | None:
        self._thread.join(160.0)
        assert not self._thread.is_alive(), "the request hangs"
        return self.answer


class Cast:
    """Four peers, of which one leads and `asked` receives the requests.

    `slow` is a voter that is stopped and continued. `dead` is a learner that is killed. `dead` does
    not follow `slow`, because it would hang until it found another upstream.
    """

    def __init__(self, pool: Pool) -> None:
        self.pool = pool
        self.leader = pool.leader()
        voters = self.leader.status["voters"]
        self.dead = next(p for p in pool.peers if p.id not in voters)
        self.broken: list[str] = []
        upstream = self.dead.status["upstream"]
        others = [p for p in pool.peers if p.id in voters and p is not self.leader]
        self.asked, self.slow = sorted(others, key=lambda p: p.id != upstream)

    def stop(self) -> None:
        assert self.slow.process is not None
        self.slow.process.send_signal(signal.SIGSTOP)

    def go_on(self) -> None:
        assert self.slow.process is not None
        self.slow.process.send_signal(signal.SIGCONT)

    def body(self, name: str, *peers: Peer, directory: str = "") -> dict[str, Any]:
        return {
            "name": name,
            # With force, the command would first wait for the stopped peer to describe its brick.
            "flags": {"allow-root-dir": True, "create-brick-dir": True},
            "replica": len(peers),
            "bricks": [p.brick(directory or name) for p in peers],
        }

    def a_half_made_volume(self, name: str) -> Background:
        """A create that hangs at `slow` while `dead` has made its brick."""
        self.stop()
        asked = Background(
            self.asked, "POST", "/v1/volumes", self.body(name, self.asked, self.slow, self.dead)
        )
        until(
            lambda: mark_of(self.dead.brick_directory(name)),
            "the brick is made on the peer that will die",
        )
        return asked

    def made_to_fail(self, name: str) -> RestResponse:
        """Kill `dead` after it made its brick, so that it cannot undo it. Kill `slow` too."""
        asked = self.a_half_made_volume(name)
        self.dead.kill()
        self.slow.kill()
        answer = asked.wait()
        assert answer is not None
        assert answer.status == 500, answer.message
        return answer

    def made_stuck(self, name: str) -> str:
        """Break the disk of `dead` so that it cannot undo its brick. Return the transaction's id."""
        asked = self.a_half_made_volume(name)
        self.break_disk(name)
        self.slow.kill()
        answer = asked.wait()
        assert answer is not None
        assert answer.status == 500, answer.message
        assert "could not be undone" in answer.message
        return str(answer.body["errors"][0]["fields"]["transaction"])

    def break_disk(self, name: str) -> None:
        directory = str(self.dead.brick_directory(name).parent)
        for command in (
            ["mount", "--bind", directory, directory],
            ["mount", "-o", "remount,ro,bind", directory],
        ):
            run_well(self.dead.machine, command)
        self.broken.append(directory)

    def repair_disk(self) -> None:
        while self.broken:
            run_well(self.dead.machine, ["umount", "--lazy", self.broken.pop()])

    def phase(self, identity: str) -> str:
        return str(self.asked.get(f"/v1/transactions/{identity}")["phase"])


@pytest.fixture(scope="module")
def four(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pool]:
    with open_pool(4, tmp_path_factory.mktemp("p")) as made:
        yield formed(made)


@pytest.fixture
def cast(four: Pool) -> Iterator[Cast]:
    # A step reaches a stopped peer only by a connection that the leader has already.
    four.made("on-all", started=False)
    four.remove("on-all")
    four.settled()
    found = Cast(four)
    yield found
    found.repair_disk()
    if found.slow.alive:
        found.go_on()
    four.restore()


def test_a_stuck_command_is_visible_holds_its_locks_and_ends_when_its_disk_is_repaired(
    cast: Cast,
) -> None:
    identity = cast.made_stuck("v1")
    cast.slow.start().ready()
    listed = cast.asked.gd2_done("transaction", "list").out
    assert identity in listed
    assert "stuck" in listed
    shown = cast.asked.gd2_done("transaction", "show", identity).out
    assert f"brick.prepare on {cast.dead.address}" in shown
    assert "volume/v1" in cast.asked.gd2_done("cluster", "status").out
    assert "TRANSACTION_STUCK" in cast.asked.gd2("health").out
    refused = cast.asked.call(
        "POST", "/v1/volumes", cast.body("v1", cast.asked, cast.slow, directory="other")
    )
    assert (refused.status, refused.code) == (409, "locked"), refused.message
    assert identity in str(refused.body["errors"][0]["fields"])
    again = cast.asked.gd2("transaction", "resume", identity)
    assert again.code == 1, "the disk is still broken"
    assert "stuck again" in again.err
    cast.repair_disk()
    assert "failed" in cast.asked.gd2_done("transaction", "resume", identity).out
    assert cast.phase(identity) == "failed"
    assert mark_of(cast.dead.brick_directory("v1")) is None, "the brick of a volume that never was"
    assert cast.pool.settled() == {}
    cast.asked.must("POST", "/v1/volumes", cast.body("v1", cast.asked, cast.slow, cast.dead))


def test_an_aborted_stuck_command_frees_its_locks_and_is_undone_when_the_disk_is_repaired(
    cast: Cast,
) -> None:
    identity = cast.made_stuck("v1")
    cast.slow.start().ready()
    aborted = cast.asked.gd2_done("transaction", "abort", identity)
    assert "failed" in aborted.out
    left = f"{cast.dead.address}: directory {cast.dead.brick_directory('v1')} is still marked as a brick of volume v1"
    assert left in aborted.out, "the output does not name what was left behind"
    status = cast.asked.status
    assert (status["locks"], status["transactions"]) == ([], [])
    assert status["leftovers"] == [f"{dead_id(cast)}/{identity}"]
    cast.repair_disk()
    until(lambda: not cast.asked.status["leftovers"], "the peer has done its undo", 40)
    assert mark_of(cast.dead.brick_directory("v1")) is None


def test_the_pending_undo_of_a_permanently_lost_disk_can_be_forgotten(cast: Cast) -> None:
    identity = cast.made_stuck("v1")
    cast.slow.start().ready()
    assert cast.asked.gd2("transaction", "forget", identity).code != 0, "it has not ended yet"
    cast.asked.gd2_done("transaction", "abort", identity)
    assert "UNDO_LEFT" in cast.asked.gd2("health").out
    cast.asked.gd2_done("transaction", "forget", identity)
    assert cast.asked.status["leftovers"] == []
    assert "UNDO_LEFT" not in cast.asked.gd2("health").out
    assert (
        "not undone yet"
        not in cast.asked.call(
            "POST", "/v1/volumes", cast.body("v1", cast.asked, cast.slow, cast.dead)
        ).message
    )
    cast.repair_disk()
    until(lambda: not list((cast.dead.state / "undo").glob("*")), "the undo records are discarded")
    assert mark_of(cast.dead.brick_directory("v1")) is not None, "what was forgotten was undone"


def test_a_peer_that_dies_in_the_middle_holds_no_lock_and_undoes_its_part_when_it_returns(
    cast: Cast,
) -> None:
    answer = cast.made_to_fail("v1")
    identity = str(answer.body["errors"][0]["fields"]["transaction"])
    cast.slow.start().ready()
    status = cast.asked.status
    assert (status["locks"], status["transactions"]) == ([], [])
    assert f"{dead_id(cast)}/{identity}" in status["leftovers"]
    assert "UNDO_LEFT" in cast.asked.gd2("health").out
    cast.asked.must("POST", "/v1/volumes", cast.body("v1", cast.asked, cast.slow))
    assert mark_of(cast.dead.brick_directory("v1")) is not None
    cast.dead.start().ready()
    until(lambda: not cast.asked.status["leftovers"], "the returned peer has done its undo")
    assert mark_of(cast.dead.brick_directory("v1")) is None
    assert not cast.dead.brick_directory("v1").exists(), "the directory that was made for it"
    assert list(cast.pool.settled()) == ["v1"]
    assert cast.asked.get("/v1/transactions") == []
    for peer in cast.pool.peers:
        until(
            lambda peer=peer: not list((peer.state / "undo").glob("*")),
            "the records of finished transactions are discarded",
        )


def test_a_command_that_hangs_on_a_stopped_peer_can_be_aborted_at_once(cast: Cast) -> None:
    asked = cast.a_half_made_volume("v1")
    (found,) = cast.asked.get("/v1/transactions")
    assert found["phase"] == "preparing"
    assert cast.asked.call("POST", f"/v1/transactions/{found['id']}/abort").status == 202
    answer = asked.wait()
    assert answer is not None
    assert answer.status == 500, answer.message
    assert "aborted" in answer.message
    assert mark_of(cast.dead.brick_directory("v1")) is None, "a peer that could be asked was not"
    cast.go_on()
    assert cast.pool.settled() == {}
    until(lambda: not cast.asked.status["leftovers"], "the stopped peer has done its undo")
    assert mark_of(cast.slow.brick_directory("v1")) is None, (
        "a step that was long on its way was done after all"
    )


def test_a_stopped_peer_does_not_hold_the_locks_of_a_committed_command_for_long(cast: Cast) -> None:
    cast.asked.must("POST", "/v1/volumes", cast.body("v1", cast.asked, cast.slow))
    cast.stop()
    started = cast.asked.call("POST", "/v1/volumes/v1/start")
    assert started.status == 200, started.message
    assert cast.asked.status["locks"] == []
    cast.go_on()
    cast.pool.online("v1", by=cast.pool.peers.index(cast.asked))


def test_a_command_is_undone_when_the_leader_dies_and_idempotency_keys_give_the_outcome(
    make_pool: MakePool,
) -> None:
    """This test has its own pool, because it changes which peers follow which."""
    cast = Cast(formed(make_pool(4)))
    done = cast.body("v0", cast.asked, cast.slow)
    made = cast.asked.call("POST", "/v1/volumes", done, key="k0")
    assert made.status == 201
    cast.a_half_made_volume("v1")
    body = cast.body("v2", cast.asked, cast.slow, cast.dead)
    known = cast.asked.get("/v1/transactions")
    assert len(known) == 1
    keyed = Background(cast.asked, "POST", "/v1/volumes", body, key="k1")
    until(lambda: len(cast.asked.get("/v1/transactions")) == 2, "the second create hangs too")
    cast.leader.kill()
    cast.go_on()
    again = cast.slow.call("POST", "/v1/volumes", done, key="k0")
    assert (again.status, again.body["id"]) == (201, made.body["id"])
    until(
        lambda: cast.asked.status["quorum"] and not cast.asked.get("/v1/transactions"),
        "the next leader has undone both",
        90,
    )
    first = keyed.wait()
    again = cast.slow.call("POST", "/v1/volumes", body, key="k1")
    assert first is not None
    assert first.status == again.status == 500, (first, again)
    assert list(cast.asked.volumes()) == ["v0"]
    assert not any(
        mark_of(p.brick_directory(name))
        for p in (cast.asked, cast.slow, cast.dead)
        for name in ("v1", "v2")
    )
    cast.asked.must("POST", "/v1/volumes", body)

    other = cast.slow.call("POST", "/v1/volumes", done | {"name": "v3"}, key="k0")
    assert (other.status, other.code) == (422, "key-reused")
    assert cast.asked.call("DELETE", "/v1/volumes/v0", {}, key="k2").status == 204
    assert cast.slow.call("DELETE", "/v1/volumes/v0", {}, key="k2").status == 204
    assert cast.slow.call("DELETE", "/v1/volumes/v0", {}, key="k3").status == 404


def dead_id(cast: Cast) -> str:
    """Look up the dead peer's id in the list of peers."""
    return next(str(p["id"]) for p in cast.asked.peers() if p["name"] == cast.dead.address)
