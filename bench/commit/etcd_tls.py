"""etcd with its own TLS, as strong as ours: mutual, P-256, between members and from clients."""

import secrets
import ssl
from collections.abc import Sequence
from pathlib import Path


def write_certificate(path: Path, addresses: Sequence[str]) -> None:
    """Key and certificate in one file, for all members and the client; the CA's beside it."""
    from gd2raft.certificates import authority

    ca = authority.Authority("etcd", "bench", [secrets.token_bytes(32)])
    key = authority.new_key()
    # A member's certificate must name the address that it dials from.
    certificate = ca.issue(key.public_key(), "etcd", [*addresses, "127.0.0.1"])
    path.write_text(authority.pem(certificate) + authority.pem(key))
    path.with_suffix(".ca").write_text(authority.pem(ca.certificate))


def options(certificate: Path) -> dict[str, str]:
    """Return etcd's command-line options for TLS."""
    for_clients = {
        "cert-file": str(certificate),
        "key-file": str(certificate),
        "trusted-ca-file": str(certificate.with_suffix(".ca")),
        "client-cert-auth": "true",
    }
    return for_clients | {f"peer-{name}": value for name, value in for_clients.items()}


def context(certificate: Path, protocol: str = "http/1.1") -> ssl.SSLContext:
    """Return a client's TLS context."""
    made = ssl.create_default_context(cafile=certificate.with_suffix(".ca"))
    made.load_cert_chain(certificate)
    made.set_alpn_protocols([protocol])
    return made
