"""Real TLS clients and a real nginx in front of a daemon."""

import contextlib
import http.client
import json
import shutil
import socket
import ssl
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from kit.network import health_says
from kit.peer import BIN, Peer
from kit.pool import MakePool

from bench.rig.rest import CLIENT_PORT
from bench.rig.waiting import until
from gd2cli.transport.token import bearer
from gd2raft.certificates.orders import Order, fill
from gd2raft.core.security.secret_rotation import CHAIN_MAX
from gd2raft.daemon.tls_port import DECIDE_S, UNDECIDED_MAX

pytestmark = pytest.mark.real

CONFIGURATION = Path(__file__).parents[2] / "docs/deploy/nginx/gd2raft.conf"
DOCUMENTED, DEFAULTS, WITH_PASSWORD, CLEAR, DEAD = range(24441, 24446)


def run(*command: object) -> subprocess.CompletedProcess[str]:
    arguments = [str(each) for each in command]
    return subprocess.run(arguments, input="", capture_output=True, text=True, timeout=120)


def ca_of(peer: Peer) -> Path:
    file = peer.state / "tls/services/ca.pem"
    until(lambda: file.with_name("made.json").exists(), "the peer has a certificate")
    return file


def shown(peer: Peer, name: str | None = None) -> bytes:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with context.wrap_socket(peer.machine.connect(CLIENT_PORT), server_hostname=name) as stream:
        return stream.getpeercert(binary_form=True) or b""


def site_certificate(peer: Peer) -> tuple[Path, Path, Path]:
    """Write a certificate, its key and its CA, none of which belongs to the pool."""
    issued = fill(Order("site", "services", ("site",), "site", (peer.address,)))
    files = peer.directory / "site.pem", peer.directory / "site.key", peer.directory / "site-ca.pem"
    for file, text in zip(files, (issued.certificate, issued.key, issued.authority), strict=True):
        file.write_text(text)
    return files


def assert_trusted(peer: Peer, ca: Path) -> None:
    url = f"https://{peer.address}:{CLIENT_PORT}"
    # promtool gets an answer, which is not a query result, only if it accepts the certificate.
    go = subprocess.run(
        ["promtool", "query", "instant", url, "up"],
        env={"SSL_CERT_FILE": str(ca), "SSL_CERT_DIR": "/nonexistent", "PATH": "/usr/bin"},
        capture_output=True,
        text=True,
        timeout=120,
    )
    assert "client error: 401" in go.stderr, go.stderr
    gnutls = run("gnutls-cli", f"--x509cafile={ca}", "-p", CLIENT_PORT, peer.address)
    assert "The certificate is trusted" in gnutls.stdout, gnutls.stdout[-1500:] + gnutls.stderr


def test_go_gnutls_and_nss_follow_changes_of_the_ca(make_pool: MakePool) -> None:
    (peer,) = make_pool(1, "loopback").start().peers
    copies = [Path(shutil.copy(ca_of(peer), peer.directory / "ca0.pem"))]
    before = shown(peer)
    peer.gd2_done("cluster", "rekey")
    until(lambda: ca_of(peer).read_text() != copies[0].read_text(), "the CA changes")
    until(lambda: shown(peer) != before, "the peer presents a new certificate")
    copies.append(Path(shutil.copy(ca_of(peer), peer.directory / "ca1.pem")))
    store = f"sql:{peer.directory}"
    assert run("certutil", "-N", "--empty-password", "-d", store).returncode == 0
    for copy in copies:
        assert_trusted(peer, copy)
        added = run("certutil", "-A", "-d", store, "-n", copy.stem, "-t", "C,,", "-i", copy)
        assert added.returncode == 0, added.stderr


