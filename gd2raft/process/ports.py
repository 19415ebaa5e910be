"""Chooses a free TCP port for a brick: its previous port, or else the next one in the range.

These functions block briefly. This module does not depend on processes.
"""

import errno
import itertools
import random
import socket
import threading
from collections.abc import Collection

from gd2raft.process.specs import Refusal

_BUSY = (errno.EADDRINUSE, errno.EACCES)


class PortRange:
    """Allocates the ports from `low` to `high` in rotation.

    Bricks that start together have not bound their ports yet, so a random choice from a narrow
    range would often collide.
    """

    def __init__(self, low: int, high: int) -> None:
        self._low = low
        self._high = high
        self._next = random.randint(low, high)  # Several daemons may share a machine.
        self._lock = threading.Lock()

    def choose(self, address: str, preferred: int, taken: Collection[int]) -> int:
        """Return a port that is free on `address` (empty for all) and not in `taken`.

        If another process binds it before the brick does, the next start chooses a different one.
        Raises Refusal.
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
            "each brick needs its own port; widen the range in the configuration and restart the "
            "daemon, or run `ss -tlnp` to see what uses the ports",
        )


def is_free(address: str, port: int) -> bool:
    """Return whether the port can be bound in the way that glusterfsd binds it.

    Raises Refusal if the address does not belong to this machine.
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
        raise Refusal(
            f"{address} is not an address: {error}", "correct clientaddress in the configuration"
        ) from error
    except OSError as error:
        if error.errno in _BUSY:
            return False
        raise Refusal(
            f"cannot bind {address}:{port}: {error.strerror}",
            "clientaddress must be an address of this machine",
        ) from error
