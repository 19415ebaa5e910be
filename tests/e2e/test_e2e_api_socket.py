"""Root on a peer uses the API's socket without a token, and nobody else gains anything from it."""

import json
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from kit.peer import BIN, Peer
from kit.pool import MakePool

from bench.rig.waiting import until

pytestmark = pytest.mark.real

SOCKET = Path("/run/gd2raft/api.socket")
AS_NOBODY = ("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups")
SLOW_TO_LOAD = {
    *("ssl", "hashlib", "http.client", "urllib.parse", "pathlib", "logging", "dataclasses"),
    *("yaml", "msgspec", "asyncio", "importlib.metadata"),
}
READS = ("volume list", "volume info", "peer status", "health", "status", "events", "usage")


def gd2(peer: Peer, *words: str) -> subprocess.CompletedProcess[str]:
    return peer.machine.run([BIN / "gd2", "--context", "local", *words])


def whoami(peer: Peer, *options: str, prefix: tuple[str, ...] = ()) -> str:
    """Return the status of a request over the socket, which is 000 if there was no response."""
    curl = ["curl", "-s", "-o", "/dev/null", "-w", "%{http_code}", "--noproxy", "*"]
    words = [*prefix, *curl, *options, "--unix-socket", SOCKET, "http://localhost/v1/whoami"]
    return peer.machine.run(words).stdout


def test_only_root_is_served_without_a_token(make_pool: MakePool) -> None:
    pool = make_pool(1, "namespaces")
    peer = pool[0]
    # gd2 finds neither this daemon's secret nor its port, so only the socket can serve it.
    peer.configure(rundir=str(SOCKET.parent))
    pool.start()
    until(peer.machine.seen(SOCKET).exists, "the daemon has created its socket")
    root_is_the_user_gd2(peer)
    reads_load_nothing_slow(peer)
    named_credentials_are_not_replaced(peer)
    other_users_are_refused(peer)
    a_new_daemon_replaces_the_socket_of_a_killed_one(peer)


def root_is_the_user_gd2(peer: Peer) -> None:
    assert gd2(peer, "cluster", "set", "rest.plain-http", "off").returncode == 0
    assert gd2(peer, "user", "add", "ann", "role", "viewer").stdout.count("gd2key-") == 1
    assert {entry["user"] for entry in json.loads(gd2(peer, "--json", "audit").stdout)} == {"gd2"}
    assert gd2(peer, "cluster", "set", "rest.plain-http", "local").returncode == 0


def reads_load_nothing_slow(peer: Peer) -> None:
    source = (
        "import sys; from gd2cli.main import main\n"
        f"for line in {READS}: assert main(['--context', 'local', *line.split()]) == 0, line\n"
        "print('modules:', *sys.modules)"
    )
    done = peer.machine.run([sys.executable, "-c", source])
    assert done.returncode == 0, done.stderr
    assert SLOW_TO_LOAD.isdisjoint(done.stdout.rpartition("modules:")[2].split())


def named_credentials_are_not_replaced(peer: Peer) -> None:
    for option in ("--user=ann", "--secret=wrong"):
        assert "127.0.0.1:24007: connection refused" in gd2(peer, option, "volume", "list").stderr
    assert whoami(peer) == "200"
    assert whoami(peer, "-H", "Authorization: Bearer wrong") == "401"
    assert whoami(peer, "-H", "X-Forwarded-Proto: https") == "401"


def other_users_are_refused(peer: Peer) -> None:
    assert whoami(peer, prefix=AS_NOBODY) == "000"
    assert "only root may use" not in peer.log.read_text(), "the file's mode has refused it"
    peer.machine.seen(SOCKET).chmod(0o666)
    assert whoami(peer, prefix=AS_NOBODY) == "000"
    assert "only root may use" in peer.log.read_text()


def a_new_daemon_replaces_the_socket_of_a_killed_one(peer: Peer) -> None:
    peer.kill(signal.SIGKILL)
    assert "127.0.0.1:24007: connection refused" in gd2(peer, "volume", "list").stderr
    peer.start().ready()
    until(lambda: gd2(peer, "volume", "list").returncode == 0, "gd2 reaches the new daemon")
    peer.kill(signal.SIGTERM)
    assert not peer.machine.seen(SOCKET).exists()