def test_an_own_certificate_is_served_and_replaced_without_a_restart(make_pool: MakePool) -> None:
    pool = make_pool(1, "loopback")
    (peer,) = pool.peers
    certificate, key, site_ca = site_certificate(peer)
    peer.configure(**{"cert-file": str(certificate), "key-file": str(key)})
    pool.start()
    ca_of(peer)
    assert_trusted(peer, site_ca)
    first = shown(peer, "gluster.example.com")
    assert first == ssl.PEM_cert_to_DER_cert(certificate.read_text()) != shown(peer, "localhost")
    # gd2 still switches to HTTPS with the pool's certificate before it sends a secret.
    endpoint = "--endpoints", peer.address, "--secret-file", peer.state / "auth"
    added = run(BIN / "gd2", *endpoint, "webhook", "add", "http://127.0.0.1:9/", "token", "t")
    assert added.returncode == 0, added.stderr
    key.write_text("half of a renewal")
    assert shown(peer) == first
    until(lambda: "cannot use cert-file and key-file" in peer.log.read_text(), "it is logged")
    health_says(peer, "HTTPS_CERTIFICATE", str(key), "cannot be used")
    site_certificate(peer)
    until(lambda: "HTTPS_CERTIFICATE" not in str(peer.get("/v1/health")), "the warning ends")
    assert shown(peer) == ssl.PEM_cert_to_DER_cert(certificate.read_text()) != first

    # The longest chain that a peer ever presents is accepted with its oldest and its newest CA.
    def order(number: int) -> Order:
        return Order("p", "services", (str(number),), "p", (peer.address,), https=True)

    links = [fill(order(n)._replace(successor=(str(n + 1),))) for n in range(CHAIN_MAX)]
    last = fill(order(CHAIN_MAX))
    key.write_text(last.key)
    certificate.write_text("".join(each.certificate for each in (last, *reversed(links))))
    for trusted in (links[0], last):
        site_ca.write_text(trusted.authority)
        assert_trusted(peer, site_ca)

    with contextlib.ExitStack() as stack:  # Handshakes that never finish do not pile up.
        stalled = []
        for _ in range(UNDECIDED_MAX + 2):
            stalled.append(stack.enter_context(peer.machine.connect(CLIENT_PORT, DECIDE_S / 2)))
            stalled[-1].sendall(b"\x16\x03\x01\x10\x00")
        with contextlib.suppress(ConnectionError):
            assert stalled[0].recv(1) == b""
        assert shown(peer)


@contextlib.contextmanager
def nginx(peer: Peer) -> Iterator[None]:
    """Run the documented configuration, and other servers that keep nginx's defaults."""
    certificate, key, _ = site_certificate(peer)
    directory, upstream = peer.directory, f"{peer.address}:{CLIENT_PORT}"
    documented = CONFIGURATION.read_text()
    for example, actual in {
        "listen 443": f"listen {peer.address}:{DOCUMENTED}",
        "/etc/ssl/certs/gluster.pem": certificate,
        "/etc/ssl/private/gluster.key": key,
        "127.0.0.1:24007": upstream,
        "/var/lib/gd2raft/tls/services/ca.pem": ca_of(peer),
    }.items():
        documented = documented.replace(example, str(actual))
    (directory / "passwords").write_text("ann:{PLAIN}word\n")
    others = {
        DEFAULTS: f"proxy_pass http://{upstream};",
        WITH_PASSWORD: f"proxy_pass http://{upstream}; auth_basic x; auth_basic_user_file passwords;",
        CLEAR: f"proxy_pass http://{upstream}; proxy_http_version 1.1; "
        "proxy_set_header X-Forwarded-Proto $scheme;",
        DEAD: f"proxy_pass http://{peer.address}:1;",
    }
    servers = "".join(
        f"server {{ listen {peer.address}:{port}; location / {{ {lines} }} }}\n"
        for port, lines in others.items()
    )
    kinds = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
    temporary = "".join(f"{kind}_temp_path nginx-{kind};" for kind in kinds)
    (directory / "nginx.conf").write_text(
        "daemon off; master_process off; pid nginx.pid; events {}\n"
        f"http {{ access_log off; {temporary}\n{documented}{servers}}}"
    )
    program = shutil.which("nginx") or "/usr/sbin/nginx"
    command = [program, "-p", str(directory), "-c", "nginx.conf", "-e", "stderr"]
    with subprocess.Popen(command) as process:
        try:
            until((directory / "nginx.pid").exists, "nginx listens")
            yield
        finally:
            process.kill()


