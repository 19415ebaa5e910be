"""Issues certificates in a child process, so that the daemon does not load cryptography.

That package is too large to keep in memory for a task that runs about once a month. Starting the
child costs far more than one order, and a first start or a join places several orders within
seconds, so the child stays alive briefly. If cryptography is already loaded, as in a process from
which many peers are forked, it is used directly.
"""

import asyncio
import atexit
import json
import select
import subprocess
import sys
import threading

from gd2raft.certificates.orders import Issued, Order, fill
from gd2raft.process import procfs

TIMEOUT_S, LOOK_S = 60.0, 0.5
"""The time in which the child waits for a disk does not count, because a start depends on it."""
STAYS_S = 5.0


class CannotIssue(Exception):
    """A certificate could not be issued. The message gives the reason."""


class Issuer:
    """Manages the child process. Use it from threads, because its pipes bypass the event loop."""

    def __init__(self, stays_s: float = STAYS_S) -> None:
        self._stays_s = stays_s
        self._lock = threading.RLock()
        self._timer: threading.Timer | None = None
        self.process: subprocess.Popen[bytes] | None = None

    def fill(self, order: Order) -> Issued:
        """Send an order to the child and return the result. Raises CannotIssue."""
        with self._lock:
            if self._timer is not None:
                self._timer.cancel()
            try:
                answer = self._exchange(json.dumps(order._asdict()).encode())
            except OSError as error:
                raise CannotIssue(
                    f"no certificate could be issued: {self.end() or error}; see the daemon's log"
                ) from error
            self._timer = threading.Timer(self._stays_s, self.end)
            self._timer.daemon = True
            self._timer.start()
            return Issued(**json.loads(answer))

    def end(self) -> str:
        """Kill the child and return the last line of its error output."""
        with self._lock:
            if (process := self.process) is None:
                return ""
            self.process = None
            process.kill()
            return process.communicate()[1].decode(errors="replace").strip().rpartition("\n")[2]

    def _exchange(self, line: bytes) -> bytes:
        if self.process is None or self.process.poll() is not None:
            self.end()
            words, pipe = (
                [sys.executable, "-P", "-m", "gd2raft.certificates.orders"],
                subprocess.PIPE,
            )
            self.process = subprocess.Popen(words, stdin=pipe, stdout=pipe, stderr=pipe)
        assert self.process.stdin and self.process.stdout
        self.process.stdin.write(line + b"\n")
        self.process.stdin.flush()
        poll = select.poll()
        poll.register(self.process.stdout, select.POLLIN)
        left_s = TIMEOUT_S
        while not poll.poll(LOOK_S * 1000):
            left_s -= 0.0 if procfs.waits_for_disk(self.process.pid) else LOOK_S
            if left_s <= 0:
                raise TimeoutError(
                    f"the process that issues certificates did not respond within {TIMEOUT_S:.0f} s"
                )
        if not (answer := self.process.stdout.readline()).endswith(b"\n"):
            raise ChildProcessError(
                "the process that issues certificates exited without a response"
            )
        return answer


_issuer = Issuer()
atexit.register(_issuer.end)


async def issue(order: Order) -> Issued:
    """Issue the ordered certificate. Raises CannotIssue."""
    if "cryptography.x509" in sys.modules:
        return fill(order)
    return await asyncio.to_thread(_issuer.fill, order)
