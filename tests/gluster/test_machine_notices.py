"""A peer's notices about its own machine: unusable certificates and full disks."""

import datetime
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID

from gd2raft.gluster import machine_notices, tls_files

NOW = datetime.datetime.now(datetime.UTC)


def files(directory: Path, days: int = 1) -> dict[str, str]:
    """Create a self-signed certificate and its key, and return the options that name them."""
    directory.mkdir(exist_ok=True)
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "node1")])
    certificate = (
        x509.CertificateBuilder(name, name, key.public_key(), 1)
        .not_valid_before(NOW - datetime.timedelta(days=9))
        .not_valid_after(NOW + datetime.timedelta(days=days))
        .sign(key, hashes.SHA256())
        .public_bytes(serialization.Encoding.PEM)
    )
    private = key.private_bytes(
        serialization.Encoding.PEM,
        serialization.PrivateFormat.PKCS8,
        serialization.NoEncryption(),
    )
    options = {"client.ssl": "on", "server.ssl": "on"}
    for option, end, data in zip(
        tls_files.FILES, ("pem", "key", "ca"), (certificate, private, certificate), strict=True
    ):
        (directory / f"glusterfs.{end}").write_bytes(data)
        options[option] = str(directory / f"glusterfs.{end}")
    return options


def test_usable_certificates_cause_no_notice(tmp_path: Path) -> None:
    assert tls_files.trouble(files(tmp_path)) == ""
    assert tls_files.trouble({"client.ssl": "off"}) == ""


def test_a_certificate_problem_is_named(tmp_path: Path) -> None:
    options = files(tmp_path)
    other = files(tmp_path / "other", days=-1)
    assert "expired on" in tls_files.trouble(other)
    swapped = options | {"ssl.private-key": other["ssl.private-key"]}
    assert "cannot be used together" in tls_files.trouble(swapped)
    Path(options["ssl.ca-list"]).write_text("no certificate")
    assert f"{options['ssl.ca-list']} cannot be used" in tls_files.trouble(options)
    Path(options["ssl.own-cert"]).unlink()
    assert f"{options['ssl.own-cert']} does not exist" in tls_files.trouble(options)


@pytest.mark.real
def test_the_notice_points_to_a_certificate_in_the_usual_directory(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """GlusterFS was compiled with a different default directory."""
    files(tmp_path)
    monkeypatch.setattr(tls_files, "USUAL_DIRECTORY", str(tmp_path))
    looked_for = tls_files._default("pem")
    assert looked_for.endswith("/glusterfs.pem") and not Path(looked_for).exists()
    assert f"ln -s {tmp_path}/glusterfs.pem {looked_for}" in tls_files.trouble({"client.ssl": "on"})


def test_a_directory_that_does_not_exist_yet_is_judged_by_its_disk(tmp_path: Path) -> None:
    assert machine_notices.unwritable(str(tmp_path / "a" / "b")) == ""
    assert machine_notices.unwritable("/proc/self") == ""


def test_a_shared_process_is_reported_once_with_everything_that_it_serves(tmp_path: Path) -> None:
    pids = {"/b/1": 5_000_001, "/b/2": 5_000_002, "/b/3": 5_000_001}
    lost = [machine_notices.Serving(key, pid, f"{tmp_path}/gone") for key, pid in pids.items()]
    (notice,) = machine_notices.look(machine_notices.Stored(), {}, lost, tmp_path)
    assert notice.what == (
        "peer (local): the shared process of /b/1, /b/3 (pid 5000001) has lost its socket; "
        "/b/2 (pid 5000002) has lost its socket"
    )
