"""Daemons are killed in the middle of commands.

Nothing acknowledged is lost, nothing is left half done, and bricks and mounts keep running.
"""

import http.client
import random
import threading
from collections.abc import Iterator, Sequence
from typing import Any

import pytest
from kit.peer import Peer
from kit.pool import Pool, mark_of
from searches import LONG, draws

from bench.rig.rest import RestResponse
from bench.rig.waiting import pause, until

pytestmark = [pytest.mark.real, pytest.mark.timeout(240)]

COMMANDS = ["create", "start", "stop", "delete"] * (2 if LONG else 1)
VICTIMS = ["leader", "initiator", "other", "all"] * (2 if LONG else 1)
SHAPE = {"replica": 3} if LONG else {}
"""The shape of these commands' volumes. Self-heal daemons double the cost of a start."""
SOAK_KILLS, SOAK_PAUSE_S_MAX = (4, 0.1) if LONG else (2, 0.3)
STRIKE_WITHIN_S = 0.25
"""A command takes 10 to 200 ms: the kill falls before, into and after it."""
SETTLE_S = 60.0


@pytest.fixture(autouse=True)
def nothing_stays(pool: Pool) -> Iterator[None]:
    yield
    for mount in pool.mounts:
        mount.detach()
    pool.restore()


@pytest.fixture
def chance() -> random.Random:
    return draws()


class Asked(threading.Thread):
    """A request in progress.

    `answer` is None if there was no response, in which case the outcome is unknown.
    """

    def __init__(self, peer: Peer, method: str, path: str, body: object = None) -> None:
        super().__init__(daemon=True)
        self._arguments = (peer, method, path, body)
        self.answer: RestResponse | None = None
        self.start()

    def run(self) -> None:
        peer, method, path, body = self._arguments
        try:
            self.answer = peer.call(method, path, body, timeout_s=60.0)
        except OSError, http.client.HTTPException, ValueError:
            self.answer = None

    def ended(self) -> RestResponse | None:
        self.join(90)
        assert not self.is_alive(), "a request hangs"
        return self.answer

    @property
    def acknowledged(self) -> bool:
        return self.answer is not None and self.answer.status < 300


def strike(pool: Pool, chance: random.Random, victims: Sequence[Peer], asked: Asked) -> None:
    """Kill daemons at a random moment of the command, restart them, and wait for an idle pool."""
    pause(chance.random() * STRIKE_WITHIN_S)
    for victim in victims:
        victim.kill()
    if chance.random() < 0.5:  # Half of the time, the other peers get time to notice.
        pause(1.0)
    for victim in victims:
        victim.start()
    asked.ended()
    pool.whole()


def choose(pool: Pool, chance: random.Random, by: Peer, kind: str) -> list[Peer]:
    others = [p for p in pool.peers if p is not by]
    return {
        "leader": [pool.leader()],
        "initiator": [by],
        "other": [chance.choice(others)],
        "all": list(pool.peers),
    }[kind]


def whole_or_nothing(pool: Pool, name: str, state: str) -> dict[str, Any] | None:
    """Check that the volume and its bricks' volume-ids exist on all peers or on none."""
    volumes = pool.settled(seconds=SETTLE_S)
    marks = [mark_of(p.brick_directory(name)) for p in pool.peers]
    volume = volumes.get(name)
    if volume is None:
        assert marks == [None] * 3, f"{name} is not there, but bricks bear its mark ({state})"
    else:
        assert all(mark == marks[0] and mark for mark in marks), (
            f"{name} is there, but not on all of its bricks ({state})"
        )
    return volume


