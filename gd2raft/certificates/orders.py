"""Orders for certificates, and the process that fills them: `python -m gd2raft.certificates.orders`
reads Orders and writes the Issued, a line of JSON each: no secret is in a command line or a file.

It starts often enough to import little.
"""

from __future__ import annotations

import datetime
import json
import sys
import time
from typing import Literal, NamedTuple

EARLIER_S = 24 * 3600.0
"""A certificate is valid from so long before it is made on: clocks differ."""

Purpose = Literal["peers", "services"]


class Order(NamedTuple):
    """`secrets`: what the authority's key follows from. `key`: PEM, "" for a new one.

    `valid_s`: 0 for a certificate without an end. `now`: seconds since 1970.
    `successor`: secrets of the next authority; the certificate is for that one, and has no key.
    """

    pool_id: str
    purpose: Purpose
    secrets: tuple[str, ...]
    name: str
    hosts: tuple[str, ...] = ()
    key: str = ""
    valid_s: float = 0.0
    now: float = 0.0
    successor: tuple[str, ...] = ()


class Issued(NamedTuple):
    """PEM, all of them. `authority`: the certificate that signed `certificate`."""

    key: str
    certificate: str
    authority: str


def fill(order: Order) -> Issued:
    """Raises ValueError for a key that can't be used."""
    from gd2raft.certificates import authority as ca

    authority = ca.Authority(
        order.pool_id, order.purpose, [secret.encode() for secret in order.secrets]
    )
    if order.successor:
        following = ca.Authority(
            order.pool_id, order.purpose, [s.encode() for s in order.successor]
        )
        return Issued("", ca.pem(authority.vouch_for(following)), ca.pem(authority.certificate))
    key = ca.load_key(order.key) if order.key else ca.new_key()
    dates = ca.ALWAYS
    if order.valid_s:
        now = datetime.datetime.fromtimestamp(order.now or time.time(), datetime.UTC)
        earlier, later = (datetime.timedelta(seconds=s) for s in (EARLIER_S, order.valid_s))
        dates = (now - earlier, now + later)
    certificate = authority.issue(key.public_key(), order.name, order.hosts, dates)
    return Issued(
        key=ca.pem(key), certificate=ca.pem(certificate), authority=ca.pem(authority.certificate)
    )


def main() -> None:
    for line in sys.stdin:
        sys.stdout.write(json.dumps(fill(Order(**json.loads(line)))._asdict()) + "\n")
        sys.stdout.flush()


if __name__ == "__main__":
    main()
