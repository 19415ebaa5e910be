"""What TLS says of a connection: whose public key is at the other end, and what binds the proofs of
the handshake to this very connection.

A peer is known by the digest of its public key (SHA-256 of its SubjectPublicKeyInfo, as in RFC 7469
and in Kubernetes' --discovery-token-ca-cert-hash): that outlives its certificates.
"""

from __future__ import annotations

import asyncio
import hashlib
import ssl
from collections.abc import Iterator
from dataclasses import dataclass, field

VERSION_TAG = 0xA0
PUBLIC_KEY_FIELD = 5  # of a tbsCertificate, behind its version (RFC 5280, 4.1)


@dataclass(frozen=True)
class Link:
    """`key`: digest of the other end's public key, "" when it showed no certificate.

    `binding`: digest of the listener's certificate (RFC 5929, tls-server-end-point); empty without
    TLS. `guest_key`: what the dialer proved in place of the pool's key, if it did.
    """

    tls: bool = False
    key: str = ""
    binding: bytes = b""
    guest_key: bytes = field(default=b"", repr=False)


CLEAR = Link()


@dataclass(frozen=True)
class ListenerTls:
    """`certificate`: the DER form of the one that `context` shows."""

    context: ssl.SSLContext
    certificate: bytes


@dataclass(frozen=True)
class DialerTls:
    """`pool`: for members of the pool. `join`: for a daemon that is in none yet, so that nothing is
    known of its certificate.
    """

    pool: ssl.SSLContext
    join: ssl.SSLContext


def link_of(transport: asyncio.BaseTransport, own_certificate: bytes | None = None) -> Link:
    """`own_certificate`: on the listening side."""
    channel = transport.get_extra_info("ssl_object")
    if channel is None:
        return CLEAR
    theirs: bytes | None = channel.getpeercert(binary_form=True)
    listeners = own_certificate or theirs or b""
    return Link(True, key_digest(theirs) if theirs else "", hashlib.sha256(listeners).digest())


def key_digest(certificate: bytes) -> str:
    """Of the public key in a certificate in DER, which OpenSSL has read before. ValueError.

    By hand, since the library for it would be larger than the rest of the daemon.
    """
    fields = [whole for whole, _ in _elements(_first(_first(certificate)))]
    if fields and fields[0][0] == VERSION_TAG:
        del fields[0]
    if len(fields) <= PUBLIC_KEY_FIELD:
        raise ValueError("a certificate without a public key")
    return hashlib.sha256(fields[PUBLIC_KEY_FIELD]).hexdigest()


def _first(data: bytes) -> bytes:
    """Content of the first DER value in `data`."""
    for _, content in _elements(data):
        return content
    raise ValueError("an empty DER value")


def _elements(data: bytes) -> Iterator[tuple[bytes, bytes]]:
    """(whole, content) of the DER values that follow each other in `data`."""
    at = 0
    while at < len(data):
        if at + 2 > len(data):
            raise ValueError("a DER value is cut off")
        size, begin = data[at + 1], at + 2
        if size & 0x80:
            digits = size & 0x7F
            if not 0 < digits <= 4:
                raise ValueError("a DER value without a definite length")
            size, begin = int.from_bytes(data[begin : begin + digits], "big"), begin + digits
        end = begin + size
        if end > len(data):
            raise ValueError("a DER value is cut off")
        yield data[at:end], data[begin:end]
        at = end
