"""On a peer `gd2` uses HTTPS, where the daemon has it."""

from pathlib import Path

import pytest

from gd2cli import settings
from gd2cli.transport.wire import Tls

pytestmark = pytest.mark.fast


def test_a_bare_host_uses_https_where_the_certificate_can_be_verified(tmp_path: Path) -> None:
    authority = tmp_path / "ca.pem"

    def asked(text: str, cacert: str = "") -> list[str]:
        tried = settings.schemes(Tls(cacert, pool_ca=str(authority)))
        return [endpoint.scheme for endpoint in settings.read_endpoints(text, tried)]

    assert asked(settings.DEFAULT_ENDPOINT) == ["http"]
    assert asked("node1", "a copy") == ["https"]
    authority.touch()
    assert asked(settings.DEFAULT_ENDPOINT) == ["https", "http"]
    assert asked("http://node1", "a copy") == ["http"]


def test_a_long_command_picks_up_a_changed_secret_file(tmp_path: Path) -> None:
    given = settings.Settings((), secret=b"old", secret_file=str(tmp_path / "auth"))
    assert given.secret_now() == b"old"
    (tmp_path / "auth").write_text("new\n")
    assert given.secret_now() == b"new"


def test_a_user_without_access_to_the_state_directory_reads_the_ca_from_the_run_directory(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(settings, "POOL_CA", str(tmp_path / "ca.pem"))
    assert settings.pool_ca() == "/run/gd2raft/ca.pem"
    (tmp_path / "ca.pem").touch()
    assert settings.pool_ca() == str(tmp_path / "ca.pem")
