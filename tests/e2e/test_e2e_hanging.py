"""gd2 skips a hung daemon within seconds if another one responds, or reports that it hangs."""

import contextlib
import signal
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait

import pytest
from kit.peer import BIN, Peer, Ran
from kit.pool import MakePool

from bench.rig.rest import CLIENT_PORT

pytestmark = pytest.mark.real


@contextlib.contextmanager
def stopped(peer: Peer) -> Iterator[None]:
    assert peer.process is not None
    peer.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        peer.process.send_signal(signal.SIGCONT)


def asked(peers: list[Peer], *words: object) -> Ran:
    """Run gd2 with a timeout of an hour, so that only its liveness check can end a wait."""
    endpoints = ",".join(f"http://{peer.address}:{CLIENT_PORT}" for peer in peers)
    options = ["--endpoints", endpoints, "--secret-file", str(peers[-1].state / "auth"), "-y"]
    options += ["--timeout", "3600"]
    done = peers[-1].machine.run([str(BIN / "gd2"), *options, *map(str, words)], 180.0)
    return Ran(done.returncode, done.stdout, done.stderr)


@pytest.mark.timeout(300)
def test_a_stopped_daemon_is_skipped_or_reported_as_hanging(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3).start().form()
    leader = pool.leader()
    hangs, answers = [peer for peer in pool.peers if peer is not leader]
    with stopped(hangs):
        create = ("volume", "create", "v1", answers.brick("v1"), "force")
        for words in (create, ("volume", "list"), ("cluster", "status"), ("volume", "start", "v1")):
            ran = asked([hangs, answers], *words)
            assert ran.code == 0, ran.err
        for words in (("volume", "list"), ("volume", "stop", "v1")):
            ran = asked([hangs], *words)
            assert ran.code == 1, "nothing was sent that could happen later"
            assert "accepts connections but does not answer" in ran.err
            assert "the daemon hangs" in ran.err
    assert answers.volumes()["v1"]["state"] == "Started", "the stop was not done late"
    pool.remove("v1", by=pool.peers.index(answers))


def test_the_only_endpoint_is_waited_for_while_its_daemon_gets_no_processor(
    make_pool: MakePool,
) -> None:
    peer = make_pool(1).start().form()[0]
    with ThreadPoolExecutor() as threads, stopped(peer):
        command = threads.submit(asked, [peer], "volume", "create", "v1", peer.brick("v1"), "force")
        wait([command], timeout=8)
    assert command.result().code == 0, command.result().err
    assert "v1" in peer.volumes()
