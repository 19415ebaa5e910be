"""Explain why a daemon's certificate is not trusted, and how to fix each cause."""

import re
import ssl
import time

CA_FILE = "tls/services/ca.pem from the state directory of a peer"
IF_OWN = "If the server has its own certificate (cert-file or a reverse proxy)"
WHICH_CA = f"a copy of {CA_FILE}. {IF_OWN}, give the CA that issued it instead"
OLD_AUTHORITY = (
    "the pool has a new certificate authority, and a detached machine may have the key of the "
    f"old one that you still trust; replace your copy with {CA_FILE}"
)
NOT_YET_VALID, EXPIRED, OTHER_HOST, OTHER_ADDRESS = 9, 10, 62, 64  # OpenSSL's X509_V_ERR_*
_SIGNER = re.compile(rb"\x06\x03\x55\x1d\x23\x04\x18\x30\x16\x80\x14(.{20})", re.DOTALL)
"""Matches the authority key identifier in DER (RFC 5280, 4.2.1.1), which `ssl` does not decode."""


def untrusted(error: ssl.SSLCertVerificationError, host: str) -> str:
    now = time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime())
    if error.verify_code == NOT_YET_VALID:
        why = (
            f"is not valid yet, so a clock is wrong. This machine's clock shows {now}; correct it "
            "or the peer's clock"
        )
    elif error.verify_code == EXPIRED:
        why = (
            f"has expired according to this machine's clock ({now}). If the clock is right, "
            "renew the certificate of the peer's cert-file or of the reverse proxy. The daemon "
            "renews only the pool's certificate; for that one, check the peer's clock and search "
            "its log for `certificate`"
        )
    elif error.verify_code in (OTHER_HOST, OTHER_ADDRESS):
        why = (
            f"is not for {host}: use a name or address that `gd2 peer list` shows for the peer. "
            f"{IF_OWN}, use a name that its certificate lists"
        )
    else:
        why = (
            f"was issued by an authority that is not trusted here ({error.verify_message}): give "
            f"--cacert {WHICH_CA}"
        )
    return f"its certificate {why}"


def by_old_authority(sock: object) -> bool:
    """Return whether the daemon is trusted only through an earlier CA of its pool."""
    if not isinstance(sock, ssl.SSLSocket) or sock.context.verify_mode == ssl.CERT_NONE:
        return False
    shown = sock.getpeercert(binary_form=True) or b""
    if b"gd2raft services" not in shown or (signer := _SIGNER.search(shown)) is None:
        return False
    return not any(signer[1] in known for known in sock.context.get_ca_certs(binary_form=True))
