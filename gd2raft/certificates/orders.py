"""Orders for certificates, and the program that fulfils them.

`python -m gd2raft.certificates.orders` reads one Order per line and writes one Issued per line,
both as JSON. No secret ever appears on a command line or in a file. The module imports little,
because it is started often.
"""

import datetime
import json
import sys
import time
from typing import Literal, NamedTuple

lazy from gd2raft.certificates import authority as ca

EARLIER_S = 24 * 3600.0
"""Certificates are backdated by this long to allow for clock differences."""

Purpose = Literal["peers", "services"]


class Order(NamedTuple):
    """A request for a certificate.

    The authority's key is derived from `secrets`. `key` is a private key in PEM format, or "" to
    generate one. `valid_s` is 0 for a certificate that never expires. `now` is in seconds since the
    epoch.

    If `successor` holds the secrets of the next authority, the certificate is issued for that
    authority and no key is returned. `https` marks the authority that HTTPS clients trust.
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
    https: bool = False


class Issued(NamedTuple):
    """The result, in PEM format. `authority` is the certificate that signed `certificate`."""

    key: str
    certificate: str
    authority: str


def fill(order: Order) -> Issued:
    """Issue the ordered certificate. Raise ValueError if the order's key is unusable."""
    authority = ca.Authority(
        order.pool_id,
        order.purpose,
        [secret.encode() for secret in order.secrets],
        https=order.https,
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
