"""Scrapes as Prometheus sends them, and the least that answering one can cost."""

from __future__ import annotations

import contextlib
import http.client
import socket
import subprocess
import sys
import time
from collections.abc import Iterator

from bench.rig.sides import NotDone

HEADERS = {
    "User-Agent": "Prometheus/2.42.0",
    "Accept": "application/openmetrics-text;version=1.0.0,text/plain;version=0.0.4;q=0.5,*/*;q=0.1",
    "Accept-Encoding": "gzip",
    "X-Prometheus-Scrape-Timeout-Seconds": "10",
}
BARE_SERVER = """
import _socket, sys
reply = sys.stdin.buffer.read()
sock = _socket.socket(fileno=_socket.socket(fileno=int(sys.argv[1]))._accept()[0])
while sock.recv(400):
    sock.sendall(reply)
"""


class Target:
    """A process that is scraped over one kept connection."""

    def __init__(self, pid: int, host: str, port: int) -> None:
        self._clock = ~pid << 3 | 2  # what clock_getcpuclockid(3) gives
        self._connection = http.client.HTTPConnection(host, port, timeout=30)

    def cpu_s(self) -> float:
        """Return the CPU time. Reading /proc for a thousand targets would take much of a window."""
        return time.clock_gettime(self._clock)

    def scrape(self) -> bytes:
        self._connection.request("GET", "/metrics", headers=HEADERS)
        if b"gd2raft_quorum" not in (body := self._connection.getresponse().read()):
            raise NotDone(f"{self._connection.host} tells no metrics")
        return body

    def close(self) -> None:
        self._connection.close()


@contextlib.contextmanager
def bare_server(body: bytes) -> Iterator[Target]:
    """A Python process that only wakes up, reads, and writes this: no event loop, no figures."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        words = [sys.executable, "-S", "-c", BARE_SERVER, str(listener.fileno())]
        with subprocess.Popen(words, stdin=subprocess.PIPE, pass_fds=[listener.fileno()]) as server:
            try:
                assert server.stdin
                with server.stdin as pipe:
                    pipe.write(
                        b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%b" % (len(body), body)
                    )
                with contextlib.closing(Target(server.pid, *listener.getsockname())) as target:
                    yield target
            finally:
                server.kill()
