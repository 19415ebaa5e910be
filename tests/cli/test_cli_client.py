"""Failover between endpoints: what is retried, what is not, and when the outcome is unknown."""

import datetime
import io
import ipaddress
import socket
import ssl
import threading
import time
from pathlib import Path

import pytest
from cli_kit import ADDRESS, SECRET, Raw, error, free_port, volume_info
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from gd2cli.commands import waiting
from gd2cli.problems import NoPeerAnswered
from gd2cli.settings import Settings
from gd2cli.transport import wire
from gd2cli.transport.client import READ_S, WRITE_S, Client
from gd2cli.transport.messages import RawAnswer
from gd2raft.rest.backend import Limits
from gd2raft.rest.server import HANDLER_GRACE_S

START = "POST /v1/volumes/v1/start"
MOUNT_LINE = "GET /v1/volumes/v1/mount-line"
NO_QUORUM = (503, error("no quorum", code="no-quorum", hint="start more voters"))
RESET = Raw(b"", reset=True)


def start(gd2, peers, *more):
    return gd2("volume", "start", "v1", *more, peers=peers)


def attempts(peer):
    """Return the requests of the command itself. After a start, gd2 also reads the mount line."""
    return [seen for seen in peer.seen if f"{seen.method} {seen.target}" != MOUNT_LINE]


def keys(*peers):
    return {seen.headers["Idempotency-Key"] for peer in peers for seen in attempts(peer)}


def test_an_endpoint_that_is_down_is_skipped(gd2, peer):
    peer.answers[START] = (200, volume_info())
    assert start(gd2, f"http://{ADDRESS}:{free_port()},{peer.url}").code == 0


@pytest.fixture
def impatient(monkeypatch):
    for name, seconds in {
        "wire.QUIET_S": 0.1,
        "wire.ASK_AGAIN_S": 0.1,
        "client.OTHERS_S": 0.5,
        "client.ALONE_S": 1.5,
    }.items():
        monkeypatch.setattr(f"gd2cli.transport.{name}", seconds)


@pytest.mark.usefixtures("impatient")
def test_a_write_fails_over_when_the_first_peer_accepts_connections_but_never_responds(
    gd2, make_peer
):
    first, second = make_peer(), make_peer()
    first.frozen, second.answers[START] = True, (200, volume_info())
    assert start(gd2, [first, second]).code == 0
    second.frozen = True
    for peers in ([first, second], [first]):
        result = start(gd2, peers)
        assert result.code not in (0, 7), "nothing was sent: the outcome is known"
        assert "not even a liveness check" in result.err
        assert "the daemon hangs" in result.err


@pytest.mark.usefixtures("impatient")
def test_a_read_fails_over_when_the_first_peer_accepts_connections_but_never_responds(
    gd2, make_peer
):
    first, second = make_peer(), make_peer()
    first.frozen, second.answers["GET /v1/volumes"] = True, (200, [volume_info()])
    assert gd2("volume", "list", peers=[first, second]).out == "v1\n"
    assert first.ignored >= 2, "the read was followed by a liveness check"
    alone = gd2("volume", "list", peers=first)
    assert alone.code == 1 and "not even a liveness check" in alone.err


def test_a_liveness_check_waits_for_a_slow_handshake_until_its_deadline(monkeypatch):
    monkeypatch.setattr(wire, "CONNECT_S", 0.01)
    with socket.create_server((ADDRESS, 0)) as silent:
        endpoint = wire.parse_endpoint(f"https://{ADDRESS}:{silent.getsockname()[1]}")
        deadline = time.monotonic() + 1.0
        with pytest.raises(wire.NotSent):
            wire.look_alive(endpoint, wire.Tls(), deadline)
    assert time.monotonic() >= deadline


@pytest.mark.usefixtures("impatient")
def test_a_peer_that_hung_is_tried_last_for_the_rest_of_the_run(gd2, make_peer):
    first, second = make_peer(), make_peer()
    first.frozen = True
    second.answers["GET /v1/cluster/voters"] = (
        200,
        {"set": 0, "wanted": 1, "voters": [], "replace-after-s": 60},
    )
    second.answers["GET /v1/peers"] = (200, [])
    assert gd2("cluster", "voters", peers=[first, second]).code == 0
    assert [seen.target for seen in second.seen] == ["/v1/cluster/voters", "/v1/peers"]
    assert first.ignored == 2, "the first request, and whether it is there"


