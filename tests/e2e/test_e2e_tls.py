"""Peers on an untrusted network."""

import errno
import http.client
import json
import re
import ssl
import struct
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from kit.https import asked
from kit.peer import BIN, Peer
from kit.pool import MakePool, Pool
from kit.volfile import HANDSHAKE, volfile_ask
from kit.wire import recorded, streams

from bench.rig.daemon import PEER_PORT
from bench.rig.rest import CLIENT_PORT
from bench.rig.waiting import until
from gd2cli.transport.token import bearer
from gd2raft.sunrpc.dict_codec import encode_dict
from gd2raft.sunrpc.oncrpc import encode_call
from gd2raft.sunrpc.records import frame
from gd2raft.sunrpc.xdr import Writer

pytestmark = pytest.mark.real

HOOK_TOKEN = "what-the-receiver-wants"


def secrets_of(peer: Peer) -> Iterator[tuple[str, bytes]]:
    """Return the secrets that must never appear on the wire, encoded as they would be there."""
    state = peer.machine.seen(peer.state)
    key = json.loads((state / "peer.json").read_text())["pool_key"]
    yield "the pool's key in digits", key.encode()
    yield "the pool's key", bytes.fromhex(key)
    yield "the pool's secret", (state / "auth").read_bytes().strip()
    for file in (state / "tls").glob("*.key"):
        yield "a private key", file.read_bytes().splitlines()[1]


def test_no_secret_is_sent_in_clear_text_when_a_peer_joins_and_runs_commands(
    make_pool: MakePool, tmp_path: Path
) -> None:
    pool = make_pool(2, "namespaces")
    first, second = pool.peers
    with recorded(second.machine, tmp_path) as record:
        pool.start()
        probed = first.gd2_done("peer", "probe", second)
        pool.whole()
        key = first.get(f"/v1/peers/{second.id}")["fingerprint"]
        assert key and key[:16] in probed.out + probed.err
        pool.made("v", replica=2)
        afar = "--endpoints", first, "--cacert", first.state / "tls/services/ca.pem", "--json"
        ann = second.gd2_done(*afar, "user", "add", "ann", "role", "admin").json["secret"]
        token = second.gd2_done(*afar, "peer", "invite").json["token"]
        plain = "--endpoints", f"http://{first}"
        second.gd2_done(*plain, "webhook", "add", "http://127.0.0.1:9/", "token", HOOK_TOKEN)
        second.gd2_done(*plain, "client", "certificate", "app", "folder", second.directory / "app")
        whole, bare = second.directory / "whole", second.directory / "bare"
        assert not second.gd2_done(*plain, "cluster", "export", whole).err
        (second.directory / "ann").write_text(ann)  # her secret can't prove the pool's authority
        as_ann = *plain, "--user", "ann", "--secret-file", second.directory / "ann"
        assert "not sent over plain HTTP" in second.gd2(*as_ann, "peer", "invite").err
        assert "plain HTTP" in second.gd2_done(*as_ann, "cluster", "export", bare).err
    assert "plain HTTP" in second.gd2_done("cluster", "verify", bare).out
    stored = re.findall(rb'"(password|root|secret|token)":"([^"]+)"', whole.read_bytes())
    assert len(dict(stored)) == 4
    found = streams(record)
    between = {flow: data for flow, data in found.items() if PEER_PORT in (flow[1], flow[3])}
    assert sum(map(len, between.values())) > 10_000, "the daemons' streams were recorded"
    secrets = [*secrets_of(first), *secrets_of(second)]
    secrets += [("a user's secret", ann.encode()), ("a token", token.encode())]
    secrets += [(f"the state's {name.decode()}", value) for name, value in stored]
    password = re.findall(rb"option password (\S+)", asked(first, first, [volfile_ask("v")])[0])[0]
    shown = {
        str(flow): data
        for flow, data in found.items()
        if flow[0] != flow[2] and {PEER_PORT, CLIENT_PORT} & {flow[1], flow[3]}
    }
    for peer in pool:
        shown[f"the log of {peer}"] = peer.log.read_bytes()
        shown[f"the processes of {peer}"] = str(peer.machine.gluster_processes()).encode()
        assert peer.state.stat().st_mode & 0o777 == 0o700
        for name in ("auth", "peer.json", f"tls/{peer.id}.key", "tls/services/own.pem"):
            assert (peer.state / name).stat().st_mode & 0o777 == 0o600, name
        for file in (*peer.run_directory.rglob("*"), *(peer.directory / "log").rglob("*")):
            if file.is_file() and file.stat().st_mode & 0o004:
                shown[f"{file}, which others may read"] = file.read_bytes()
    for route in ("events", "transactions", "volumes", "users", "cluster/status"):
        shown[route] = str(first.get(f"/v1/{route}")).encode()
    for what, secret in [*secrets, ("the volume's password", password)]:
        for where, data in shown.items():
            assert secret not in data, f"{what} is readable in {where}"
    for data in between.values():
        assert data[:2] == b"\x16\x03", "a stream that does not begin with TLS"
    others_get_no_password_and_end_nothing(pool)


