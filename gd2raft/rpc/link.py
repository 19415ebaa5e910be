"""The TLS details of a connection: the other end's public key, and the handshake's channel binding.

A peer is identified by the digest of its public key, which outlives its certificates. The digest is
the SHA-256 of the SubjectPublicKeyInfo, as in RFC 7469 and in Kubernetes'
--discovery-token-ca-cert-hash.
"""

import asyncio
import hashlib
import ssl
from collections.abc import Iterator
from dataclasses import dataclass, field

VERSION_TAG = 0xA0
PUBLIC_KEY_FIELD = 5  # Its position in a tbsCertificate, after the version (RFC 5280, 4.1).
UNUSABLE = "the TLS certificate of a peer cannot be used"
CHECK_PORT = "check that the program at the other end is a gd2raft daemon"


@dataclass(frozen=True)
class Link:
    """The TLS details of one connection.

    `key` is the digest of the other end's public key, or empty if it presented no certificate.
    `binding` is the digest of the listener's certificate (RFC 5929, tls-server-end-point), or empty
    without TLS. `guest_key` is the key that the dialer proved instead of the pool key, if any.
    """

    tls: bool = False
    key: str = ""
    binding: bytes = b""
    guest_key: bytes = field(default=b"", repr=False)


CLEAR = Link()


@dataclass(frozen=True)
class ListenerTls:
    """A listener's TLS context, and the DER form of the certificate that it presents."""

    context: ssl.SSLContext
    certificate: bytes


@dataclass(frozen=True)
class DialerTls:
    """A dialer's TLS contexts.

    `pool` is for members of the pool. `join` is for a daemon that is not in a pool yet, whose
    certificate is therefore unknown.
    """

    pool: ssl.SSLContext
    join: ssl.SSLContext


def link_of(transport: asyncio.BaseTransport, own_certificate: bytes | None = None) -> Link:
    """Return a transport's TLS details. Only the listener passes `own_certificate`."""
    channel = transport.get_extra_info("ssl_object")
    if channel is None:
        return CLEAR
    theirs: bytes | None = channel.getpeercert(binary_form=True)
    listeners = own_certificate or theirs or b""
    return Link(True, key_digest(theirs) if theirs else "", hashlib.sha256(listeners).digest())


def key_digest(certificate: bytes) -> str:
    """Return the digest of the public key in a DER certificate that OpenSSL has already parsed.

    Raises ValueError. The DER is parsed here because a library for it would be larger than the rest
    of the daemon.
    """
    fields = [whole for whole, _ in _elements(_first(_first(certificate)))]
    if fields and fields[0][0] == VERSION_TAG:
        del fields[0]
    if len(fields) <= PUBLIC_KEY_FIELD:
        raise ValueError(f"{UNUSABLE}: it has no public key; {CHECK_PORT}")
    return hashlib.sha256(fields[PUBLIC_KEY_FIELD]).hexdigest()


def _first(data: bytes) -> bytes:
    """Return the content of the first DER value in `data`."""
    for _, content in _elements(data):
        return content
    raise ValueError(f"{UNUSABLE}: it is malformed (an empty DER value); {CHECK_PORT}")


def _elements(data: bytes) -> Iterator[tuple[bytes, bytes]]:
    """Yield the complete encoding and the content of each consecutive DER value in `data`."""
    at = 0
    while at < len(data):
        if at + 2 > len(data):
            raise ValueError(f"{UNUSABLE}: it is malformed (a DER value is cut off); {CHECK_PORT}")
        size, begin = data[at + 1], at + 2
        if size & 0x80:
            digits = size & 0x7F
            if not 0 < digits <= 4:
                raise ValueError(
                    f"{UNUSABLE}: it is malformed (a DER value has no definite length); "
                    f"{CHECK_PORT}"
                )
            size, begin = int.from_bytes(data[begin : begin + digits], "big"), begin + digits
        end = begin + size
        if end > len(data):
            raise ValueError(f"{UNUSABLE}: it is malformed (a DER value is cut off); {CHECK_PORT}")
        yield data[at:end], data[begin:end]
        at = end
