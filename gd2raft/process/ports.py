"""A free TCP port for a brick: the one it had, else the next one of its range.

Blocks for a moment; knows no processes.
"""

from __future__ import annotations

import errno
import itertools
import random
import socket
import threading
from collections.abc import Collection

from gd2raft.process.specs import Refusal

_BUSY = (errno.EADDRINUSE, errno.EACCES)


class PortRange:
    """Ports from `low` to `high`, given out in turn: bricks that start together have not bound
    theirs yet, and in a narrow range chance would often give two of them the same.
    """

    def __init__(self, low: int, high: int) -> None:
        self._low = low
        self._high = high
        self._next = random.randint(low, high)  # daemons may share a machine
        self._lock = threading.Lock()

    def choose(self, address: str, preferred: int, taken: Collection[int]) -> int:
        """One that nobody has bound on `address` (empty: all addresses) and that isn't in `taken`.

        Somebody may take it before the brick does: the next start then takes another. Raises Refusal.
        """
        low, high = self._low, self._high
        if low <= preferred <= high and preferred not in taken and is_free(address, preferred):
            return preferred
        with self._lock:
            for port in itertools.chain(range(self._next, high + 1), range(low, self._next)):
                if port not in taken and is_free(address, port):
                    self._next = port + 1
                    return port
        raise Refusal(
            f"no free port on {address or 'this machine'} from baseport {low} to maxport {high}",
            "each brick needs one: widen the range in the configuration and restart the daemon; `ss -tlnp` shows who has them",
        )


def is_free(address: str, port: int) -> bool:
    """Can it be bound the way glusterfsd binds it?

    Raises Refusal when the address isn't this machine's.
    """
    try:
        family, kind, proto, _, where = socket.getaddrinfo(
            address or "0.0.0.0", port, type=socket.SOCK_STREAM
        )[0]
        with socket.socket(family, kind, proto) as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            probe.bind(where)
            return True
    except socket.gaierror as error:
        raise Refusal(f"{address} is not an address: {error}", "correct clientaddress") from error
    except OSError as error:
        if error.errno in _BUSY:
            return False
        raise Refusal(
            f"can't bind {address}:{port}: {error.strerror}",
            "clientaddress must be an address of this machine",
        ) from error
