"""Joining with a single-use token that expires, and the credentials that a detached peer keeps."""

import asyncio
import re
import shlex
import shutil
import signal
from pathlib import Path
from typing import Any

import pytest
from kit.backups import back_up
from kit.machine import run_well
from kit.network import defaults, knows
from kit.peer import BIN, Peer
from kit.pool import MakePool, Pool

from bench.rig.daemon import PEER_PORT
from bench.rig.waiting import until
from gd2raft.certificates.peer_tls import open_tls
from gd2raft.core.pool.feature_levels import FEATURE_LEVEL
from gd2raft.peers import identity
from gd2raft.rpc import methods
from gd2raft.rpc.errors import HelloRefused, RemoteError
from gd2raft.rpc.hello import HelloInfo, HelloPolicy
from gd2raft.rpc.pool import ConnectionPool

pytestmark = pytest.mark.real


def invited(by: Peer, *host: str) -> list[str]:
    """Return the arguments of the `gd2` command that joins the pool."""
    return by.gd2_done("peer", "invite", *host).out.split()[1:]


def test_a_token_admits_exactly_one_machine(make_pool: MakePool) -> None:
    pool = make_pool(3).start()
    first, second, third = pool.peers

    line = invited(first)
    joined = second.gd2_done(*line)
    assert (
        f"in the pool as {second.address}" in joined.out and "may be out of date" not in joined.err
    )
    assert "peer invite, by gd2" in first.gd2_done("events").out
    pool.whole([first, second])
    assert {p["id"] for p in second.peers()} == {first.id, second.id}

    refused = third.gd2(*line)
    assert refused.code and f"already been used: {second.address} joined with it" in refused.err
    refused = second.gd2(*invited(first))
    assert refused.code and "already in the pool that issued the token" in refused.err
    refused = second.gd2(*invited(third))
    assert refused.code and "it is in another pool" in refused.err
    refused = third.gd2("peer", "join", line[-1][:-9])
    assert refused.code and "invalid or incomplete" in refused.err

    third.gd2_done(*invited(second, third.address))
    pool.whole()

    pool.made("v", peers=[2], started=False)
    lost = third.id
    third.kill()
    shutil.rmtree(third.state)
    third.start().ready()
    until(
        lambda: not pool.leader([first, second]).get(f"/v1/peers/{lost}")["online"],
        "the peer is seen as offline",
    )
    brick = third.brick_directory("v")
    unmounted = brick.rename(brick.with_name("unmounted"))
    refused = third.gd2(*invited(first, "replace", lost))
    assert refused.code and "add force to a new `gd2 peer invite`" in refused.err
    unmounted.rename(brick)
    until(lambda: [peer["id"] for peer in third.peers()] == [third.id], "it has left the pool")
    third.gd2_done(*invited(first, "replace", lost))
    assert first.volumes()["v"]["subvols"][0]["bricks"][0]["peer-id"] == third.id != lost


def type_line(line: str, pool: Pool) -> None:
    """Run `gd2 ... | ssh HOST gd2 peer join -` on the first peer, with a pipe in place of ssh."""
    invite, _, join = line.partition(" | ssh ")
    host, _, command = join.partition(" ")
    (target,) = (peer for peer in pool.peers if peer.address == host)
    assert command == "gd2 peer join -"
    token = pool[0].gd2_done(*shlex.split(invite)[1:]).out
    gd2 = BIN / "gd2", "--secret-file", target.state / "auth"
    run_well(target.machine, ["sh", "-c", 'printf %s "$0" | "$@" peer join -', token, *gd2])


def printed_lines(text: str) -> list[str]:
    return re.findall(r"gd2 peer invite [^|`\n]+\| ssh \S+ gd2 peer join -", text)


def test_fresh_machines_refuse_a_probe_and_join_by_the_lines_that_it_prints(
    make_pool: MakePool,
) -> None:
    """They have the package's defaults and no DNS, and the second is a clone of the first."""
    pool = defaults(make_pool(3, "namespaces"), joinsecretfile="")
    first, second, third = pool.peers
    for peer in pool.peers:
        knows(peer.machine)
    first.start().ready().kill(signal.SIGTERM)
    shutil.copytree(first.state, second.state)
    pool.start()

    (file := first.directory / "pool.yaml").write_text(f"peers: [{third}]\n")
    assert printed_lines(first.gd2("apply", "-f", file).err)
    assert printed_lines(first.gluster("peer", "probe", third).prose)
    refused = first.gd2("peer", "probe", second, third)
    assert refused.code and [len(peer.peers()) for peer in pool.peers] == [1, 1, 1]
    for line in printed_lines(refused.err):
        type_line(line, pool)
    pool.whole()

    lost = third.id
    third.kill()
    shutil.rmtree(third.state)
    third.start().ready()
    (line,) = until(lambda: printed_lines(first.gd2("health").prose), "health offers a replacement")
    assert printed_lines(first.gd2("peer", "replace", lost, third).err) == [line]
    type_line(line, pool)
    pool.whole()


