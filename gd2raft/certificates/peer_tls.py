"""This peer's key, certificate and TLS settings for connections to other peers.

The files are in the directory `tls` of the state directory, with mode 0600. PEER-ID.key is the key.
POOL-ID.pem, one per pool, holds the peer's certificate followed by the authority's.

Missing files are regenerated, and so is a certificate that is damaged or belongs to another key. A
key that the pool already knows must be restored from a backup instead (peers/membership/standing.py reports
that).

These certificates never expire. The pool's state decides who is a member, and a wrong clock must
not cut a peer off from the others.
"""

import asyncio
import contextlib
import functools
import ssl
from pathlib import Path

from gd2raft.certificates.issuing import CannotIssue, issue
from gd2raft.certificates.orders import Issued, Order
from gd2raft.core.pool.lost_state import BEGIN_ANEW
from gd2raft.durable_files import write_durably
from gd2raft.rpc.link import DialerTls, ListenerTls, key_digest

DIRECTORY = "tls"
CERTIFICATE_END = "-----END CERTIFICATE-----\n"


class PeerTls:
    """The TLS settings for connections between peers.

    `key` is the digest of this peer's public key, by which the pool identifies it. `authority` is
    the digest of the public key of the pool's authority.
    """

    def __init__(self, key_file: Path, certificate_file: Path) -> None:
        """Load the key and the certificates. Raises OSError or ValueError."""
        own, authority, _ = certificate_file.read_text().split(CERTIFICATE_END)
        certificate = ssl.PEM_cert_to_DER_cert(own + CERTIFICATE_END)
        self.key = key_digest(certificate)
        self.authority = key_digest(ssl.PEM_cert_to_DER_cert(authority + CERTIFICATE_END))
        server, client = (
            _context(protocol, certificate_file, key_file, authority + CERTIFICATE_END)
            for protocol in (ssl.PROTOCOL_TLS_SERVER, ssl.PROTOCOL_TLS_CLIENT)
        )
        server.verify_mode = ssl.CERT_OPTIONAL  # An inviting peer has no certificate of this pool.
        server.num_tickets = 0  # Every connection must present its certificate.
        self.listener = ListenerTls(server, certificate)
        self.dialer = DialerTls(pool=client, join=joining())


async def open_tls(state: Path, peer_id: str, pool_id: str, pool_key: str) -> PeerTls:
    """Load this peer's TLS settings, creating any missing files. Raises CannotIssue."""
    key_file, certificate_file = _files(state, peer_id, pool_id)
    try:
        with contextlib.suppress(FileNotFoundError, ssl.SSLError, ValueError):
            return PeerTls(key_file, certificate_file)
        key = key_file.read_text() if key_file.exists() else ""
        order = Order(pool_id=pool_id, purpose="peers", secrets=(pool_key,), name=peer_id, key=key)
        await asyncio.to_thread(_save, await issue(order), key_file, certificate_file)
        return PeerTls(key_file, certificate_file)
    except (CannotIssue, OSError, ValueError) as error:  # SSLError is an OSError.
        raise CannotIssue(
            f"this peer's key or certificate can't be used: {error}. "
            f"If {key_file} is damaged, restore it from a backup; or {BEGIN_ANEW}"
        ) from error


def forget_others(state: Path, peer_id: str, pool_id: str) -> None:
    """Remove the keys and certificates of this peer's former identities."""
    kept = _files(state, peer_id, pool_id)
    for path in (state / DIRECTORY).glob("*"):
        if path.suffix in (".key", ".pem") and path not in kept:
            with contextlib.suppress(OSError):
                path.unlink()


@functools.cache
def joining() -> ssl.SSLContext:
    """Return the TLS settings for a join, which do not verify the other side's certificate.

    A daemon that is not in the pool yet has no meaningful certificate. It is authenticated by a
    shared secret, or by the fingerprint that is shown to the administrator.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context


def _files(state: Path, peer_id: str, pool_id: str) -> tuple[Path, Path]:
    return state / DIRECTORY / f"{peer_id}.key", state / DIRECTORY / f"{pool_id}.pem"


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
    context.check_hostname = False  # A peer is identified by its key, not by its address.
    context.verify_mode = ssl.CERT_REQUIRED
    context.load_cert_chain(certificate_file, key_file)
    context.load_verify_locations(cadata=authority)
    return context
