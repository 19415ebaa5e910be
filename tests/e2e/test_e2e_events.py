"""Events of real daemons reach a webhook, even if the receiver was offline or the leader died.

`pytest -s` prints the delays. They are not asserted, because they depend on the machine's load.
"""

import contextlib
import json
import shutil
import socket
import threading
import time
from collections.abc import Iterator
from datetime import datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import jwt
import pytest
from kit.machine import tmpfs
from kit.network import firewall, mounted
from kit.peer import Peer
from kit.pool import MakePool, Pool

from bench.rig.waiting import until
from gd2raft.certificates.orders import Order, fill
from gd2raft.core.monitoring.events.gluster_events import START_S
from gd2raft.gluster.tls_files import certificate_ends
from gd2raft.observe.bricks.brick_disk import INDEX
from gd2raft.observe.bricks.disk_watch import SOON_S
from gd2raft.observe.pool_watch import ELECTION_S, LOOK_S

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

SECRET = "s" * 40
NO_POLLING = "from gd2raft.observe.bricks import disk_watch; disk_watch.POLL_S = 3600.0"
LONG_AFTER_THE_START = (
    "from gd2raft.observe.events import gluster_events; gluster_events.SWITCH_S = 0"
)
"""For a minute after a service has started, the daemon ignores one of its reports anyway."""
GLUSTER_PORT = 55555
LOCAL = "127.0.0.1"
"""The source address of the bricks of any daemon on loopback."""


class Receiver:
    """A webhook receiver like those of glustereventsd. While `away` is set, it returns 503."""

    def __init__(self) -> None:
        self.taken: list[dict[str, Any]] = []
        self.at: dict[str, float] = {}
        self.away = False
        self.refused = 0
        receiver = self

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                self.send_response(receiver.take(body, self.headers["Authorization"]))
                self.send_header("Content-Length", "0")
                self.end_headers()

            def log_message(self, *_: object) -> None:
                pass

        self._server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self._server.server_port}/hook"
        threading.Thread(target=self._server.serve_forever, daemon=True).start()

    def take(self, body: dict[str, Any], authorization: str) -> int:
        claims = jwt.decode(authorization.removeprefix("Bearer "), jwt.Key.from_secret(SECRET))
        assert (claims["iss"], claims["sub"]) == ("gluster", body["event"])
        if self.away:
            self.refused += 1
            return 503
        if body["id"] not in self.at:  # a second delivery is known by its id
            self.at[body["id"]] = time.time()
            self.taken.append(body)
        return 200

    def names(self) -> list[str]:
        """List the event names, without GlusterFS's own events, whose timing is unpredictable."""
        return [e["event"] for e in self.taken if not e["event"].startswith(("AFR_", "CLIENT_"))]

    def stored_ids(self) -> list[str]:
        return [e["id"] for e in self.taken if e["event"] not in ("TEST", "PEER_NO_QUORUM")]

    def wait_for(self, name: str, caused_at: float) -> None:
        """Wait for the first event of this name, and print its delay."""
        found = until(lambda: [b for b in self.taken if b["event"] == name], f"{name} is reported")
        delay_s = self.at[found[0]["id"]] - caused_at
        print(f"{name}: {delay_s:.2f} s")

    def close(self) -> None:
        self._server.shutdown()
        self._server.server_close()


@pytest.fixture
def receiver() -> Iterator[Receiver]:
    made = Receiver()
    yield made
    made.close()


@pytest.fixture
def three(make_pool: MakePool) -> Pool:
    return make_pool(3).start().form()


def codes(peer: Peer) -> dict[str, Any]:
    return {f["code"]: f for f in peer.get("/v1/health")["findings"]}


