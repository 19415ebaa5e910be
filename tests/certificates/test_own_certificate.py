"""The health check of the administrator's own certificate."""

from datetime import UTC, datetime, timedelta
from pathlib import Path

from gd2raft.certificates.orders import Order, fill
from gd2raft.certificates.own_certificate import problem

NOW = datetime.now(UTC)


def write(directory: Path, days: int) -> tuple[str, str]:
    order = Order("site", "services", ("site",), "site", ("127.0.0.1",))
    issued = fill(order._replace(now=NOW.timestamp(), valid_s=days * 86400.0))
    (certificate := directory / "own.pem").write_text(issued.certificate)
    (key := directory / "own.key").write_text(issued.key)
    return str(certificate), str(key)


def test_a_certificate_is_reported_outside_its_dates_and_shortly_before_expiry(
    tmp_path: Path,
) -> None:
    files = write(tmp_path, days=90)
    assert problem(*files, NOW + timedelta(days=68)) == ""
    for days, expected in ((70, "expires on"), (91, "expired on"), (-400, "not valid before")):
        assert expected in problem(*files, NOW + timedelta(days=days))
    assert problem(*write(tmp_path, days=6), NOW) == ""


def test_missing_and_unusable_files_are_reported(tmp_path: Path) -> None:
    for index in (0, 1):
        files = write(tmp_path, days=90)
        Path(files[index]).write_text("text")
        assert "PEM format" in problem(*files, NOW)
        Path(files[index]).unlink()
        assert f"{files[index]}: No such file" in problem(*files, NOW)