def through(
    peer: Peer, port: int, method: str, path: str, body: object = None, **headers: str
) -> http.client.HTTPResponse:
    sock = socket.create_connection((peer.address, port), 60)
    if port == DOCUMENTED:
        context = ssl.create_default_context(cafile=peer.directory / "site-ca.pem")
        sock = context.wrap_socket(sock, server_hostname=peer.address)
    connection = http.client.HTTPConnection(peer.address, port)
    connection.sock = sock
    given = {name.replace("_", "-"): value for name, value in headers.items()}
    given |= {"Content-Type": "application/json", "Connection": "close"}
    connection.request(method, path, None if body is None else json.dumps(body), given)
    return connection.getresponse()


def test_the_dashboard_streams_and_gd2_work_behind_nginx(make_pool: MakePool) -> None:
    (peer,) = make_pool(1, "loopback").start().peers
    secret = (peer.state / "auth").read_text().strip()

    def gd2(endpoints: str, *arguments: str) -> subprocess.CompletedProcess[str]:
        files = "--secret-file", peer.state / "auth", "--cacert", peer.directory / "site-ca.pem"
        return run(BIN / "gd2", "--endpoints", endpoints, *files, *arguments)

    peer.gd2_done("cluster", "set", "rest.plain-http", "on")  # For the servers without HTTPS.
    with nginx(peer):
        for port in (DOCUMENTED, DEFAULTS, WITH_PASSWORD):
            browser = {
                "Origin": f"https://{peer.address}:{port}",
                "Sec-Fetch-Site": "same-origin",
                **({"Authorization": "Basic YW5uOndvcmQ="} if port == WITH_PASSWORD else {}),
            }
            with through(peer, port, "POST", "/ui/session", {"secret": secret}, **browser) as login:
                assert login.status == 200, login.read()
                assert ("Secure" in login.headers["Set-Cookie"]) == (port == DOCUMENTED)
                browser["Cookie"] = login.headers["Set-Cookie"].partition(";")[0]
            browser["Accept"] = "text/event-stream"
            with through(peer, port, "GET", "/v1/events", **browser) as stream:
                assert stream.status == 200
                peer.must("POST", "/v1/users", {"name": f"user{port}", "role": "viewer"})
                assert any(f"user{port}".encode() in line for line in stream)

        safe = f"https://{peer.address}:{DOCUMENTED}"
        both = f"http://{peer.address}:{DEAD},{safe}"
        assert gd2(both, "peer", "list").returncode == 0
        added = gd2(both, "user", "add", "ann", "role", "viewer")
        assert added.returncode == 0 and "gd2key-" in added.stdout, added.stderr
        alone = gd2(f"http://{peer.address}:{DEAD}", "user", "remove", "ann", "-y")
        assert "no peer answered" in alone.stderr and "HTTP 502" in alone.stderr

        token = "Bearer " + bearer("gd2", secret.encode(), "POST", "/v1/users", int(time.time()))
        bob = {"name": "bob", "role": "admin"}
        for allowed in ("on", "local"):
            peer.gd2_done("cluster", "set", "rest.plain-http", allowed)
            for port in (DEFAULTS, CLEAR):
                with through(peer, port, "POST", "/v1/users", bob, Authorization=token) as answer:
                    assert answer.status == 403 and b"needs-https" in answer.read()
        peer.gd2_done("cluster", "set", "rest.plain-http", "off")
        assert gd2(safe, "user", "add", "bob", "role", "viewer").returncode == 0
