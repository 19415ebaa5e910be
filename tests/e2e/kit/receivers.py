"""A real mail server and a real web server on loopback, which keep what they receive."""

from __future__ import annotations

import contextlib
import email
import email.policy
import socket
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from aiosmtpd.controller import Controller


class Mailbox:
    def __init__(self, port: int) -> None:
        self.url = f"mailto://127.0.0.1:{port}?from=pool@example.com&to=hush-admin@example.com"
        self.mails: list[Any] = []
        self.accepts = True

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
def mail_server() -> Iterator[Mailbox]:
    with socket.socket() as reserved:
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        box = Mailbox(port := reserved.getsockname()[1])
        server = Controller(box, "127.0.0.1", port, server_hostname="localhost", ready_timeout=60)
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


class _Handler(BaseHTTPRequestHandler):
    server: WebServer

    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.requests.append((self.path, body))
        self.send_response(self.server.status)
        self.send_header("Location", "/login")
        self.end_headers()

    do_POST = do_GET

    def log_message(self, *_: Any) -> None:
        pass


@contextlib.contextmanager
def web_server() -> Iterator[WebServer]:
    with WebServer() as server:
        threading.Thread(target=server.serve_forever, args=(0.05,)).start()
        try:
            yield server
        finally:
            server.shutdown()
