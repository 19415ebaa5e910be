"""Sends ready, stopping and watchdog notifications to systemd (Type=notify).

They are datagrams to the socket named by NOTIFY_SOCKET, and nothing is sent if it is unset. See
sd_notify(3) and sd_watchdog_enabled(3). This module must not depend on what the daemon does.
"""

import asyncio
import contextlib
import os
import socket
import threading
import time
from collections.abc import MutableMapping

from gd2raft.process import procfs

PINGS_PER_PERIOD = 3
"""systemd recommends two. With three, one late tick of a busy loop is not mistaken for a hang."""
MICROSECONDS = 1_000_000


class Supervisor:
    """The connection to systemd, if it started this process.

    `address` is its socket, or "" if there is none. `watchdog_s` is the watchdog timeout, or 0 if
    the watchdog is disabled.

    >>> Supervisor("", 0.0).say("READY=1")
    False
    """

    def __init__(self, address: str, watchdog_s: float) -> None:
        self.address = address
        self.watchdog_s = watchdog_s
        self._is_ready = False

    @classmethod
    def of(cls, environment: MutableMapping[str, str], pid: int) -> Supervisor:
        """Read and remove systemd's variables, so that bricks and hook scripts cannot use them."""
        address = environment.pop("NOTIFY_SOCKET", "")
        period, whose = environment.pop("WATCHDOG_USEC", ""), environment.pop("WATCHDOG_PID", "")
        meant = whose in ("", str(pid)) and period.isascii() and period.isdigit()
        return cls(address, int(period) / MICROSECONDS if address and meant else 0.0)

    def say(self, message: str) -> bool:
        """Send a notification and return whether it was sent.

        This never blocks, so a supervisor that does not read cannot stall the daemon.
        """
        if not self.address:
            return False
        with (
            contextlib.suppress(OSError),
            socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_CLOEXEC) as sock,
        ):
            sock.setblocking(False)
            sock.connect("\0" + self.address[1:] if self.address.startswith("@") else self.address)
            sock.send(message.encode())
            return True
        return False

    async def ping(self) -> None:
        """Ping the watchdog while the event loop runs. Return at once if it is disabled."""
        self._is_ready = True
        while self.watchdog_s:
            self.say("WATCHDOG=1")
            await asyncio.sleep(self.watchdog_s / PINGS_PER_PERIOD)

    def excuse_disk_waits(self) -> None:
        """Keep systemd from killing a daemon that waits for its disk, which a restart cannot help.

        A thread does this, because some writes block the event loop.
        """
        if self.watchdog_s:
            threading.Thread(target=self._excuse, name="watchdog", daemon=True).start()

    def _excuse(self) -> None:
        more_time = f"EXTEND_TIMEOUT_USEC={round(self.watchdog_s * MICROSECONDS)}"
        while True:
            time.sleep(self.watchdog_s / PINGS_PER_PERIOD)
            if self._is_ready:
                if procfs.waits_for_disk(os.getpid()):
                    self.say("WATCHDOG=1")
            elif any(procfs.waits_for_disk(int(each)) for each in os.listdir("/proc/self/task")):
                self.say(more_time)