@pytest.mark.usefixtures("impatient")
@pytest.mark.parametrize("words", [("volume", "start", "v1"), ("volume", "list")])
def test_a_peer_that_is_busy_with_a_long_command_is_waited_for(gd2, make_peer, words, monkeypatch):
    monkeypatch.setattr(
        "gd2cli.transport.client.OTHERS_S", 30.0
    )  # a busy machine must not look like a hanging peer
    first, second = make_peer(), make_peer()

    def works(seen):
        first.released.wait(2)
        return 200, volume_info() if seen.method == "POST" else [volume_info()]

    first.answers[START] = first.answers["GET /v1/volumes"] = works
    assert gd2(*words, peers=[first, second]).code == 0
    assert (len(attempts(first)), len(second.seen)) == (1, 0)


@pytest.mark.usefixtures("impatient")
def test_a_write_whose_peer_hangs_is_retried_elsewhere_as_the_same_command(gd2, make_peer):
    first, second = make_peer(), make_peer()

    def hangs(seen):
        first.frozen = True
        return first.hang(seen)

    first.answers[START], second.answers[START] = hangs, (200, volume_info())
    assert start(gd2, [first, second]).code == 0
    assert len(keys(first, second)) == 1
    first.frozen = False
    assert start(gd2, first).code == 7


def created_session(peer, *later):
    """Accept `georep create`, and give the `later` answers in turn to the queries that follow."""
    info = {
        "master_volume": "v1",
        "secondary": "s::w",
        "remote_volume_id": "id",
        "monitor_status": "Started",
        "content_check": "passed",
        "problems": [],
        "workers": [],
    }
    answers = iter(later)
    peer.answers["POST /v1/geo-replication/v1"] = (200, info)
    peer.answers["GET /v1/geo-replication/v1/id"] = lambda _: next(answers, (200, info))


def test_a_short_outage_does_not_fail_a_session_that_was_created(gd2, peer):
    created_session(peer, RESET, RESET, RESET)
    result = gd2("georep", "create", "v1", "token", peers=peer)
    assert result.code == 0 and "arrived intact" in result.out


def test_a_short_outage_does_not_end_the_wait_for_a_peer_to_heal(gd2, peer):
    healed = (200, {"name": "p", "state": "none", "pending": []})
    answers = iter([RESET] * 5)
    peer.answers["POST /v1/peers/p/maintenance/exit"] = healed
    peer.answers["GET /v1/peers/p/maintenance"] = lambda _: next(answers, healed)
    result = gd2("peer", "maintenance", "p", "exit", "--wait", peers=peer)
    assert result.code == 0 and "fully healed" in result.out


def test_silence_after_a_write_does_not_suggest_that_nothing_was_done(gd2, peer, monkeypatch):
    monkeypatch.setattr(waiting, "PATIENCE_S", 0)
    monkeypatch.setattr("gd2cli.transport.client.PATIENCE_S", 0)
    created_session(peer, RESET, RESET)
    result = gd2("georep", "create", "v1", "token", peers=peer)
    assert result.code == 1 and "the command was accepted" in result.err


def test_a_peer_without_quorum_is_skipped_for_one_that_has_it(gd2, make_peer):
    first, second = make_peer(), make_peer()
    first.answers[START], second.answers[START] = NO_QUORUM, (200, volume_info())
    assert start(gd2, [first, second]).code == 0
    assert len(keys(first, second)) == 1, "both must know it as one command"


def test_no_quorum_on_any_peer_is_reported_at_once_with_the_servers_message(gd2, make_peer):
    first, second = make_peer(), make_peer()
    first.answers[START] = second.answers[START] = NO_QUORUM
    result = start(gd2, [first, second])
    assert result.code == 6
    assert "start more voters" in result.err
    assert len(first.seen) == len(second.seen) == 1


