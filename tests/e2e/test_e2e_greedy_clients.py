"""A machine without credentials cannot use up a peer's connections or its history of events.

The daemon and the client are in the test's own namespaces, and every loop is bounded.
"""

import contextlib
import resource
import socket

import pytest
from kit.network import defaults, health_says, mounted
from kit.pool import MakePool

from bench.rig.machine_kinds import Namespaced
from bench.rig.rest import CLIENT_PORT
from bench.rig.waiting import until
from gd2raft.core import events
from gd2raft.core.monitoring.events.gluster_events import PORT
from gd2raft.sunrpc.backend import Limits
from gd2raft.sunrpc.oncrpc import encode_call
from gd2raft.sunrpc.records import frame

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

HANDSHAKE = 14398633
PING = frame(encode_call(1, HANDSHAKE, 2, 3, b""))
CONNECTIONS = 4200


def is_served(sock: socket.socket) -> bool:
    with contextlib.suppress(ConnectionError):
        sock.sendall(PING)
        return bool(sock.recv(100))
    return False


def test_one_machine_cannot_take_all_connections_or_erase_the_events(make_pool: MakePool) -> None:
    pool = defaults(make_pool(1, "namespaces", spare=2))
    pool.start().admit().form()
    peer, (greedy, other) = pool[0], pool.spare
    assert isinstance(greedy, Namespaced)
    pool.made("v")
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, 2 * CONNECTIONS), hard))

    with contextlib.ExitStack() as stack:
        served = 0
        with greedy.network():
            reports = stack.enter_context(socket.socket(type=socket.SOCK_DGRAM))
            for _ in range(CONNECTIONS):
                sock = stack.enter_context(
                    socket.create_connection((peer.address, CLIENT_PORT), 30)
                )
                served += is_served(sock)
        assert served == Limits().connections_max

        assert peer.gluster("volume", "list").out.split() == ["v"]
        for machine in (peer.machine, other):
            with mounted(machine, f"{peer.address}:/v") as mount:
                (mount / "file").write_text("text")
        health_says(peer, "CONNECTIONS_REFUSED", f"{greedy.address} holds the most")

        own = {each["id"] for each in peer.get("/v1/events")}
        padding = ";".join(f"field{number}={'x' * 900}" for number in range(8))
        for number in range(events.KEPT + 1000):
            report = f"1 110 subvol=v{number}-replicate-0;file={number};{padding}"
            reports.sendto(report.encode(), (peer.address, PORT))
            if number % 10 == 0:
                peer.get("/version")  # This gives the daemon the time to read them.

        def counts() -> list[int]:
            found = peer.get("/v1/events")
            return [each["count"] for each in found if each["name"] == "AFR_SPLIT_BRAIN"]

        until(lambda: max(counts(), default=0) > 100, "the reports are combined")
    assert len(counts()) < 50
    assert own <= {each["id"] for each in peer.get("/v1/events")}
