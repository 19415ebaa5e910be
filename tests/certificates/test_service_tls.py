"""Certificates for clients are issued and renewed automatically."""

import asyncio
import datetime
from pathlib import Path

import pytest
from cryptography import x509

from gd2raft.certificates.service_tls import DIRECTORY, RENEW_BEFORE_S, VALID_S, ServiceTls, Shown


def test_a_certificate_is_renewed_in_time_and_for_another_pool_or_name(tmp_path: Path) -> None:
    now = [1_800_000_000.0]
    shown = [Shown("pool", ("key", "secret"), "peer", ("node1", "10.0.0.1"))]
    own = tmp_path / DIRECTORY / "own.pem"

    def certificate() -> x509.Certificate:
        """Return the certificate that a daemon would present if it started now, by this clock."""
        tls = ServiceTls(tmp_path, lambda: shown[-1], lambda: now[0])
        asyncio.run(tls.renew())
        assert tls.context is not None
        return x509.load_pem_x509_certificate(own.read_bytes())

    first = certificate()
    authority = x509.load_pem_x509_certificate((tmp_path / DIRECTORY / "ca.pem").read_bytes())
    first.verify_directly_issued_by(authority)
    assert own.stat().st_mode & 0o777 == 0o600
    now[0] += VALID_S - RENEW_BEFORE_S - 60
    assert certificate() == first
    now[0] += 120  # the clock runs ahead
    second = certificate()
    at = datetime.datetime.fromtimestamp(now[0], datetime.UTC)
    assert second != first
    assert second.not_valid_before_utc < at < second.not_valid_after_utc
    now[0] -= 2 * VALID_S  # the clock is corrected, so that certificate is not valid yet
    assert certificate().not_valid_before_utc < second.not_valid_before_utc
    shown.append(shown[0]._replace(secrets=("key", "another secret")))
    certificate()
    changed = x509.load_pem_x509_certificate((tmp_path / DIRECTORY / "ca.pem").read_bytes())
    assert changed.public_key() != authority.public_key(), "another secret, another authority"


def test_every_user_of_a_peer_has_the_current_authority(tmp_path: Path) -> None:
    shown = [Shown("pool", ("key", "secret"), "peer", ("node1",))]
    own, copy = tmp_path / DIRECTORY / "ca.pem", tmp_path / "run" / "ca.pem"
    tls = ServiceTls(tmp_path, lambda: shown[-1], public=copy.parent)
    asyncio.run(tls.renew())
    first = copy.read_text()
    shown.append(shown[0]._replace(secrets=("key", "another secret")))
    asyncio.run(tls.renew())
    assert first != copy.read_text() == own.read_text()
    copy.unlink()  # simulates a reboot
    asyncio.run(ServiceTls(tmp_path, lambda: shown[-1], public=copy.parent).renew())
    assert copy.read_text() == own.read_text() and copy.stat().st_mode & 0o777 == 0o644


@pytest.mark.parametrize("name", ["ca.pem", "own.pem", "made.json"])
def test_no_file_is_fsynced_and_one_that_a_power_failure_emptied_is_issued_again(
    tmp_path: Path, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delattr("os.fsync")
    shown, file = Shown("pool", ("key", "secret"), "peer", ("node1",)), tmp_path / DIRECTORY / name
    asyncio.run(ServiceTls(tmp_path, lambda: shown).renew())
    file.write_bytes(b"")
    asyncio.run(ServiceTls(tmp_path, lambda: shown).renew())
    assert file.read_bytes()