def test_no_quorum_and_the_others_down_is_still_no_quorum(gd2, peer):
    peer.answers[START] = NO_QUORUM
    assert start(gd2, f"{peer.url},http://{ADDRESS}:{free_port()}").code == 6


def test_a_refusal_is_final(gd2, make_peer):
    first, second = make_peer(), make_peer()
    first.answers[START], second.answers[START] = (
        (400, error("already started")),
        (200, volume_info()),
    )
    assert start(gd2, [first, second]).code == 1
    assert second.seen == []


def test_a_port_that_resets_the_connection_may_be_that_of_glusterd(gd2, make_peer):
    peer = make_peer()
    peer.answers["GET /v1/volumes"] = RESET
    assert "if glusterd is using that port" in gd2("volume", "list", peers=[peer]).err


def test_a_write_with_a_lost_response_is_retried_elsewhere_as_the_same_command(gd2, make_peer):
    first, second = make_peer(), make_peer()
    first.answers[START], second.answers[START] = RESET, (200, volume_info())
    assert start(gd2, [first, second]).code == 0
    assert len(keys(first, second)) == 1


def test_a_write_with_a_lost_response_is_retried_once_on_the_only_peer(gd2, peer):
    peer.answers[START] = [RESET, (200, volume_info())]
    assert start(gd2, peer).code == 0
    assert len(attempts(peer)) == 2
    assert len(keys(peer)) == 1


@pytest.mark.parametrize(
    "lost",
    [
        RESET,
        Raw(b""),
        Raw(b"HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n{"),
        Raw(b"HTTP/1.1 200 O"),
        Raw(b"HTTP/1.1 20"),
        Raw(b"HTT"),
    ],
)
def test_a_write_whose_response_stays_lost_has_an_unknown_outcome(gd2, peer, lost):
    peer.answers[START] = lost
    result = start(gd2, peer)
    assert result.code == 7
    assert "may or may not" in result.err
    assert peer.seen[0].headers["X-Request-Id"] in result.err


def test_a_dry_run_whose_response_is_lost_has_changed_nothing(gd2, peer):
    peer.answers[START] = RESET
    result = start(gd2, peer, "--dry-run")
    assert peer.seen and result.code not in (0, 7)
    assert "may or may not" not in result.err
    assert len(peer.seen) == 2


def test_after_a_lost_response_no_quorum_elsewhere_does_not_mean_nothing_was_done(gd2, make_peer):
    first, second = make_peer(), make_peer()
    first.answers[START], second.answers[START] = RESET, NO_QUORUM
    assert start(gd2, [first, second]).code == 7


def test_a_read_with_a_lost_response_is_a_plain_failure(gd2, peer):
    peer.answers["GET /v1/volumes"] = RESET
    assert gd2("volume", "list", peers=peer).code == 1


def test_a_write_that_times_out_after_it_was_sent_has_an_unknown_outcome(gd2, peer):
    replies = []
    peer.answers[START] = lambda seen: replies.append(peer.hang(seen)) or replies[0]
    result = start(gd2, peer, "--timeout", "1")
    assert result.code == 7
    assert not replies, "gd2 gave up while the peer was still silent"
    assert len(peer.seen) == 1


def test_a_slowly_responding_peer_cannot_exceed_the_timeout(gd2, peer):
    with socket.create_server((ADDRESS, 0)) as server:
        stop = threading.Event()

        def serve() -> None:
            connection, _ = server.accept()
            with connection:
                while not stop.wait(0.05):
                    try:
                        connection.sendall(b"H")
                    except OSError:
                        return

        thread = threading.Thread(target=serve, daemon=True)
        thread.start()
        result = gd2(
            "--timeout",
            "0.5",
            "volume",
            "list",
            peers=f"http://{ADDRESS}:{server.getsockname()[1]}",
        )
        stop.set()
        thread.join(10)
    assert result.code == 1


def test_a_read_leaves_time_for_the_next_peer_when_the_first_hangs(gd2, make_peer):
    first, second = make_peer(), make_peer()
    first.answers["GET /v1/volumes"], second.answers["GET /v1/volumes"] = (
        first.hang,
        (200, [volume_info()]),
    )
    assert gd2("--timeout", "4", "volume", "list", peers=[first, second]).out == "v1\n"