PORTMAP = 34123456
NOBODY = 65534


def others_get_no_password_and_end_nothing(pool: Pool) -> None:
    """Check that other machines and non-root users get no password and can stop nothing."""
    first, second = pool[0], pool[1]
    brick = f"v.{first.address}.{str(first.brick_directory('v'))[1:].replace('/', '-')}"
    inner = [volfile_ask(key) for key in ("shd/v", "rebalance/v", brick)]
    for by, uid in ((first, NOBODY), (second, 0)):
        (unlisted,) = asked(by, first, [volfile_ask("v")], uid)
        assert struct.unpack_from(">ii", unlisted) == (-1, errno.ENOENT)
    pool.admit(first.address, second.address)
    for by, uid in ((first, NOBODY), (second, 0)):
        client, *answers = asked(by, first, [volfile_ask("v"), *inner], uid)
        assert b"protocol/client" in client and b"password" not in client
        assert {struct.unpack_from(">ii", answer) for answer in answers} == {(-1, errno.ENOENT)}
    (there,) = asked(first, first, [volfile_ask(brick)])
    assert b"password" in there, "the brick's own machine gets its volfile"
    first.must("POST", "/v1/volumes/v/options", {"options": {"features.shard": "on"}})
    (too_old,) = asked(second, first, [volfile_ask("v", op_version=30600)])
    assert struct.unpack_from(">ii", too_old) == (-1, errno.ENOTSUP)

    pids = pool.online("v")
    sign_out = PORTMAP, 1, 5, bytes(Writer().string(str(first.brick_directory("v"))).i32(0))
    event = HANDSHAKE, 2, 5, bytes(Writer().i32(1).opaque(encode_dict({"volname": "v"})))
    for by, uid in ((first, NOBODY), (second, 0)):
        for answer in asked(by, first, [sign_out, event], uid):
            assert struct.unpack_from(">ii", answer) == (-1, errno.EPERM)
    assert pool.online("v") == pids


CLOCK = """
import pathlib, time
from gd2raft.certificates import service_tls
service_tls.LOOK_EVERY_S = 0.2
def clock():
    return time.time() + 86400 * int(pathlib.Path({days!r}).read_text() or 0)
service_tls.ServiceTls.__init__.__defaults__ = (clock,)
"""
"""Makes a daemon issue certificates with a clock that is ahead by the days given in a file."""