def test_a_killed_brick_is_reported_and_nothing_is_lost_with_the_leader(
    three: Pool, receiver: Receiver
) -> None:
    by = three[0]
    assert "success" in by.gd2_done("webhook", "test", receiver.url, "secret", SECRET).out
    assert receiver.names() == ["TEST"]
    by.gd2_done("webhook", "add", receiver.url, "secret", SECRET)
    assert receiver.url in by.gd2_done("webhook", "list").out
    three.made("v1", peers=(0, 1, 2), replica=3)
    until(lambda: "VOLUME_START" in receiver.names(), "the volume's start is reported")
    reported = [
        (b["event"], b["message"]["name"]) for b in receiver.taken if "VOLUME" in b["event"]
    ]
    assert reported == [("VOLUME_CREATE", "v1"), ("VOLUME_START", "v1")]
    assert {"id", "name", "data", "origin", "timestamp"} <= receiver.taken[1].keys(), "GlusterD2's"

    (pid,) = three[1].brick_pids()
    killed_at = time.time()
    three[1].kill_process(pid)
    until(lambda: "BRICK_CONNECTED" in receiver.names(), "the brick's return is reported")
    down = next(body for body in receiver.taken if body["event"] == "BRICK_DISCONNECTED")
    assert down["message"]["volume"] == "v1" and "SIGKILL" in down["message"]["error"]
    receiver.wait_for("BRICK_DISCONNECTED", killed_at)

    receiver.away = True
    leader = three.leader()
    others = [peer for peer in three.peers if peer is not leader]
    others[0].gd2_done("volume", "set", "v1", "user.a", "1")
    until(lambda: receiver.refused, "a delivery fails")
    leader.kill()
    until(lambda: "PEER_OFFLINE" in codes(others[0]), "the dead leader is seen as offline")
    others[0].gd2_done("volume", "set", "v1", "user.b", "2")
    until(
        lambda: codes(others[1])["PEER_OFFLINE"]["since"], "the time of the first failure is shown"
    )
    receiver.away = False
    until(lambda: receiver.names().count("VOLUME_SET") == 2, "the receiver gets the missed events")
    leader.restart()
    until(lambda: receiver.names()[-1] == "PEER_CONNECT", "the peer is back")
    ids = receiver.stored_ids()
    assert ids == sorted(ids), "in order"
    assert {"LEADER_CHANGED", "PEER_DISCONNECT"} <= set(receiver.names())
    noted = others[0].get("/v1/events")
    added = next(event["id"] for event in noted if event["name"] == "WEBHOOK_ADD")
    ids = [event["id"] for event in noted if event["id"] > added]
    until(lambda: receiver.stored_ids()[: len(ids)] == ids, "no event is lost")
    until(lambda: others[0].get("/v1/health")["healthy"], "the pool is healthy again")
    by = others[0]
    assert (
        "options of volume v1 were set (user.a=1), by gd2"
        in by.gd2_done("events", "v1", "since", "2h").out
    )
    assert "nosuch" in by.gd2_done("events", "nosuch").err
    assert (
        "still affects the health status"
        in by.gd2_done("health", "mute", "VOLUME_OFFLINE", "for", "2h").err
    )
    by.gd2_done("health", "unmute", "VOLUME_OFFLINE")
    for _ in range(2):
        by.must("POST", "/v1/events/webhook/test", {"url": receiver.url, "secret": SECRET})
    assert receiver.names().count("TEST") == 3, "a test has an id that no other event has"

    for peer in others:
        peer.kill()
    until(lambda: "NO_QUORUM" in codes(leader), "the quorum is lost")
    lost_at = time.time()
    receiver.wait_for("PEER_NO_QUORUM", lost_at + LOOK_S + ELECTION_S)
    until(lambda: time.time() - lost_at > ELECTION_S + 1, "the loss lasts longer than an election")
    others[0].restart()
    until(
        lambda: (
            [e["name"] for e in leader.get("/v1/events") if "POOL_QUORUM" in e["name"]][-2:]
            == ["POOL_QUORUM_LOST", "POOL_QUORUM_REGAINED"]
        ),
        "the loss is reported afterwards by any leader",
    )
    lost = [e for e in leader.get("/v1/events") if e["name"] == "POOL_QUORUM_LOST"][-1]
    assert others[1].machine.address in lost["data"]["host"]
    leader.gd2_done("webhook", "remove", receiver.url)
    assert not leader.gd2_done("--json", "webhook", "list").json


def test_glusterfs_events_are_accepted_only_from_its_processes_and_are_deduplicated(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1).start()
    peer = pool[0]
    pool.made("v1", peers=(0,))
    host = peer.machine.address
    text = "1 110 client-pid={}; subvol=v1-replicate-0;type=data;file=<gfid:{}>"

    def send(source: str, sender: int, file: str) -> None:
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
            sock.bind((source, 0))
            sock.sendto(text.format(sender, file).encode(), (host, GLUSTER_PORT))

    def reported() -> list[str]:
        return [e["data"]["file"] for e in peer.get("/v1/events") if e["name"] == "AFR_SPLIT_BRAIN"]

    send("127.0.0.99", 1, "of-an-outsider")
    for sender in range(20):
        send(LOCAL, sender, "a")
    until(lambda: reported(), "a brick's event is accepted")
    send(LOCAL, 1, "b")
    until(lambda: "<gfid:b>" in reported(), "another file is another event")
    assert reported() == ["<gfid:a>", "<gfid:b>"]


