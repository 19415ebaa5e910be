"""Locates and validates the TLS certificates of this machine's bricks and clients.

GlusterFS starts a brick even without usable certificates, and the brick then refuses every client.
"""

import functools
import re
import ssl
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path

lazy from cryptography import x509

from gd2raft.core import model
from gd2raft.core.options.option_values import truth
from gd2raft.core.security import volume_authority
from gd2raft.process import installed
from gd2raft.rpc.link import key_digest

SERVER, CLIENT = "server.ssl", "client.ssl"
FILES = {"ssl.own-cert": "pem", "ssl.private-key": "key", "ssl.ca-list": "ca"}
USUAL_DIRECTORY = "/etc/ssl"
"""The directory in which published guides put the certificates."""
SECURE_ACCESS = Path("/var/lib/glusterd/secure-access")
"""If this file exists, GlusterFS processes use TLS on port 24007 with the machine's own files."""
OF_A_POOL = b"gd2raft services"
"""A string that appears in the name of every certificate authority that a pool creates."""
_PEM = re.compile(f"{ssl.PEM_HEADER}.*?{ssl.PEM_FOOTER}", re.DOTALL)


def trouble(options: Mapping[str, str]) -> str:
    """Return why this machine cannot use TLS for a volume with these options.

    Return "" if it can, or if the volume does not use TLS.
    """
    if not any(truth(options.get(name, "")) for name in (SERVER, CLIENT)):
        return ""
    paths = paths_of(options)
    for name, path in paths.items():
        if path and not Path(path).is_file():
            return f"{path} does not exist{_elsewhere(path, name)}"
    certificate, key, authority = paths.values()
    return _unusable(certificate, key, authority) if all(paths.values()) else ""


def paths_of(options: Mapping[str, str]) -> dict[str, str]:
    """Return the paths of the certificate, the key and the authorities, by option."""
    return {name: options.get(name) or _default(end) for name, end in FILES.items()}


def secure_access_trouble() -> str:
    """Return why secure-access stops local processes from reaching a daemon, or ""."""
    if SECURE_ACCESS.exists() and (why := trouble({SERVER: "on"})):
        return (
            f"{SECURE_ACCESS} makes GlusterFS use TLS to reach the daemon, but {why}. No brick "
            "can start until you fix that or remove secure-access"
        )
    return ""


def client_issuers(view: model.View) -> list[str] | None:
    """Return the certificates that have issued those of valid clients, or None if unknown."""
    if (authority := volume_authority.find(view)) is None:
        return []
    if not authority.root:
        return None  # Version 0.2.0 did not record clients.
    return [client.issuer for client in volume_authority.valid_clients(view, authority)]


def secure_access_outdated(valid_issuers: Sequence[str] | None) -> str:
    """Return a problem if the secure-access files come from an earlier authority of the pool.

    Local self-heal and mounts would then fail on volumes that use the pool's certificates.
    """
    if valid_issuers is None or not SECURE_ACCESS.exists():
        return ""
    try:
        shown = _certificates(Path(path := _default("pem")).read_text())
    except OSError, ValueError:
        return ""  # secure_access_trouble reports this.
    issuers = {key_digest(der) for issuer in valid_issuers for der in _certificates(issuer)}
    if not any(OF_A_POOL in der for der in shown) or issuers & set(map(key_digest, shown)):
        return ""
    return (
        f"secure-access needs files from the pool's current certificate authority, but {path} "
        "comes from an earlier one. Replace the three files on all peers and clients together "
        "(gd2 client certificate NAME)"
    )


def _certificates(text: str) -> list[bytes]:
    """Return the certificates of a PEM text in DER form. Raises ValueError."""
    return [ssl.PEM_cert_to_DER_cert(pem) for pem in _PEM.findall(text)]


def secure_access_context() -> ssl.SSLContext:
    """Return the TLS context that glusterd would use for secure-access. Raises OSError."""
    certificate, key, authority = map(_default, FILES.values())
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.num_tickets = 0
    context.verify_mode = ssl.CERT_REQUIRED
    context.load_cert_chain(certificate, key, password="")
    context.load_verify_locations(authority)
    return context


def certificate_ends(options: Mapping[str, str]) -> float:
    """Return when this machine's certificate for the volume expires, in epoch seconds.

    Return 0 if there is none or it cannot be read. `trouble` then gives the reason.
    """
    if not truth(options.get(SERVER, "")):
        return 0.0
    path = options.get("ssl.own-cert") or _default(FILES["ssl.own-cert"])
    try:
        return _ends(path).timestamp() if path else 0.0
    except OSError, ValueError:
        return 0.0


def _elsewhere(path: str, option: str) -> str:
    usual = Path(USUAL_DIRECTORY) / Path(path).name
    if not usual.is_file():
        return ""
    return (
        f", which is where GlusterFS looks for it, but {usual} does. Link it (ln -s {usual} "
        f"{path}) or set {option}"
    )


def _unusable(certificate: str, key: str, authority: str) -> str:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    try:
        context.load_cert_chain(certificate, key, password="")
    except (OSError, ValueError) as error:
        return f"{certificate} and {key} cannot be used together: {_reason(error)}"
    try:
        context.load_verify_locations(authority)
    except OSError as error:
        return f"{authority} cannot be used: {_reason(error)}"
    return _expired(certificate)


def _reason(error: Exception) -> str:
    return getattr(error, "reason", None) or getattr(error, "strerror", None) or str(error)


def _ends(path: str) -> datetime:
    """Return the certificate's expiry time. Raises OSError or ValueError."""
    return x509.load_pem_x509_certificate(Path(path).read_bytes()).not_valid_after_utc


def _expired(path: str) -> str:
    until = _ends(path)
    return f"{path} expired on {until:%Y-%m-%d}" if until < datetime.now(UTC) else ""


@functools.cache
def _default(end: str) -> str:
    """Return the default path that is compiled into GlusterFS's transport, or "" if unknown."""
    if (xlators := installed.xlator_directory()) is None:
        return ""
    try:
        transport = (xlators.parent / "rpc-transport" / "socket.so").read_bytes()
    except OSError:
        return ""
    found = re.search(rb"/[\x21-\x7e]*/glusterfs\." + end.encode() + rb"(?=\0)", transport)
    return found[0].decode() if found else ""
