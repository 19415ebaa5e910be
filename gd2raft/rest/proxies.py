"""Determines who sent a request and how safely it travelled, also through a reverse proxy.

A proxy on the peer connects from a local address, although its client may be anywhere. A forwarded
request is therefore private only if the proxy states that its client used HTTPS. These headers
never authenticate anyone. A client that forges them can only expose its own traffic.
"""

import re
from collections.abc import Mapping
from typing import NamedTuple

from gd2raft.core.addresses import ip_address

PROXY_HEADERS = (
    "Forwarded",
    "Via",
    "X-Forwarded-For",
    "X-Forwarded-Host",
    "X-Forwarded-Proto",
    "X-Real-IP",
)
PROXY_HINT = "a reverse proxy must use HTTPS and send `X-Forwarded-Proto: https`"
_PROTO = re.compile(r'\bproto="?([a-z]+)')


class Sender(NamedTuple):
    """The client of a request. `private` means that nobody on the network can read the traffic."""

    address: str | None
    encrypted: bool
    private: bool
    forwarded: bool = False


def sender_of(hop: Sender, headers: Mapping[str, str], *, local: bool, http_1_0: bool) -> Sender:
    """Return the original client of a request that arrived from `hop`.

    `local` means that the hop is on this machine. Only then is the forwarded address believed.
    """
    # By default nginx adds no header, but it is the only common client that sends this combination.
    like_nginx = local and http_1_0 and headers.get("Connection") == "close"
    if not like_nginx and not any(name in headers for name in PROXY_HEADERS):
        return hop
    schemes = _schemes(headers)
    safe = hop.private and schemes == {"https"}
    client = headers.get("X-Forwarded-For", "").rpartition(",")[2].strip()
    believed = local and "%" not in client and ip_address(client) is not None
    return Sender(
        address=client if believed else hop.address,
        encrypted=safe or (hop.encrypted and not schemes),
        private=safe,
        forwarded=True,
    )


def _schemes(headers: Mapping[str, str]) -> set[str]:
    listed = headers.get("X-Forwarded-Proto", "").lower().replace(",", " ").split()
    return {*listed, *_PROTO.findall(headers.get("Forwarded", "").lower())}
