"""Finds out from a brick's log which clients failed the TLS handshake, and why."""

import os
import re

from gd2raft.core.addresses import canonical

TAIL_BYTES = 256 * 1024
_BEGINS = re.compile(r"ssl_setup_connection_params\].* for peer (\S+):\d+")
_ACCEPTED = "accepted client from"
_CAUSES = {
    "alert unknown ca": "distrusts",
    "alert decrypt error": "distrusts",
    "alert certificate expired": "clock",
    "alert bad certificate": "clock",
    "certificate verify failed": "distrusted",
    "did not return a certificate": "no-files",
    "unexpected eof": "no-files",
    "Cannot authenticate client": "not-allowed",
}
"""Maps OpenSSL and GlusterFS log messages to the keys of reachability.TLS_REFUSALS."""


def in_log(path: str) -> dict[str, str]:
    """Return the `refusals` at the end of a log, or none if it is unreadable. This blocks."""
    try:
        with open(path, "rb") as file:
            file.seek(max(0, os.fstat(file.fileno()).st_size - TAIL_BYTES))
            return refusals(file.read(TAIL_BYTES).decode(errors="replace"))
    except OSError:
        return {}


def refusals(text: str) -> dict[str, str]:
    r"""Return the cause for each address whose last handshake failed.

    An error line contains no address, so it is attributed to the handshake that began last.

    A client that distrusts the brick sends an alert and resets the connection. A busy brick sees
    the reset first and logs nothing, so a handshake without an outcome has failed too. That is
    certain only until a client is accepted, because handshakes can overlap.

    >>> begins = "[socket.c:4287:ssl_setup_connection_params] ... for peer 10.0.0.2:49149\n"
    >>> refusals(begins + "SSL routines::tlsv1 alert unknown ca")
    {'10.0.0.2': 'distrusts'}
    >>> refusals(begins + "accepted client from CTX_ID\nSSL routines::unexpected eof")
    {}
    """
    found: dict[str, str] = {}
    begun_since_accept: set[str] = set()
    client = ""
    for line in text.splitlines():
        if begun := _BEGINS.search(line):
            found.pop(client := canonical(begun[1]), None)
            begun_since_accept.add(client)
        elif _ACCEPTED in line:
            found.pop(client, None)
            begun_since_accept.clear()
            client = ""
        elif client and (cause := next((c for marker, c in _CAUSES.items() if marker in line), "")):
            found.setdefault(client, cause)
    return dict.fromkeys(begun_since_accept, "broke-off") | found
