"""A certificate authority of the pool, derived from secrets that its peers share.

Its key is derived with HKDF (RFC 5869) instead of being generated at random. Every peer that has
the secrets therefore has the same authority, even in a pool that predates TLS support. There is no
key to distribute, lose or renew. The authority does not expire. The certificates that it signs
expire only if they are presented to outside clients.
"""

import datetime
import hashlib
import ipaddress
from collections.abc import Sequence

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.kdf.hkdf import HKDF
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

CURVE = ec.SECP256R1()
# The order of P-256 (FIPS 186-4, D.1.2.3).
CURVE_ORDER = 0xFFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551
DERIVED_BYTES = 40  # 64 bits more than the order, so that keys are not biased (B.4.1).
ALWAYS = (
    datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC),
    datetime.datetime(9999, 12, 31, 23, 59, 59, tzinfo=datetime.UTC),
)
"""The validity dates of a certificate that never expires (RFC 5280, 4.1.2.5)."""
NAME_CHARS_MAX = 64  # The maximum length of a common name.


class Authority:
    """A certificate authority. Each `purpose` derives a different one from the same secrets.

    All generations of an authority have the same name, so that copies of an earlier release's
    certificate still match. `https` selects certificates that every TLS library accepts in a chain
    of generations. The others are read only by OpenSSL, and must stay the same byte for byte.
    """

    def __init__(
        self, pool_id: str, purpose: str, secrets: Sequence[bytes], *, https: bool = False
    ) -> None:
        self._https = https
        info = f"gd2raft certificate authority {purpose} {pool_id}".encode()
        material = b"".join(len(secret).to_bytes(4, "big") + secret for secret in secrets)
        drawn = HKDF(hashes.SHA256(), DERIVED_BYTES, salt=None, info=info).derive(material)
        number = int.from_bytes(drawn, "big") % (CURVE_ORDER - 1) + 1
        self._key = ec.derive_private_key(number, CURVE)
        self._name = _name(f"gd2raft {purpose} {pool_id}")
        self.certificate = self.vouch_for(self)

    def issue(
        self,
        key: ec.EllipticCurvePublicKey,
        name: str,
        hosts: Sequence[str] = (),
        dates: tuple[datetime.datetime, datetime.datetime] = ALWAYS,
    ) -> x509.Certificate:
        """Issue a certificate for server and client use, valid for the names and IPs in `hosts`."""
        usages = [ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]
        builder = (
            self._builder(_name(name), key, dates)
            .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
            .add_extension(x509.ExtendedKeyUsage(usages), critical=False)
        )
        if hosts:
            names = x509.SubjectAlternativeName([_host(host) for host in hosts])
            builder = builder.add_extension(names, critical=False)
        return builder.sign(self._key, hashes.SHA256())

    def vouch_for(self, other: Authority) -> x509.Certificate:
        """Sign this authority's own certificate or its successor's (RFC 4210, 4.4: new with old).

        The signature is deterministic, so every peer produces exactly the same bytes.
        """
        usage = x509.KeyUsage(
            digital_signature=False,
            content_commitment=False,
            key_encipherment=False,
            data_encipherment=False,
            key_agreement=False,
            key_cert_sign=True,
            crl_sign=True,
            encipher_only=False,
            decipher_only=False,
        )
        key = other._key.public_key()
        # Go and GnuTLS count each later generation against the path length, unlike OpenSSL.
        constraints = x509.BasicConstraints(ca=True, path_length=None if self._https else 0)
        builder = (
            self._builder(self._name, key, ALWAYS, serial=self._serial_for(other))
            .add_extension(constraints, critical=True)
            .add_extension(usage, critical=True)
        )
        return builder.sign(self._key, hashes.SHA256(), ecdsa_deterministic=True)

    def _serial_for(self, other: Authority) -> int:
        signer, subject = (
            x509.SubjectKeyIdentifier.from_public_key(each._key.public_key()).digest
            for each in (self, other)
        )
        if self._https:  # NSS refuses two certificates with the same issuer name and serial number.
            return int.from_bytes(hashlib.sha256(signer + subject).digest()[:16], "big")
        return 1 if other is self else int.from_bytes(subject[:16], "big")

    def _builder(
        self,
        subject: x509.Name,
        key: ec.EllipticCurvePublicKey,
        dates: tuple[datetime.datetime, datetime.datetime],
        serial: int | None = None,
    ) -> x509.CertificateBuilder:
        signer = x509.AuthorityKeyIdentifier.from_issuer_public_key(self._key.public_key())
        return (
            x509.CertificateBuilder(
                issuer_name=self._name,
                subject_name=subject,
                public_key=key,
                serial_number=serial or x509.random_serial_number(),
                not_valid_before=dates[0],
                not_valid_after=dates[1],
            )
            .add_extension(x509.SubjectKeyIdentifier.from_public_key(key), critical=False)
            .add_extension(signer, critical=False)
        )


def new_key() -> ec.EllipticCurvePrivateKey:
    return ec.generate_private_key(CURVE)


def pem(thing: x509.Certificate | ec.EllipticCurvePrivateKey) -> str:
    if isinstance(thing, x509.Certificate):
        return thing.public_bytes(serialization.Encoding.PEM).decode()
    return thing.private_bytes(
        serialization.Encoding.PEM,
        serialization.PrivateFormat.PKCS8,
        serialization.NoEncryption(),
    ).decode()


def load_key(text: str) -> ec.EllipticCurvePrivateKey:
    """Load a private key from PEM. Raise ValueError unless it is a valid elliptic curve key."""
    key = serialization.load_pem_private_key(text.encode(), None)
    if not isinstance(key, ec.EllipticCurvePrivateKey):
        raise ValueError(
            "the stored private key is not an elliptic curve key, so gd2raft did not create it"
        )
    return key


def _name(text: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, text[:NAME_CHARS_MAX])])


def _host(text: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ipaddress.ip_address(text))
    except ValueError:
        return x509.DNSName(text)
