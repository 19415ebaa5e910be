"""The comparison on which the geo-replication tests and the benchmark rely."""

import os
from collections.abc import Callable
from pathlib import Path

import pytest

from bench.georep import trees

pytestmark = pytest.mark.real  # Only root can change owners.


def _copy_instead_of_link(top: Path) -> None:
    data = (top / "hardlink").read_bytes()
    (top / "hardlink").unlink()
    (top / "hardlink").write_bytes(data)


FAULTS: dict[str, Callable[[Path], object]] = {
    "has content '0 bytes": lambda top: (top / "large").write_bytes(b""),
    "has content '900 bytes": lambda top: (top / "old-name").write_bytes(bytes(900)),
    "has owner (1, 1)": lambda top: os.lchown(top / "symlink", 1, 1),
    "has mode 'drwxrwxrwx'": lambda top: (top / "private").chmod(0o777),
    "has links ()": _copy_instead_of_link,
    "'top/deleted' is missing": lambda top: (top / "deleted").unlink(),
    "'top/new' exists only on the secondary": lambda top: (top / "new").touch(),
}


def test_every_kind_of_difference_is_reported(tmp_path: Path) -> None:
    primary = tmp_path / "primary"
    trees.populate(primary / "top")
    for number, (expected, damage) in enumerate(FAULTS.items()):
        secondary = tmp_path / str(number)
        trees.populate(secondary / "top")
        assert trees.differences(primary, secondary) == []
        damage(secondary / "top")
        assert expected in "\n".join(trees.differences(primary, secondary))