def test_the_server_gets_a_shorter_timeout_than_the_client(gd2, peer):
    peer.answers[START] = (200, volume_info())
    start(gd2, peer, "--timeout", "20")
    start(gd2, peer, "--timeout", "3600")
    start(gd2, peer)
    assert [seen.target.partition("?")[2] for seen in attempts(peer)] == [
        "timeout=19s",
        "timeout=600s",
        "",
    ]


def test_proxy_variables_are_ignored_so_no_proxy_sees_the_secret(gd2, peer, monkeypatch):
    for name in ("http_proxy", "HTTP_PROXY", "all_proxy", "ALL_PROXY"):
        monkeypatch.setenv(name, f"http://{ADDRESS}:{free_port()}")
    peer.answers["GET /v1/volumes"] = (200, [])
    assert gd2("volume", "list", peers=peer).code == 0


def test_an_ipv6_endpoint_is_reached(gd2, make_peer):
    try:
        peer = make_peer("::1", socket.AF_INET6)
    except OSError:
        pytest.skip("this machine has no IPv6 loopback")
    peer.answers["GET /v1/volumes"] = (200, [volume_info()])
    assert gd2("volume", "list", peers=peer).out == "v1\n"
    assert peer.seen[0].headers["Host"] == f"[::1]:{peer.port}"


def test_the_environment_sets_endpoints_and_secret_and_options_override_it(
    gd2, make_peer, monkeypatch, tmp_path
):
    first, second = make_peer(), make_peer()
    first.answers["GET /v1/volumes"] = second.answers["GET /v1/volumes"] = (200, [])
    monkeypatch.setenv("GD2_ENDPOINTS", first.url)
    monkeypatch.setenv("GD2_AUTH_SECRET", SECRET)
    assert gd2("volume", "list", secret=None).code == 0
    assert gd2("volume", "list", peers=second, secret=None).code == 0
    assert (len(first.seen), len(second.seen)) == (1, 1)
    (tmp_path / "auth").write_text("wrong")
    assert "401" in gd2("volume", "list", "--secret-file", str(tmp_path / "auth"), secret=None).err


def test_the_local_daemons_secret_is_found_automatically(gd2, peer, monkeypatch, tmp_path):
    (tmp_path / "auth").write_text(SECRET + "\n")
    monkeypatch.setattr("gd2cli.settings.DEFAULT_SECRET_FILE", str(tmp_path / "auth"))
    peer.answers["GET /v1/volumes"] = (200, [])
    assert gd2("volume", "list", peers=peer, secret=None).code == 0


@pytest.mark.parametrize(("user", "code"), [("glustercli", 0), ("nobody", 1)])
def test_the_user_is_part_of_the_token(gd2, peer, user, code):
    peer.answers["GET /v1/volumes"] = (200, [])
    assert gd2("--user", user, "volume", "list", peers=peer).code == code


