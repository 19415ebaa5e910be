"""gd2 cluster export never leaves a partial file, even on a full disk or in a race for the name."""

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from cli_kit import Cli, Peer, Raw

DATA = bytes(range(256)) * 256


@pytest.fixture
def small(tmp_path: Path) -> Iterator[Path]:
    """A tmpfs with less space than an export needs."""
    directory = tmp_path / "small"
    directory.mkdir()
    subprocess.run(
        ["mount", "-t", "tmpfs", "-o", f"size={len(DATA) // 2}", "tmpfs", directory], check=True
    )
    yield directory
    subprocess.run(["umount", "-l", directory], check=True)


@pytest.fixture
def exports(peer: Peer) -> Peer:
    peer.answers["GET /v1/cluster/export"] = Raw(
        b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%b" % (len(DATA), DATA)
    )
    return peer


@pytest.mark.real
def test_an_export_without_space_leaves_nothing_and_can_be_repeated(
    gd2: Cli, exports: Peer, small: Path
) -> None:
    file = small / "pool.export"
    for _ in range(2):
        failed = gd2("cluster", "export", str(file), peers=exports)
        assert failed.code == 1
        assert f"cannot write {file}: No space left on device" in failed.err
        assert list(small.iterdir()) == []
    subprocess.run(["mount", "-o", f"remount,size={len(DATA) * 2}", small], check=True)
    assert gd2("cluster", "export", str(file), peers=exports).code == 0
    assert file.read_bytes() == DATA
    assert file.stat().st_mode & 0o777 == 0o600
    assert list(small.iterdir()) == [file]


def test_a_file_created_during_the_export_is_not_overwritten(
    gd2: Cli, exports: Peer, tmp_path: Path
) -> None:
    file = tmp_path / "pool.export"
    answer = exports.answers["GET /v1/cluster/export"]

    def makes_it_first(_seen: object) -> Raw:
        file.write_text("theirs")
        assert isinstance(answer, Raw)
        return answer

    exports.answers["GET /v1/cluster/export"] = makes_it_first
    failed = gd2("cluster", "export", str(file), peers=exports)
    assert failed.code == 1
    assert "already exists" in failed.err
    assert file.read_text() == "theirs"
    assert list(tmp_path.iterdir()) == [file]
