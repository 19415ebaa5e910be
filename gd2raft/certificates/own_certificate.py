"""The administrator's own certificate for HTTPS, from the keys cert-file and key-file."""

import os
import ssl
from datetime import datetime, timedelta
from pathlib import Path

import structlog
lazy from cryptography import x509

EXPIRES_SOON = timedelta(weeks=3)

log = structlog.get_logger("certificates")


def server_context(certificate_file: str, key_file: str | None = None) -> ssl.SSLContext:
    """Load the TLS settings for HTTPS. Raises OSError or ValueError."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.load_cert_chain(certificate_file, key_file, password=_refuse_passphrase)
    return context


def _refuse_passphrase() -> str:
    """Keep OpenSSL from waiting for a passphrase on the terminal."""
    raise ValueError("the key is protected by a passphrase")


def problem(certificate_file: str, key_file: str, now: datetime) -> str:
    """Return why the files need the administrator's attention, or "" if they do not."""
    try:
        Path(key_file).stat()  # OpenSSL's error does not name the missing file.
        certificate = x509.load_pem_x509_certificate(Path(certificate_file).read_bytes())
        server_context(certificate_file, key_file)
    except (OSError, ValueError) as error:
        return (
            f"cert-file {certificate_file} and key-file {key_file} cannot be used "
            f"({_reason(error)}), so HTTPS uses the previous certificate or the pool's"
        )
    begins, ends = certificate.not_valid_before_utc, certificate.not_valid_after_utc
    if now < begins:
        return f"cert-file {certificate_file} is not valid before {begins:%Y-%m-%d %H:%M} UTC"
    # A short-lived certificate is normally renewed when a third of its lifetime is left.
    if ends - now < min(EXPIRES_SOON, (ends - begins) / 4):
        verb = "expired" if ends < now else "expires"
        return f"cert-file {certificate_file} {verb} on {ends:%Y-%m-%d %H:%M} UTC"
    return ""


def _reason(error: OSError | ValueError) -> str:
    if isinstance(error, OSError) and error.filename:
        return f"{error.filename}: {error.strerror}"
    return "both must be in PEM format, and the key must match and have no passphrase"


class OwnCertificate:
    """Loads the two files, and loads them again whenever one of them changes."""

    def __init__(self, certificate_file: str, key_file: str) -> None:
        self._files = certificate_file, key_file
        self._versions: list[tuple[int, int] | None] = []
        self._context: ssl.SSLContext | None = None

    def context(self) -> ssl.SSLContext | None:
        """Return the last usable certificate, or None if the files have never been usable.

        A renewal replaces one file after the other, so they may briefly not match.
        """
        versions = [_version(file) for file in self._files]
        if versions != self._versions:
            self._versions = versions
            try:
                self._context = server_context(*self._files)
                log.info("loaded the certificate for HTTPS", file=self._files[0])
            except (OSError, ValueError) as error:
                log.error(
                    "cannot use cert-file and key-file, so HTTPS keeps its previous certificate",
                    files=list(self._files),
                    why=str(error),
                    hint="both files must be in PEM format, and the key must match the "
                    "certificate and have no passphrase",
                )
        return self._context


def _version(file: str) -> tuple[int, int] | None:
    try:
        found = os.stat(file)
    except OSError:
        return None
    return found.st_ino, found.st_ctime_ns