@pytest.fixture
def certificate(tmp_path: Path) -> Path:
    """Create one file with a self-signed certificate for ADDRESS and its key."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "peer")])
    now = datetime.datetime.now(datetime.UTC)
    made = x509.CertificateBuilder(
        name,
        name,
        key.public_key(),
        1,
        now - datetime.timedelta(days=1),
        now + datetime.timedelta(days=1),
    )
    made = made.add_extension(
        x509.SubjectAlternativeName([x509.IPAddress(ipaddress.ip_address(ADDRESS))]), critical=False
    )
    path = tmp_path / "peer.pem"
    private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    path.write_bytes(private + made.sign(key, SHA256()).public_bytes(Encoding.PEM))
    return path


def test_https_is_trusted_only_with_its_certificate_or_with_verification_off(
    gd2, make_peer, certificate
):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate)
    peer = make_peer(tls=context)
    peer.answers["GET /v1/volumes"] = (200, [volume_info()])
    unknown = gd2("volume", "list", peers=peer)
    assert (unknown.code, peer.seen) == (1, []), "the secret's token went to an outsider"
    assert "certificate" in unknown.err
    assert gd2("volume", "list", "--cacert", str(certificate), peers=peer).out == "v1\n"
    assert gd2("volume", "list", "--insecure", peers=peer).out == "v1\n"
    missing = gd2("volume", "list", "--cacert", "/nonexistent.pem", peers=peer)
    assert missing.code == 1 and "/nonexistent.pem" in missing.err
    assert "what to do: give --cacert a copy of tls/services/ca.pem" in missing.err


def test_an_http_server_behind_an_https_endpoint_is_a_failure(gd2, peer):
    result = gd2("volume", "list", peers=peer.url.replace("http:", "https:"))
    assert (result.code, peer.seen) == (1, [])


def test_a_failed_handshake_is_explained_in_words(gd2, peer, monkeypatch):
    where = peer.url.replace("http:", "https:")
    assert "sent data that is not TLS" in gd2("volume", "list", peers=where).err
    for raised, why in [(ssl.SSLEOFError, "closed the connection"), (ssl.SSLError, "no reason")]:

        def fail(connection, raised=raised):
            raise raised

        monkeypatch.setattr(ssl.SSLSocket, "do_handshake", fail)
        result = gd2("volume", "list", peers=where)
        assert result.code == 1 and why in result.err and "()" not in result.err


def test_a_slow_https_daemon_is_not_retried_in_clear_text(gd2):
    with socket.create_server((ADDRESS, 0)) as silent:
        where = f"{ADDRESS}:{silent.getsockname()[1]}"
        result = gd2("volume", "list", "--insecure", "--timeout", "0.5", peers=where)
    assert result.code == 1 and "https://" in result.err and "http://" not in result.err


def test_a_daemon_without_https_is_queried_in_clear_text_but_is_sent_no_secret(
    gd2, peer, monkeypatch
):
    def turned_down(connection):
        raise ssl.SSLEOFError

    monkeypatch.setattr(ssl.SSLSocket, "do_handshake", turned_down)
    peer.answers["GET /v1/volumes"] = (200, [volume_info()])
    where = peer.url.removeprefix("http://")
    assert gd2("volume", "list", "--insecure", peers=where) == (0, "v1\n", "")
    result = gd2("user", "add", "al", "role", "viewer", "--insecure", peers=where)
    assert result.code == 1 and "unencrypted" in result.err
    assert {seen.method for seen in peer.seen} == {"GET"}


def test_a_webhooks_ca_is_read_from_a_file_that_has_no_key(gd2, peer, tmp_path):
    file = tmp_path / "ca.pem"
    words = "webhook", "add", "https://alerts.example.org/", "ca", str(file)
    peer.answers["POST /v1/events/webhook"] = (200, {})
    assert "cannot read" in gd2(*words, peers=peer).err
    file.write_text("-----BEGIN CERTIFICATE-----\n-----BEGIN PRIVATE KEY-----\n")
    assert "no private key" in gd2(*words, peers=peer).err
    file.write_text("-----BEGIN CERTIFICATE-----\n")
    assert gd2(*words, peers=peer).code == 0
    assert peer.seen[-1].body["ca"] == file.read_text()


def test_a_webhooks_token_is_sent_in_clear_text_only_to_an_explicit_http_endpoint(
    gd2, peer, monkeypatch
):
    words = "webhook", "add", "https://alerts.example.org/", "token", "-"
    peer.answers["POST /v1/events/webhook"] = (200, {})
    monkeypatch.setattr("sys.stdin", io.StringIO("\ufeffhush\r\nhush\n"))
    result = gd2(*words, peers=peer.url.removeprefix("http://"))
    assert result.code == 1 and "unencrypted" in result.err and "--cacert" in result.err
    assert "POST" not in {seen.method for seen in peer.seen}
    assert gd2(*words, peers=peer).code == 0
    assert peer.seen[-1].body["token"] == "hush"
    assert "standard input" in gd2(*words, peers=peer).err


@pytest.mark.parametrize("command", ["apply", "diff"])
@pytest.mark.parametrize(
    "text",
    ["webhooks: {'https://a.example/': {secret: hush}}", "alerts: {a: {url: 'ntfy://hush'}}"],
)
def test_a_pool_files_secrets_are_sent_in_clear_text_only_to_an_explicit_http_endpoint(
    gd2, peer, tmp_path, command, text
):
    (file := tmp_path / "pool.yaml").write_text(text)
    peer.answers["POST /v1/pool-file/plan"] = (200, {"id": "1", "actions": []})
    result = gd2(command, "-f", str(file), peers=peer.url.removeprefix("http://"))
    assert result.code == 1 and "unencrypted" in result.err
    assert "POST" not in {seen.method for seen in peer.seen}
    assert gd2(command, "-f", str(file), peers=peer).code == 0


@pytest.mark.parametrize(
    ("code", "why"),
    [(9, "not valid yet"), (10, "has expired"), (62, "is not for"), (20, "not trusted here")],
)
def test_falling_back_to_clear_text_after_a_bad_certificate_prints_a_warning(
    gd2, peer, monkeypatch, code, why
):
    def untrusted(connection):
        refused = ssl.SSLCertVerificationError()
        refused.verify_code, refused.verify_message = code, "no"
        raise refused

    monkeypatch.setattr(ssl.SSLSocket, "do_handshake", untrusted)
    where = peer.url.removeprefix("http://")
    for answer, exit_code in (((200, []), 0), ((403, error("no plain HTTP")), 1)):
        peer.answers["GET /v1/volumes"] = answer
        result = gd2("volume", "list", "--insecure", peers=where)
        assert result.code == exit_code and why in result.err
        assert f"sent without TLS: https://{where}: its certificate" in result.err
        assert ("reverse proxy" in " ".join(result.err.split())) == (code != 9)


@pytest.mark.usefixtures("impatient")
def test_a_response_that_arrives_during_a_failing_liveness_check_is_used(gd2, peer):
    def answers_only_this(seen):
        peer.frozen = True
        while not peer.ignored and not peer.released.wait(0.01):
            pass
        return 200, [volume_info()]

    peer.answers["GET /v1/volumes"] = answers_only_this
    assert gd2("volume", "list", peers=peer) == (0, "v1\n", "")
    assert peer.ignored == 1


@pytest.mark.parametrize("size", [1, 7, 1000])
def test_a_response_is_parsed_however_a_proxy_frames_it(size):
    data = (
        b"HTTP/1.1 103 Early Hints\r\nX-Gluster-Warning: early\r\n\r\n"
        b"HTTP/1.1 200 OK\r\nx-gluster-warning: one\r\nX-Gluster-Warning: two\r\n"
        b"Transfer-Encoding: chunked\r\n\r\n2\r\n[1\r\n1\r\n]\r\n0\r\n\r\n"
    )
    answer = RawAnswer()
    for start in range(0, len(data), size):
        assert not answer.is_complete
        answer.feed(data[start : start + size])
    assert (answer.is_complete, answer.status, answer.body) == (True, 200, b"[1]")
    assert answer.headers("X-Gluster-Warning") == ["one", "two"]


def test_a_header_with_a_line_break_is_not_sent(peer):
    client = Client(Settings((wire.parse_endpoint(peer.url),), secret=SECRET.encode()))
    with pytest.raises(NoPeerAnswered) as raised:
        client.write("POST", "volumes", if_match="1\r\nX-Gluster-Accept: loss")
    assert "If-Match" in raised.value.text()
    assert peer.seen == []


def test_a_large_request_and_a_large_response_arrive_whole(peer):
    body = {"text": "x" * (3 << 20)}
    peer.answers["POST /v1/echo"] = lambda seen: (200, seen.body)
    client = Client(Settings((wire.parse_endpoint(peer.url),), secret=SECRET.encode()))
    assert client.inquire("echo", body=body).data == body


def test_the_client_waits_for_the_servers_own_timeout_response() -> None:
    """Otherwise a hanging brick would be reported as a daemon that is not running."""
    assert Limits().read_s + HANDLER_GRACE_S < READ_S
    assert Limits().command_s + HANDLER_GRACE_S < WRITE_S
