"""A new pool closes its API to other machines, and an upgraded pool keeps it as it was."""

from pathlib import Path

import pytest
from kit.old_releases import install_current, unpacked
from kit.peer import BIN, Peer
from kit.pool import MakePool
from releases import RELEASES, newest

from bench.rig.rest import CLIENT_PORT
from bench.rig.waiting import until

pytestmark = pytest.mark.real


def curl(client: Peer, url: str, *options: str) -> str:
    """Return the status and the target of a redirect, as the client's machine gets them."""
    shown = "-o", "/dev/null", "-w", "%{http_code} %{redirect_url}"
    return client.machine.run(
        ["curl", "-sk", "--noproxy", "*", *shown, *options, url]
    ).stdout.strip()


def plain_request(client: Peer, server: Peer, path: str) -> str:
    """Send a signed request over plain HTTP, as a script on the client's machine does."""
    signed = server.headers("GET", path)["Authorization"]
    return curl(client, f"http://{server}:{CLIENT_PORT}{path}", "-H", f"Authorization: {signed}")


def test_a_new_pool_is_closed_and_a_remote_gd2_needs_only_its_secret(make_pool: MakePool) -> None:
    server, client = make_pool(2, "namespaces").peers
    server.start().ready()
    place = f"{server}:{CLIENT_PORT}"

    def remote(secret: Path, *words: str) -> tuple[int, str]:
        options = "--endpoints", server.address, "--secret-file", secret
        done = client.machine.run([BIN / "gd2", *options, *words])
        return done.returncode, done.stdout + done.stderr

    assert plain_request(client, server, "/v1/peers") == "403"
    assert curl(client, f"http://{place}/") == f"302 https://{place}/ui"
    assert curl(client, f"https://{place}/ui") == "200"
    assert curl(client, f"https://{place}/metrics") == "401"

    auth, ann, wrong = server.state / "auth", client.directory / "ann", client.directory / "wrong"
    assert remote(auth, "cluster", "set", "cluster.brick-multiplex", "off")[0] == 0
    code, secret = remote(auth, "user", "add", "ann", "role", "admin")
    assert code == 0, secret
    ann.write_text(next(word for word in secret.split() if word.startswith("gd2key-")))
    assert remote(ann, "--user", "ann", "peer", "list")[0] == 0
    assert "not sent over plain HTTP" in remote(ann, "--user", "ann", "peer", "invite")[1]
    wrong.write_text("0" * 64)
    code, refusal = remote(wrong, "peer", "list")
    assert code and "secret" in refusal and "plain HTTP" not in refusal

    server.gd2_done("cluster", "set", "rest.plain-http", "on")
    assert plain_request(client, server, "/v1/peers") == "200"
    server.must("DELETE", "/v1/cluster/options", {"all": True})
    assert plain_request(client, server, "/v1/peers") == "403", "a reset keeps the pool closed"
    assert "local" in server.gd2_done("volume", "get", "all", "rest.plain-http").out


def test_plain_http_scripts_and_scrapes_keep_working_through_an_upgrade(
    make_pool: MakePool, tmp_path_factory: pytest.TempPathFactory
) -> None:
    pool = make_pool(2, "namespaces")
    first, second = pool.peers
    for peer in pool.peers:
        peer.program = [*unpacked(tmp_path_factory, newest(RELEASES)), *peer.program]
        peer.start().ready()
    pool.form()

    def assert_open() -> None:
        for client, server in ((first, second), (second, first)):
            assert plain_request(client, server, "/v1/peers") == "200"
            assert curl(client, f"http://{server}:{CLIENT_PORT}/metrics") == "200"

    assert_open()
    for peer in pool.peers:
        install_current(peer).start().ready()
        pool.whole()
        assert_open()
    first.gd2_done("cluster", "upgrade", "finish")
    until(lambda: not second.status["upgrade"]["waiting-for"], "the upgrade is finished")
    assert_open()
