"""Measures how long the stock `gluster` waits for a daemon, with a relay in front of its socket.

The command's own startup and exit take a hundred times as long as most replies, and vary by half.
"""

import select
import socket
import time
from collections.abc import Sequence
from concurrent.futures import Future, ThreadPoolExecutor

from bench.rig.namespaces import Host
from bench.rig.theirs import SOCKET

RELAY = "/run/relay.socket"
LOOK_S = 0.05


def answer_time(host: Host, words: Sequence[str]) -> float:
    """Return the total seconds that the command waits for replies.

    If it makes no call, return its whole run time. Raises the same errors as Host.run.
    """
    path = host.path(RELAY)
    path.unlink(missing_ok=True)
    with socket.socket(socket.AF_UNIX) as listener, ThreadPoolExecutor(1) as thread:
        listener.bind(str(path))
        listener.listen()

        def run() -> float:
            began = time.perf_counter()
            host.run([words[0], f"--glusterd-sock={RELAY}", *words[1:]])
            return time.perf_counter() - began

        running, waited_s = thread.submit(run), 0.0
        while not running.done():
            if select.select([listener], [], [], LOOK_S)[0]:
                with listener.accept()[0] as command, socket.socket(socket.AF_UNIX) as daemon:
                    daemon.connect(str(host.path(SOCKET)))
                    waited_s += _relay(command, daemon, running)
        whole_s = running.result()
    return waited_s or whole_s


def _relay(command: socket.socket, daemon: socket.socket, running: Future[float]) -> float:
    """Forward data until either side closes its connection."""
    waited_s = since = 0.0
    while not running.done():
        for source in select.select([command, daemon], [], [], LOOK_S)[0]:
            try:
                data = source.recv(1 << 20)
                now = time.perf_counter()
                (daemon if source is command else command).sendall(data)
            except ConnectionError:
                return waited_s
            if not data:
                return waited_s
            if source is daemon:
                waited_s += now - since
            since = now
    return waited_s
