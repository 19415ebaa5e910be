"""A real mail server and a real web server on loopback, which keep what they receive."""

import contextlib
import email
import email.policy
import socket
import ssl
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from aiosmtpd.controller import Controller
from aiosmtpd.smtp import AuthResult


class Mailbox:
    def __init__(self, port: int) -> None:
        self.url = f"mailto://127.0.0.1:{port}?from=pool@example.com&to=hush-admin@example.com"
        self.mails: list[Any] = []
        self.accepts = True
        self.port = port
        self.unknown: set[str] = set()
        self.logins: list[tuple[str, str]] = []

    def log_in(self, server: Any, session: Any, envelope: Any, mechanism: str, data: Any) -> Any:
        self.logins.append((data.login.decode(), data.password.decode()))
        return AuthResult(success=True)

    async def handle_RCPT(self, server: Any, session: Any, envelope: Any, to: str, _: Any) -> str:
        if to in self.unknown:
            return "550 no such user"
        envelope.rcpt_tos.append(to)
        return "250 OK"

    async def handle_DATA(self, server: Any, session: Any, envelope: Any) -> str:
        if not self.accepts:
            return f"451 no room for {envelope.rcpt_tos[0]}"
        self.mails.append(email.message_from_bytes(envelope.content, policy=email.policy.default))
        return "250 OK"

    def subjects(self) -> list[str]:
        """Return the subjects without the name of the sending peer."""
        return [mail["Subject"].partition(": ")[2] for mail in self.mails]

    def text(self, index: int = -1, kind: str = "plain") -> str:
        return self.mails[index].get_body((kind,)).get_content().replace("\r\n", "\n")


@contextlib.contextmanager
def mail_server(tls: ssl.SSLContext | None = None) -> Iterator[Mailbox]:
    with socket.socket() as reserved:
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        box = Mailbox(port := reserved.getsockname()[1])
        server = Controller(
            box,
            "127.0.0.1",
            port,
            server_hostname="localhost",
            ready_timeout=60,
            tls_context=tls,
            authenticator=box.log_in,
        )
        server.start()
        try:
            yield box
        finally:
            server.stop()


class WebServer(ThreadingHTTPServer):
    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.address = f"127.0.0.1:{self.server_port}"
        self.requests: list[tuple[str, bytes]] = []
        self.status = 200
        self.refused_text = b"\0"


class _Handler(BaseHTTPRequestHandler):
    server: WebServer

    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.requests.append((self.path, body))
        self.send_response(400 if self.server.refused_text in body else self.server.status)
        self.send_header("Location", "/login")
        self.end_headers()

    do_POST = do_GET

    def log_message(self, *_: Any) -> None:
        pass


@contextlib.contextmanager
def web_server(tls: ssl.SSLContext | None = None) -> Iterator[WebServer]:
    with WebServer() as server:
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.05,)).start()
        try:
            yield server
        finally:
            server.shutdown()