def test_a_kill_in_the_middle_of_create_start_stop_or_delete_leaves_no_half_made_volume(
    pool: Pool, chance: random.Random
) -> None:
    rounds = zip(COMMANDS, chance.sample(VICTIMS, len(VICTIMS)), strict=True)
    for number, (command, kind) in enumerate(rounds):
        name = f"v{number}"
        by = chance.choice(pool.peers)
        if command != "create":
            pool.made(name, started=command == "stop", **SHAPE)
        path = f"/v1/volumes/{name}"
        victims = choose(pool, chance, by, kind)
        story = f"round {number}: {command} asked of {by}, killed: {kind}"
        print(story)
        if command == "create":
            body = {
                "name": name,
                "force": True,
                "bricks": [p.brick(name) for p in pool.peers],
                **SHAPE,
            }
            asked = Asked(by, "POST", "/v1/volumes", body)
        elif command == "delete":
            asked = Asked(by, "DELETE", path)
        else:
            asked = Asked(by, "POST", f"{path}/{command}")
        strike(pool, chance, victims, asked)
        print(f"  answered {asked.answer.status if asked.answer else 'nothing'}")
        if command == "delete":  # the mark stays on bricks of a deleted volume
            volume = pool.settled(seconds=SETTLE_S).get(name)
            assert volume is None or not asked.acknowledged, (
                f"an acknowledged delete was undone ({story})"
            )
        else:
            volume = whole_or_nothing(pool, name, story)
            assert volume is not None or not asked.acknowledged or command != "create", (
                f"an acknowledged volume is gone ({story})"
            )
        if command in ("start", "stop"):
            assert volume is not None
            wanted = {"start": "Started", "stop": "Stopped"}[command]
            assert volume["state"] == wanted or not asked.acknowledged, (
                f"an acknowledged {command} is lost ({story})"
            )
            follows(pool, name, volume["state"] == "Started")
        pool.remove(name)
        until(lambda: not any(p.brick_pids() for p in pool.peers), f"no brick is left ({story})")
        for peer in pool.peers:
            until(lambda peer=peer: not peer.volumes(), "the volume is gone everywhere")


def follows(pool: Pool, name: str, runs: bool) -> None:
    """Wait until the processes match the state."""
    if runs:
        pool.online(name)
    else:
        until(
            lambda: not any(p.brick_pids() for p in pool.peers),
            f"the bricks of {name} end, since it is stopped",
        )


def test_bricks_and_mounts_keep_running_when_all_daemons_are_killed_under_load(pool: Pool) -> None:
    pool.made("v", replica=3)
    before = pool.online("v")
    mount = pool.mount("v", peer=1)
    stop, wrote, failed = threading.Event(), [], []

    def write() -> None:
        while not stop.wait(0.15):
            path = mount.path / f"f{len(wrote)}"
            try:
                path.write_bytes(str(path).encode() * 100)
                wrote.append(path)
            except OSError as error:
                failed.append(error)
                return

    acknowledged: list[str] = []

    def change() -> None:
        while not stop.wait(0.15):
            key = f"user.n{len(acknowledged)}"
            try:
                if (
                    pool[0]
                    .call("POST", "/v1/volumes/v/options", {"options": {key: "1"}}, timeout_s=30)
                    .status
                    == 200
                ):
                    acknowledged.append(key)
            except OSError, http.client.HTTPException:
                pause(0.05)

    threads = [threading.Thread(target=work, daemon=True) for work in (write, change)]
    for thread in threads:
        thread.start()
    try:
        until(lambda: len(wrote) > 5 and len(acknowledged) > 2, "there is load")
        for peer in pool.peers:
            peer.kill()
        during = len(wrote)
        until(lambda: len(wrote) > during + 5 or failed, "I/O continues without any daemon")
        pool.start()
        again = len(acknowledged)
        until(lambda: len(acknowledged) > again + 2, "changes continue")
    finally:
        stop.set()
        for thread in threads:
            thread.join(60)
    assert not failed
    pool.whole()
    assert pool.online("v") == before, "bricks were restarted with the daemons"
    options = pool.settled()["v"]["options"]
    assert set(acknowledged) <= set(options), f"lost: {set(acknowledged) - set(options)}"
    assert all(path.read_bytes() == str(path).encode() * 100 for path in wrote)


def test_a_restarted_daemon_reports_what_was_decided_while_it_was_down(pool: Pool) -> None:
    pool.made("v", started=False)
    for number, back in enumerate(pool.peers):
        back.kill()
        other = next(p for p in pool.peers if p.alive)
        until(
            lambda other=other, number=number: (
                other.gd2("volume", "set", "v", f"user.n{number}", "new").code == 0
            ),
            "the option is set",
            every=0.3,
        )
        back.start()
        answer = until(
            lambda back=back, number=number: answered(
                back, f"/v1/volumes/v/options/user.n{number}"
            ),
            "the daemon responds",
        )
        assert (answer.status, answer.body.get("value")) == (200, "new"), (
            f"restart {number}: {answer}"
        )
    pool.whole()


def answered(peer: Peer, path: str) -> RestResponse | None:
    try:
        return peer.call("GET", path)
    except OSError, http.client.HTTPException:
        return None


