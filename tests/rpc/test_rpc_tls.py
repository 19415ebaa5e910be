"""The handshake inside mutual TLS.

Peers are identified by their keys, proofs cannot be relayed, and failed handshakes free their
slots.
"""

import gc
import ssl
from collections.abc import Callable
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from hypothesis import given
from hypothesis import strategies as st
from rpc_kit import ECHO, PROBE, RawPeer, Say, dialled, echo, policy, run, serving
from structlog.testing import capture_logs
from waiting import until

from gd2raft.certificates import authority as ca
from gd2raft.certificates.orders import Issued, Order, fill
from gd2raft.daemon import event_loop
from gd2raft.rpc import errors
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.dispatch import Endpoint
from gd2raft.rpc.errors import HelloRefused, RemoteError, RpcError
from gd2raft.rpc.hello import H_TLS, H_WRONG_KEY, HelloInfo, JoinDial, Refusal
from gd2raft.rpc.limits import RpcLimits
from gd2raft.rpc.link import Link, ListenerTls, key_digest
from gd2raft.rpc.opening import dial


def issued(name: str = "peer", pool: str = "pool") -> Issued:
    return fill(Order(pool_id=pool, purpose="peers", secrets=("secret of " + pool,), name=name))


def context(directory: Path, made: Issued, protocol: int) -> ssl.SSLContext:
    file = directory / "peer.pem"
    file.write_text(made.key + made.certificate)
    found = ssl.SSLContext(protocol)
    found.load_cert_chain(file)
    found.load_verify_locations(cadata=made.authority)
    found.check_hostname = False
    found.verify_mode = ssl.CERT_REQUIRED
    return found


def listening(directory: Path, made: Issued) -> Callable[[], ListenerTls]:
    found = context(directory, made, ssl.PROTOCOL_TLS_SERVER)
    found.verify_mode = ssl.CERT_OPTIONAL
    tls = ListenerTls(found, ssl.PEM_cert_to_DER_cert(made.certificate))
    return lambda: tls


def dialling(directory: Path, made: Issued) -> ssl.SSLContext:
    return context(directory, made, ssl.PROTOCOL_TLS_CLIENT)


def digest(made: Issued) -> str:
    return key_digest(ssl.PEM_cert_to_DER_cert(made.certificate))


def test_each_end_knows_the_others_key_and_calls_work(tmp_path: Path) -> None:
    async def main() -> None:
        ours, theirs, seen = issued("a"), issued("b"), []

        def fits(info: HelloInfo, link: Link) -> None:
            seen.append((info.peer_id, link.key))

        async with (
            serving(tls=listening(tmp_path, theirs), rules=policy("b", fits=fits)) as server,
            dialled(server, policy("a", fits=fits), tls=dialling(tmp_path, ours)) as connection,
        ):
            big = Say("x", bytes(2_000_000))
            assert (await connection.call(ECHO, big, timeout_s=30)).data == big.data
            assert seen == [("a", digest(ours)), ("b", digest(theirs))]
            assert connection.link.key == digest(theirs)

    run(main())


def test_a_certificate_of_another_pool_is_refused_and_both_ends_report_it(tmp_path: Path) -> None:
    async def main() -> None:
        ours, theirs = issued("a"), issued("b", "another")
        async with serving(tls=listening(tmp_path, theirs)) as server:
            with pytest.raises(
                HelloRefused, match="certificate does not belong to this pool"
            ) as caught:
                await dial(server.address, policy(), Endpoint({}), tls=dialling(tmp_path, ours))
            assert caught.value.code == H_TLS
            trusting = dialling(tmp_path, ours)
            trusting.verify_mode = ssl.CERT_NONE
            with pytest.raises(HelloRefused, match="may not accept this peer's certificate"):
                await dial(server.address, policy(), Endpoint({}), tls=trusting)

    run(main())


def test_a_listener_that_the_dialer_refuses_logs_the_reason(tmp_path: Path) -> None:
    async def main() -> None:
        rules = policy("a", fits=lambda *_: Refusal("other-key", "restore its key"))
        async with serving(tls=listening(tmp_path, issued("b"))) as server:
            tls = dialling(tmp_path, issued("a"))
            with capture_logs() as lines:
                with pytest.raises(HelloRefused, match="restore its key"):
                    await dial(server.address, rules, Endpoint({}), tls=tls)
                await until(lambda: lines and not server.connections)
            assert [(line["event"], line["code"], line["error"]) for line in lines] == [
                ("rpc connection refused by the other end", "other-key", "restore its key")
            ]

    run(main())


def test_a_dial_abandoned_during_tls_logs_one_line_with_its_address(tmp_path: Path) -> None:
    async def main() -> None:
        async with serving(tls=listening(tmp_path, issued())) as server:
            with capture_logs() as lines:
                raw = await RawPeer.open(server.address)
                host, port = raw.writer.get_extra_info("sockname")[:2]
                raw.writer.write(b"\x16\x03\x01")
                await until(lambda: server.handshakes == 1)
                await raw.close()
                await until(lambda: lines and server.handshakes == 0)
            assert [(line["remote"], line["code"]) for line in lines] == [
                (f"{host}:{port}", "closed")
            ]

    run(main())