def heard(
    files: Path,
    by: Peer,
    name: str = "",
    key: bytes = b"",
    call: tuple[Any, Any] = (methods.PEER_STATE, methods.Empty()),
) -> str:
    """Call a peer's RPC with the credentials in a state directory. Return "yes" or a code."""
    was = identity.load(files)
    assert was is not None
    hello = HelloInfo(name or was.peer_id, was.pool_id, feature_level=FEATURE_LEVEL)

    async def ask() -> str:
        tls = await open_tls(files, was.peer_id, was.pool_id, was.pool_key)
        policy = HelloPolicy(lambda: hello, lambda _: key or was.key())
        connections = ConnectionPool(policy, {}, tls=lambda: tls.dialer)
        try:
            await connections.call(f"{by}:{PEER_PORT}", *call, 20)
        except (HelloRefused, RemoteError) as error:
            return error.code
        finally:
            await connections.close()
        return "yes"

    return asyncio.run(ask())


def test_a_detached_machines_credentials_become_invalid_without_failing_any_request(
    make_pool: MakePool, tmp_path: Path
) -> None:
    pool = make_pool(3, "loopback").start().form()
    first, second, gone = pool.peers
    ca = Path("tls/services/ca.pem")
    until(lambda: (gone.state / ca).read_text() == (first.state / ca).read_text(), "one authority")
    files = back_up(gone)
    kept = (files / "auth").read_text().strip()
    token = invited(first)
    (tmp_path / "ann").write_text(
        first.must("POST", "/v1/users", {"name": "ann", "role": "viewer"})["secret"]
    )
    assert heard(files, first, "a-guest") == "yes"
    for call in (
        (methods.HISTORY_STATE, methods.SnapshotRequest(0)),
        (methods.HISTORY_KEEP, methods.HistoryChoice(first.id, first.address)),
    ):
        assert heard(files, first, "a-guest", call=call) == "no-member"

    def response_to_ann(authority: Path) -> str:
        who = "--user", "ann", "--secret-file", tmp_path / "ann", "--cacert", authority
        return second.gd2_done(*who, "--endpoints", second, "peer", "list").err

    ran = first.gd2_done("peer", "detach", gone.address)
    assert "the pool's secret changes" in ran.err

    def asked(secret: str) -> list[int]:
        words = [BIN / "gd2", "--secret", secret, "--endpoints"]
        return [
            peer.machine.run([*words, f"http://{peer.address}:24007", "peer", "list"]).returncode
            for peer in (first, second)
        ]

    def changed() -> bool:
        """Throughout the context, each peer's `auth` file is accepted by all peers."""
        now = [(peer.state / "auth").read_text().strip() for peer in (first, second)]
        assert [asked(secret) for secret in now] == [[0, 0], [0, 0]]
        response_to_ann(files / ca)
        return kept not in now and now[0] == now[1]

    until(changed, "both peers have a new secret")
    until(lambda: 0 not in asked(kept), "the old secret is refused", every=1)
    assert (gone.state / "auth").read_text().strip() != (first.state / "auth").read_text().strip()

    assert heard(files, first) == heard(files, first, "a-guest") == "no-member"
    assert heard(files, first, second.id) == "other-key"
    assert heard(files, first, "a-guest", bytes.fromhex(kept)) == "wrong-key"
    assert (
        heard(files, first, "a-guest", bytes.fromhex((first.state / "auth").read_text())) == "yes"
    )
    assert "the join token was revoked" in gone.gd2(*token).err

    once = (second.state / ca).read_text()
    first.gd2_done("cluster", "rekey")
    until(
        lambda: once != (second.state / ca).read_text() == (first.state / ca).read_text(),
        "a third authority",
    )
    assert "replace your copy" in response_to_ann(files / ca)
    assert response_to_ann(first.state / ca) == ""

    gone.kill()
    held = (first.state / "auth").read_text()
    first.gd2_done(*["peer", "probe", gone.start().ready().address])
    pool.whole()
    assert (gone.state / "auth").read_text() == held, "a joining peer has the current secret"
    ran = first.gd2_done("peer", "detach", gone.address, "--keep-secret")
    assert "the pool's secret is unchanged" in ran.err


def test_a_peer_that_is_killed_right_after_its_join_comes_back(make_pool: MakePool) -> None:
    """A learner delays writing its log, so it may restart without any of the pool's state."""
    pool = make_pool(2).start().form()
    pool[1].kill()
    (hint,) = pool[1].state.rglob("committed")
    hint.write_bytes(b"")
    pool[1].start()
    pool.whole()
