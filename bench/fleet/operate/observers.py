"""Watches from outside the daemons: the bricks' disks during a drain, and a person's inbox."""

import contextlib
import json
import threading
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler
from socketserver import TCPServer
from typing import Any

from bench.fleet.operate.files import has_fixed_files
from bench.fleet.operate.site import Brick, ZonedSite
from bench.rig.namespaces import Host

SAMPLE_S = 0.5
INBOX_PORT = 8080


class MoveWatch:
    """Counts the moves of each position in a set, and the most copies that a set has lacked."""

    def __init__(self, site: ZonedSite) -> None:
        self.moves = Counter[tuple[str, int]]()
        self.most_lacking = 0
        self._site = site
        self._last: dict[tuple[str, int], Brick] = {}
        self._complete: set[Brick] = set()

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        ended = threading.Event()

        def keep_sampling() -> None:
            while not ended.wait(SAMPLE_S):
                self._sample()

        self._sample()
        with ThreadPoolExecutor(1) as thread:
            sampling = thread.submit(keep_sampling)
            try:
                yield
            finally:
                ended.set()
        sampling.result()
        self._sample()

    def lacking_now(self) -> list[Brick]:
        """Return the bricks that lacked data in the latest sample."""
        return [brick for brick in list(self._last.values()) if brick not in self._complete]

    def _sample(self) -> None:
        for each in self._site.sets():  # Each volume has one set.
            for position, brick in enumerate(each.bricks):
                if brick not in self._complete and has_fixed_files(brick, each.data):
                    self._complete.add(brick)
                key = (each.volume, position)
                if self._last.get(key, brick) != brick:
                    self.moves[key] += 1
                self._last[key] = brick
            lacking = sum(brick not in self._complete for brick in each.bricks)
            self.most_lacking = max(self.most_lacking, lacking)


@contextlib.contextmanager
def inbox(host: Host) -> Iterator[tuple[str, list[dict[str, Any]]]]:
    """Receive alerts on a machine of the rig. Yield their URL, and the list that collects them."""
    messages: list[dict[str, Any]] = []

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            messages.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
            self.send_response(200)
            self.send_header("Content-Length", "0")
            self.end_headers()

        def log_message(self, *_: Any) -> None:
            """Keep requests out of the benchmark's output."""

    with host.network():
        server = TCPServer((host.address, INBOX_PORT), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    try:
        yield f"json://{host.address}:{INBOX_PORT}/", messages
    finally:
        server.shutdown()
        server.server_close()