def test_proofs_cannot_be_relayed_by_a_party_with_its_own_certificate(
    tmp_path: Path,
) -> None:
    """A join trusts no certificate, so the shared secret must rule out a man in the middle."""

    async def main() -> None:
        secret, real, false = b"to join with", issued("real"), issued("false", "another")
        rules = policy("b", accept_join=lambda _: None, join_secret=lambda: secret)
        tls = listening(tmp_path, real)()
        outsider = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        outsider.check_hostname = False
        outsider.verify_mode = ssl.CERT_NONE
        more = {"tls": outsider, "join": JoinDial(secret)}
        shown = [tls]
        async with serving({PROBE: echo}, tls=lambda: shown[-1], rules=rules) as server:
            async with dialled(server, **more) as connection:
                assert (await connection.call(PROBE, Say("x"), timeout_s=9)).text == "x"
                assert connection.link.key == digest(real)
            # With a man in the middle, the dialer would see a certificate other than the
            # listener's.
            shown.append(ListenerTls(tls.context, ssl.PEM_cert_to_DER_cert(false.certificate)))
            with pytest.raises(HelloRefused) as caught:
                await dial(server.address, policy(), Endpoint({}), **more)
            assert caught.value.code == H_WRONG_KEY

    run(main())


def test_a_non_member_may_only_call_guest_methods(tmp_path: Path) -> None:
    async def main() -> None:
        members = {"peer-a"}

        class Standing:
            def is_member(self, connection: Connection) -> bool:
                return connection.peer.peer_id in members

            def why_too_old(self, peer):
                return ""

            def admits_guest(self, connection: Connection, method: object) -> bool:
                return True

            async def arrives(self, connection: Connection) -> bool:
                return self.is_member(connection)

        async with serving(standing=Standing()) as server, dialled(server) as connection:
            assert (await connection.call(ECHO, Say("x"), timeout_s=9)).text == "x"
            members.clear()  # detached, while its connection is open
            with pytest.raises(RemoteError, match="is not currently a member") as caught:
                await connection.call(ECHO, Say("x"), timeout_s=9)
            assert caught.value.code == errors.NO_MEMBER

    run(main())


def test_a_failed_tls_connection_leaves_no_handshake_behind(tmp_path: Path) -> None:
    async def main() -> None:
        made = issued()
        limits = RpcLimits(handshake_deadline_s=0.5)
        async with serving(tls=listening(tmp_path, made), limits=limits) as server:
            silent, noisy = await RawPeer.open(server.address), await RawPeer.open(server.address)
            noisy.writer.write(b"\x16" * 100)
            assert await noisy.closed_by_peer()
            assert await silent.closed_by_peer()
            await until(lambda: server.handshakes == 0)
            await silent.close()
            await noisy.close()
        async with serving() as plain:
            with pytest.raises(RpcError, match="does not speak TLS"):
                tls = dialling(tmp_path, made)
                await dial(plain.address, policy(), Endpoint({}), tls=tls, timeout_s=10)

    run(main())


@pytest.mark.fast
@pytest.mark.parametrize("curve", [True, False])
def test_a_key_digest_matches_that_of_openssl(curve: bool) -> None:
    key = ca.new_key() if curve else rsa.generate_private_key(65537, 2048)
    assert isinstance(key, ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey)
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "n" * 64)])
    made = x509.CertificateBuilder(name, name, key.public_key(), 1, *ca.ALWAYS).sign(
        key, hashes.SHA256()
    )
    digested = hashes.Hash(hashes.SHA256())
    digested.update(
        key.public_key().public_bytes(
            serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo
        )
    )
    found = key_digest(made.public_bytes(serialization.Encoding.DER))
    assert found == digested.finalize().hex()


@pytest.mark.fast
@given(st.binary(max_size=64))
def test_an_invalid_certificate_raises_value_error(data: bytes) -> None:
    with pytest.raises(ValueError, match=r"DER|certificate"):
        key_digest(data)


def test_a_closed_connection_frees_its_tls_buffers_without_the_collector(tmp_path: Path) -> None:
    def streams() -> int:
        return sum(type(each).__name__ == "SSLProtocol" for each in gc.get_objects())

    async def main() -> None:
        before, tls = streams(), dialling(tmp_path, issued("a"))
        async with serving(tls=listening(tmp_path, issued("b")), rules=policy("b")) as server:
            async with dialled(server, policy("a"), tls=tls) as connection:
                await connection.call(ECHO, Say("x", b""), timeout_s=30)
                assert streams() == before + 2
            await until(lambda: streams() == before)

    gc.disable()
    try:
        event_loop.run(main())
    finally:
        gc.enable()