def test_a_daemon_restarted_alone_answers_reads_serves_mounts_and_stops_no_brick(
    pool: Pool,
) -> None:
    pool.made("v")
    # Other peers' bricks cannot be found, because only their daemons know the ports.
    pool.made("own", peers=[1])
    before = pool.online("v") | pool.online("own")
    pool.settled()
    for peer in pool.peers:
        peer.kill()
    lonely = pool[1].start().ready()
    assert {name: v["state"] for name, v in lonely.volumes().items()} == {
        "v": "Started",
        "own": "Started",
    }
    assert len(lonely.peers()) == 3
    until(lambda: lonely.status["quorum"] is False, "the daemon knows that it is alone")
    assert pool.online("own", by=1) == {lonely.brick("own"): before[lonely.brick("own")]}, (
        "it has not adopted its brick"
    )
    mount = pool.mount("own", peer=1)
    (mount.path / "f").write_text("served by a daemon alone")
    for words in (("stop", "v"), ("delete", "v"), ("set", "v", "performance.io-cache", "on")):
        refused = lonely.gd2("volume", *words)
        assert refused.code == 6 or (words[0] == "delete" and refused.code == 1), refused.err
    running = sorted(pid for p in pool.peers for pid in p.brick_pids())
    assert running == sorted(before.values()), "bricks were stopped without a quorum"
    pool[0].start()
    pool[2].start()
    pool.whole()
    assert pool.online("v") | pool.online("own") == before
    assert (mount.path / "f").read_text() == "served by a daemon alone"


def test_random_commands_and_kills_end_in_the_same_state_on_all_peers(
    pool: Pool, chance: random.Random
) -> None:
    """A short soak test: three users run commands on three peers while daemons are killed."""
    stop = threading.Event()
    broken: list[str] = []

    def person(number: int, dice: random.Random) -> None:
        name = f"soak{number}"
        path = f"/v1/volumes/{name}"
        bricks = [pool[i].brick(f"{name}") for i in range(3)]
        create = {
            "name": name,
            "force": True,
            "replica": 3,
            "bricks": bricks,
            "flags": {"reuse-bricks": True},
        }
        while not stop.wait(dice.uniform(0, SOAK_PAUSE_S_MAX)):
            method, target, body = dice.choice(
                [
                    ("POST", "/v1/volumes", create),
                    ("POST", f"{path}/start", {"force-start-bricks": dice.random() < 0.3}),
                    ("POST", f"{path}/stop", None),
                    ("DELETE", path, {"force": dice.random() < 0.5}),
                    (
                        "POST",
                        f"{path}/options",
                        {"options": {"performance.io-cache": dice.choice(["on", "off"])}},
                    ),
                    (
                        "POST",
                        f"/v1/volumes/soak{dice.randrange(3)}/options",
                        {"options": {f"user.k{dice.randrange(5)}": "v"}},
                    ),
                    ("GET", f"{path}/bricks", None),
                ]
            )
            try:
                answer = dice.choice(pool.peers).call(method, target, body, timeout_s=60)
            except OSError, http.client.HTTPException:
                pause(0.05)
                continue
            if answer.status >= 500 and answer.status not in (500, 503, 504):
                broken.append(f"{method} {target}: {answer.status} {answer.message}")
            if "internal error" in answer.message or "report it" in answer.message:
                broken.append(f"{method} {target}: {answer.status} {answer.message}")

    people = [
        threading.Thread(target=person, args=(i, random.Random(chance.random())), daemon=True)
        for i in range(3)
    ]
    for thread in people:
        thread.start()
    try:
        for _ in range(SOAK_KILLS):
            pause(chance.uniform(0.5, 2.0))
            victim = chance.choice(pool.peers)
            victim.kill()
            pause(chance.uniform(0.0, 1.0))
            victim.start().ready()
    finally:
        stop.set()
        for thread in people:
            thread.join(90)
    assert not any(t.is_alive() for t in people), "a request hangs"
    assert not broken, broken[:5]
    pool.whole()
    volumes = pool.settled(seconds=90)
    for name, volume in volumes.items():
        if volume["state"] == "Started":
            pool.online(name)
        pool.remove(name)
    until(lambda: not any(p.brick_pids() for p in pool.peers), "no brick is left")
    assert pool.settled() == {}
