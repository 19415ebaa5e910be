"""The kernel's probes count only round trips, on real TCP connections over the loopback device."""

import socket
import time
from collections.abc import Iterator

import pytest
from packet_filters import drop_incoming

from gd2raft.rpc.tcp_probes import PROBE_EVERY_S, TcpProbes

pytestmark = pytest.mark.fast

DEADLINE_S = 30.0

Ends = tuple[socket.socket, socket.socket]


@pytest.fixture
def ends() -> Iterator[Ends]:
    with (
        socket.create_server(("127.0.0.1", 0)) as listener,
        socket.create_connection(listener.getsockname()) as ours,
        listener.accept()[0] as theirs,
    ):
        theirs.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        yield ours, theirs


def test_a_machine_that_sends_but_does_not_receive_does_not_answer(ends: Ends) -> None:
    ours, theirs = ends
    probes = TcpProbes(ours)
    drop_incoming(theirs)
    probes.unanswered_s()
    broken_at = time.monotonic()

    for _ in range(3):
        time.sleep(0.05)
        theirs.send(b"ping")
        assert ours.recv(4) == b"ping"
        ours.send(b"pong")
        broken_s = time.monotonic() - broken_at
        assert probes.unanswered_s() >= broken_s


def test_a_machine_whose_program_does_nothing_answers_the_probes(ends: Ends) -> None:
    probes = TcpProbes(ends[0])
    began = time.monotonic()
    while time.monotonic() - probes.unanswered_s() < began + PROBE_EVERY_S / 2:
        assert time.monotonic() < began + DEADLINE_S, "no probe was answered"
        time.sleep(0.05)