def test_port_24007_answers_https_and_glusterfs_within_tls(make_pool: MakePool) -> None:
    pool = make_pool(1, "loopback")
    peer = pool[0]
    days = peer.directory / "days"
    days.write_text("0")
    peer.altered(CLOCK.format(days=str(days)), after_imports=True)
    pool.start()
    pool.made("v")
    authority = peer.state / "tls" / "services" / "ca.pem"
    until(authority.exists, "the pool's authority for clients is there")

    def ran(*more: str, what: str = "peer list") -> subprocess.CompletedProcess[str]:
        words = ["--endpoints", f"https://{peer.address}:{CLIENT_PORT}", *more]
        words += ["--secret-file", str(peer.state / "auth"), *what.split()]
        return peer.machine.run([BIN / "gd2", *words])

    done = until(
        lambda: done if (done := ran("--cacert", str(authority))).returncode == 0 else None,
        "gd2 is answered by HTTPS",
    )
    assert peer.address in done.stdout
    pids = pool.online("v")

    def both_say(client: str, daemon: str, *more: str) -> None:
        until(lambda: client in ran(*more).stderr, f"gd2 says {client!r}", every=0.5)
        until(lambda: daemon in peer.log.read_text(), f"the daemon says {daemon!r}")

    trusting = "--cacert", str(authority)
    both_say("give --cacert a copy", "does not trust the pool's certificate authority")
    # another name that needs no name server: the address as one number
    number = int.from_bytes(bytes(map(int, peer.address.split("."))), "big")
    both_say(
        "is not for", "another name", *trusting, "--endpoints", f"https://{number}:{CLIENT_PORT}"
    )
    assert "its clock is behind" not in peer.log.read_text()
    days.write_text("61")
    both_say("not valid yet, so a clock is wrong", "its clock is behind", *trusting)
    assert "translated address (NAT)" in peer.log.read_text(), "a hello tells no address"
    days.write_text("-100")
    both_say("has expired", "compare the clocks", *trusting)
    days.write_text("0")
    until(
        lambda: ran(*trusting).returncode == 0, "the certificate is renewed once the clock is right"
    )
    assert pool.online("v") == pids

    tls = ssl.create_default_context(cafile=authority)
    with tls.wrap_socket(peer.machine.connect(CLIENT_PORT), server_hostname=peer.address) as stream:
        assert stream.version() == "TLSv1.3"
        program, version, procedure, args = volfile_ask("v")
        stream.sendall(frame(encode_call(7, program, version, procedure, args, credential=True)))
        answer = b""
        while b"end-volume" not in answer:
            answer += (piece := stream.recv(65536))
            assert piece, f"closed after {answer!r}"

    path, secret = "/v1/cluster/invitations", (peer.state / "auth").read_bytes().strip()
    seen = bearer("gd2", secret, "POST", path, int(time.time()), plain=True)
    again = http.client.HTTPSConnection(peer.address, CLIENT_PORT, context=tls)
    again.request("POST", path, "{}", {"Authorization": f"Bearer {seen}"})
    assert again.getresponse().status == 403, "a token of plain HTTP fetched a secret"
    again.close()

    peer.gd2_done("volume", "set", "all", "rest.plain-http", "local")
    peer.gd2_done("cluster", "set", "rest.plain-http", "off")
    refused = peer.gd2("peer", "list")
    assert refused.code and "use https://" in refused.err
    assert ran(*trusting, what="volume set all rest.plain-http on").returncode == 0
    peer.gd2_done("peer", "list")


def test_health_names_a_wrong_clock_and_a_lost_key_until_they_are_fixed(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3).start().form()
    first = pool.leader()
    odd = next(peer for peer in pool.peers if peer is not first)

    def reported(code: str) -> list[str]:
        return [f["what"] for f in first.get("/v1/health")["findings"] if f["code"] == code]

    assert not reported("CLOCK_SKEW")
    key_file = odd.state / "tls" / f"{odd.id}.key"
    odd.kill()
    key = key_file.read_bytes()
    key_file.unlink()
    odd.start().ready()
    (what,) = until(lambda: reported("PEER_STRANGER"), "the different key is reported")
    assert f"Restore tls/{key_file.name}" in what

    odd.kill()
    key_file.write_bytes(key)
    odd.altered("import time; time.time = lambda now=time.time: now() + 100 * 86400")
    odd.start().ready()
    skew = f"the clock of peer {odd} is 100 days ahead of that of peer {first}"
    until(
        lambda: reported("CLOCK_SKEW") == [skew] and not reported("PEER_STRANGER"),
        "the wrong clock is reported",
    )

    odd.altered("")
    odd.restart()
    pool.whole()
    assert not reported("CLOCK_SKEW")
