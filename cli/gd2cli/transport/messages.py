"""HTTP requests and responses as bytes. This module performs no I/O.

Responses are parsed by httptools. Importing http.client, with the packages for mail and TLS that it
loads, would take longer than the rest of a command.
"""

from collections.abc import Mapping
from typing import NamedTuple

import httptools

HEAD_BYTES_MAX = 256 << 10
ANSWER_BYTES_MAX = 64 << 20
VERSION_PREFIX = b"HTTP/"


class BadAnswer(Exception):
    """The response is malformed or too large."""


class NotHttp(BadAnswer):
    """The server speaks another protocol."""


class Request(NamedTuple):
    method: str
    target: str
    headers: Mapping[str, str]
    body: bytes | None

    def encoded(self, host: str) -> bytes:
        """Return the request for the server `host`, or raise ValueError if a header is not text.

        >>> Request("POST", "/v1/x", {}, b"{}").encoded("a:1").split(b"\\r\\n")[:3]
        [b'POST /v1/x HTTP/1.1', b'Host: a:1', b'Content-Length: 2']
        """
        headers = {"Host": host, **self.headers}
        if self.method != "GET":
            headers["Content-Length"] = str(len(self.body or b""))
        headers |= {"User-Agent": "gd2", "Accept-Encoding": "identity", "Connection": "close"}
        lines = [f"{self.method} {self.target} HTTP/1.1"]
        for name, value in headers.items():
            if not (value.isascii() and value.isprintable()):
                raise ValueError(f"the value of the header {name} is not printable ASCII")
            lines.append(f"{name}: {value}")
        return "\r\n".join([*lines, "", ""]).encode() + (self.body or b"")


class RawAnswer:
    """A response, which is built up by `feed`. The methods on_* are the parser's callbacks."""

    def __init__(self) -> None:
        self.status = 0
        self.body = b""
        self.is_complete = False
        self.has_begun = False
        self.old_authority = False
        """The daemon is trusted only through an earlier CA of its pool."""
        self._headers: dict[str, list[str]] = {}
        self._parts: list[bytes] = []
        self._start = b""
        self._received_bytes = 0
        self._parser = httptools.HttpResponseParser(self)

    def header(self, name: str) -> str:
        """Return the first value of a header, or "" if it is missing."""
        return next(iter(self.headers(name)), "")

    def headers(self, name: str) -> list[str]:
        return self._headers.get(name.lower(), [])

    @property
    def gateway_error(self) -> str:
        """Describe the error if a reverse proxy got no answer from the daemon, or return ""."""
        is_json = self.header("Content-Type").lower().startswith("application/json")
        if self.status not in (502, 504) or is_json or self.headers("X-Gluster-Peer-Id"):
            return ""
        return f"a proxy got no answer from the daemon (HTTP {self.status})"

    def feed(self, data: bytes) -> None:
        """Parse the next bytes of the response. Raises BadAnswer."""
        self.has_begun = True
        self._start = (self._start + data[: len(VERSION_PREFIX)])[: len(VERSION_PREFIX)]
        if not VERSION_PREFIX.startswith(self._start):
            raise NotHttp(
                "the server at that address does not speak HTTP, so it is not the REST API of "
                "gd2raft (port 24007 by default)"
            )
        self._received_bytes += len(data)
        try:
            self._parser.feed_data(data)
        except (httptools.HttpParserError, httptools.HttpParserUpgrade) as error:
            if not self.is_complete:
                raise BadAnswer(f"the answer is not valid HTTP ({error})") from None
        if not self.status and self._received_bytes > HEAD_BYTES_MAX:
            raise BadAnswer(f"the headers of the answer have more than {HEAD_BYTES_MAX} bytes")
        announced = self.header("Content-Length")
        size = max(self._received_bytes, int(announced[-20:]) if announced.isdecimal() else 0)
        if size > ANSWER_BYTES_MAX:
            raise BadAnswer(
                f"the answer has at least {size} bytes, but this client accepts at most "
                f"{ANSWER_BYTES_MAX}; request less at once, such as a single volume"
            )

    def on_header(self, name: bytes, value: bytes) -> None:
        if not self.status:
            values = self._headers.setdefault(name.decode("latin-1").lower(), [])
            values.append(value.decode("latin-1").strip())

    def on_headers_complete(self) -> None:
        status = self._parser.get_status_code()
        if status < 200:  # The real response follows.
            self._headers.clear()
        elif not self.status:
            self.status = status

    def on_body(self, data: bytes) -> None:
        self._parts.append(data)

    def on_message_complete(self) -> None:
        if self.status and not self.is_complete:
            self.body = b"".join(self._parts)
            self.is_complete = True
        self._parts.clear()