@pytest.mark.parametrize(
    ("kind", "down", "up"),
    [
        ("replica", "AFR_QUORUM_FAIL", "AFR_QUORUM_MET"),
        ("disperse", "EC_MIN_BRICKS_NOT_UP", "EC_MIN_BRICKS_UP"),
    ],
)
def test_heals_and_what_clients_notice_are_reported(
    make_pool: MakePool, receiver: Receiver, kind: str, down: str, up: str
) -> None:
    pool = make_pool(1).start()
    peer = pool[0]
    peer.must("POST", "/v1/events/webhook", {"url": receiver.url, "secret": SECRET})
    pool.made("v", peers=(0, 0, 0), **{kind: 3})
    receiver.wait_for("VOLUME_START", time.time())
    pids, mount = pool.online("v"), pool.mount("v")

    def lose(name: str) -> float:
        peer.brick_directory(name).rename(
            peer.brick_directory(f"{name}.away")
        )  # or it is restarted
        peer.kill_process(pids[peer.brick(name)])
        return time.time()

    receiver.wait_for("BRICK_DISCONNECTED", lose("v-1"))
    (mount.path / "file").write_text("missed by a brick")
    receiver.wait_for("HEAL_PENDING", time.time())
    receiver.wait_for(down, lose("v-2"))
    for name in ("v-1", "v-2"):
        peer.brick_directory(f"{name}.away").rename(peer.brick_directory(name))
    peer.must("POST", "/v1/volumes/v/start", {"force-start-bricks": True})
    output = until(
        lambda: [e for e in peer.get("/v1/events") if e["name"] == up], "the brick reconnects"
    )
    receiver.wait_for(up, datetime.fromisoformat(output[0]["timestamp"]).timestamp())
    index = peer.machine.seen(peer.brick_directory("v") / INDEX)

    def healed() -> bool:
        peer.call("POST", "/v1/volumes/v/heal")
        return all(entry.name.startswith("xattrop-") for entry in index.iterdir())

    until(healed, "the file is healed")
    receiver.wait_for("HEAL_DONE", index.stat().st_mtime)


def test_a_client_cut_off_from_running_bricks_is_reported_but_a_graph_switch_is_not(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1, "namespaces", spare=1).start().admit()
    peer, client = pool[0], pool.spare[0]
    pool.made("v", peers=(0, 0, 0), disperse=3)
    pool.online("v")
    ports = [brick["port"] for brick in pool.brick_status("v")]

    def names() -> list[str]:
        return [e["name"] for e in peer.get("/v1/events") if e["name"].startswith(("EC_", "HEAL_"))]

    def connections(number: int) -> None:
        def counted() -> bool:
            found = peer.get("/v1/volumes/v/status/clients")
            return json.dumps(found).count('"fuse"') == number

        until(counted, f"the mount has {number} connections")

    @contextlib.contextmanager
    def cut_off(*closed: int) -> Iterator[None]:
        listed = ", ".join(map(str, closed))
        with firewall(client, f"tcp sport {{ {listed} }} tcp flags psh reject with tcp reset"):
            client.run(["stat", "-f", client.directory / "mnt"])  # the answers end the connections
            yield

    with mounted(client, f"{peer.address}:/v") as path:
        peer.gd2_done("volume", "set", "v", "performance.write-behind", "off")
        connections(6)
        until(lambda: (path / "whole").write_text("on all bricks"), "the new graph is used")
        connections(3)
        peer.kill()  # the next daemon can't know that the old graph has ended
        peer.restart()
        to_daemon = ["ss", "-Htn", "state", "established", "dport", "24007"]
        until(lambda: client.run(to_daemon).stdout, "the mount is back")
        with cut_off(ports[0]):
            (path / "new").write_text("missed by a brick")
            until(lambda: "HEAL_PENDING" in names(), "the pending heal is reported")
        assert "EC_MIN_BRICKS_NOT_UP" not in names()
        with cut_off(*ports[:2]):
            until(lambda: "EC_MIN_BRICKS_NOT_UP" in names(), "the outage is reported")


def test_routine_work_is_not_reported_as_an_outage(make_pool: MakePool) -> None:
    pool = make_pool(3)
    server, other, serviced = pool.peers
    serviced.altered(LONG_AFTER_THE_START, after_imports=True)
    pool.start().form()
    pool.made("v", replica=3)
    pool.online("v")
    mount = pool.mount("v").path

    # The mount finds a new volfile when it reconnects, and then drops its old graph.
    server.kill()
    until(lambda: not other.gd2("volume", "set", "v", "performance.io-cache", "on").code, "a set")
    server.restart()
    until(lambda: (mount / ".meta/graphs/active/v-io-cache").exists(), "the mount has switched")
    pool.online("v")

    # Maintenance stops the peer's self-heal daemon.
    other.gd2_done("peer", "maintenance", serviced.address, "enter")
    until(lambda: not serviced.brick_pids(), "the brick has stopped")
    (mount / "file").write_text("the mount works")
    time.sleep(START_S + 2)  # A report is held back for that long, and nothing shows its end.
    assert [e["text"] for e in other.get("/v1/events") if e["name"].startswith("AFR_")] == []


