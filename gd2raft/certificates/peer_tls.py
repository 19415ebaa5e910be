"""This peer's key and certificate for talking to others of its pool, and the TLS settings made of
them.

In the folder `tls` of the state folder, mode 0600: PEER-ID.key, and for each pool POOL-ID.pem, the
certificate with that of the authority behind it. What is missing is made anew, and so is a
certificate that is damaged or of another key; but a key that the pool knows already has to be
restored (peers/standing.py says so). These certificates have no date: who is a member stands in the
pool's state, and a wrong clock must not part a peer from the others.
"""

from __future__ import annotations

import contextlib
import functools
import ssl
from pathlib import Path

from gd2raft.certificates.issuing import CannotIssue, issue
from gd2raft.certificates.orders import Issued, Order
from gd2raft.core.pool.lost_state import BEGIN_ANEW
from gd2raft.durable_files import write_durably
from gd2raft.rpc.link import DialerTls, ListenerTls, key_digest

FOLDER = "tls"
CERTIFICATE_END = "-----END CERTIFICATE-----\n"


class PeerTls:
    """`key`: digest of this peer's public key, by which the pool knows it; `authority`: of the
    pool's authority.
    """

    def __init__(self, key_file: Path, certificate_file: Path) -> None:
        """Raises OSError, ValueError."""
        own, authority, _ = certificate_file.read_text().split(CERTIFICATE_END)
        certificate = ssl.PEM_cert_to_DER_cert(own + CERTIFICATE_END)
        self.key = key_digest(certificate)
        self.authority = key_digest(ssl.PEM_cert_to_DER_cert(authority + CERTIFICATE_END))
        server, client = (
            _context(protocol, certificate_file, key_file, authority + CERTIFICATE_END)
            for protocol in (ssl.PROTOCOL_TLS_SERVER, ssl.PROTOCOL_TLS_CLIENT)
        )
        server.verify_mode = ssl.CERT_OPTIONAL  # who invites this peer has none of its pool
        server.num_tickets = 0  # each connection shows who it is
        self.listener = ListenerTls(server, certificate)
        self.dialer = DialerTls(pool=client, join=joining())


async def open_tls(state: Path, peer_id: str, pool_id: str, pool_key: str) -> PeerTls:
    """With what is there, or what is made now. Raises CannotIssue."""
    key_file, certificate_file = _files(state, peer_id, pool_id)
    try:
        with contextlib.suppress(FileNotFoundError, ssl.SSLError, ValueError):
            return PeerTls(key_file, certificate_file)
        key = key_file.read_text() if key_file.exists() else ""
        order = Order(pool_id=pool_id, purpose="peers", secrets=(pool_key,), name=peer_id, key=key)
        _save(await issue(order), key_file, certificate_file)
        return PeerTls(key_file, certificate_file)
    except (CannotIssue, OSError, ValueError) as error:  # an SSLError is an OSError
        raise CannotIssue(
            f"this peer's key or certificate can't be used: {error}. "
            f"If {key_file} is damaged, restore it from a backup; or {BEGIN_ANEW}"
        ) from error


def forget_others(state: Path, peer_id: str, pool_id: str) -> None:
    """Remove the keys and certificates of identities that this peer had."""
    kept = _files(state, peer_id, pool_id)
    for path in (state / FOLDER).glob("*"):
        if path.suffix in (".key", ".pem") and path not in kept:
            with contextlib.suppress(OSError):
                path.unlink()


@functools.cache
def joining() -> ssl.SSLContext:
    """For a daemon of no pool yet: its certificate says nothing, the secret that both know does, or
    the fingerprint that the administrator is told.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context


def _files(state: Path, peer_id: str, pool_id: str) -> tuple[Path, Path]:
    return state / FOLDER / f"{peer_id}.key", state / FOLDER / f"{pool_id}.pem"


def _save(issued: Issued, key_file: Path, certificate_file: Path) -> None:
    key_file.parent.mkdir(mode=0o700, exist_ok=True)
    if not key_file.exists():
        write_durably(key_file, issued.key.encode())
    write_durably(certificate_file, (issued.certificate + issued.authority).encode())


def _context(
    protocol: int, certificate_file: Path, key_file: Path, authority: str
) -> ssl.SSLContext:
    context = ssl.SSLContext(protocol)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.check_hostname = False  # a peer is known by its key, wherever it is
    context.verify_mode = ssl.CERT_REQUIRED
    context.load_cert_chain(certificate_file, key_file)
    context.load_verify_locations(cadata=authority)
    return context