def test_a_full_disk_an_expiring_certificate_and_their_repair_are_noticed_without_polling(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1, "namespaces")
    peer = pool[0]
    peer.altered(NO_POLLING, after_imports=True)
    files = {
        f"ssl.{name}": peer.directory / name for name in ("private-key", "own-cert", "ca-list")
    }

    def certify(valid_s: float) -> float:
        order = Order("a company", "services", ("s",), "n", valid_s=int(valid_s), now=time.time())
        for path, text in zip(files.values(), fill(order), strict=True):
            path.with_suffix(".new").write_text(text)
            path.with_suffix(".new").replace(path)
        return time.time()

    def reported(name: str, caused_at: float) -> None:
        found = until(lambda: [e for e in peer.get("/v1/events") if e["name"] == name], name)
        delay_s = datetime.fromisoformat(found[0]["timestamp"]).timestamp() - caused_at
        print(f"{name} is noted after {delay_s:.2f} s")

    certify(2 * SOON_S)
    with tmpfs(peer.machine, peer.brick_directory("v").parent, "size=20m") as disk:
        pool.start().made("v", started=False)
        options = {"server.ssl": "on", "client.ssl": "on"} | {k: str(v) for k, v in files.items()}
        peer.must("POST", "/v1/volumes/v/options", {"options": options})
        peer.must("POST", "/v1/volumes/v/start")
        certify(SOON_S + 3)
        reported("CERTIFICATE_ENDS", max(time.time(), certificate_ends(options) - SOON_S))
        assert "CERTIFICATE_ENDS" in codes(peer)
        reported("CERTIFICATE_RENEWED", certify(2 * SOON_S))

        filler = peer.machine.seen(disk) / "filler"
        filler.write_bytes(bytes(19 << 20))
        reported("BRICK_NEARLY_FULL", time.time())
        assert "BRICK_FULL" in codes(peer)
        filler.unlink()
        reported("BRICK_HAS_SPACE", time.time())
        assert not codes(peer).keys() & {"BRICK_FULL", "CERTIFICATE_ENDS"}


def test_a_daemon_restart_neither_resolves_nor_repeats_open_findings(make_pool: MakePool) -> None:
    pool = make_pool(1, "namespaces")
    peer = pool[0]

    def since() -> set[tuple[str, str, str]]:
        found = peer.get("/v1/health")["findings"]
        return {(f["code"], f["about"]["name"], f["since"]) for f in found if f["since-exact"]}

    with tmpfs(peer.machine, peer.brick_directory("v").parent, "size=40m") as disk:
        (peer.machine.seen(disk) / "filler").write_bytes(bytes(37 << 20))
        pool.start().made("v", peers=(0, 0))
        assert peer.get("/v1/volumes/v/status")["size"]["capacity"] == 40 << 20, "one disk"
        peer.must("POST", "/v1/volumes/v/stop")
        peer.must("DELETE", "/v1/volumes/v")
        for name in ("v", "v-1"):
            shutil.rmtree(peer.machine.seen(peer.brick_directory(name)))
        pool.made("v", peers=(0, 0), replica=2)  # Only a replica can have pending heals.
        peer.gd2_done("volume", "heal", "v", "disable")
        pids, gone = pool.online("v"), peer.machine.seen(peer.brick_directory("v-1"))
        until(lambda: len(since()) == 2, "both bricks are full")
        gone.rename(gone.with_name("gone"))
        peer.kill_process(pids[peer.brick("v-1")])
        waiting = peer.machine.seen(peer.brick_directory("v") / INDEX) / "a-file"
        waiting.touch()
        until(lambda: {"BRICK_OFFLINE", "HEAL_PENDING"} <= codes(peer).keys(), "both are found")
        before, last = since(), peer.get("/v1/events")[-1]["id"]

        def reported() -> set[str]:
            return {e["name"] for e in peer.get("/v1/events") if e["id"] > last}

        peer.kill()
        peer.restart()
        until(lambda: "LEADER_CHANGED" in reported(), "the daemon records events again")
        assert since() == before
        waiting.unlink()
        until(lambda: "HEAL_DONE" in reported(), "the end of the earlier finding is reported")
        assert not reported() & {"BRICK_CONNECTED", "BRICK_NEARLY_FULL", "HEAL_PENDING"}
