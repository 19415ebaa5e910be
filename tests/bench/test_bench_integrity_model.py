"""The model of `bench integrity` accepts what fsync allows, and reports everything else."""

import os
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from bench.integrity import model
from bench.integrity.changes import FILE
from bench.integrity.model import Change
from bench.integrity.tree import ACL, Entry, Tree
from bench.integrity.volume_types import TYPES
from bench.integrity.workload import Workload


def files(**contents: str) -> Tree:
    """Return a tree in which files that begin with the same letter are one inode."""
    return {
        name: Entry(ord(text[0]), FILE, content=text.encode()) for name, text in contents.items()
    }


OVERWRITES = [files(f="f00", g="g00"), files(f="f11", g="g00"), files(f="f11", g="g11")]
RENAME = [files(draft="draft", old="old"), files(old="draft")]


@pytest.mark.fast
@pytest.mark.parametrize(
    ("found", "history"),
    [
        *((tree, OVERWRITES) for tree in OVERWRITES),
        (files(f="f10", g="g00"), OVERWRITES),
        *((tree, RENAME) for tree in RENAME),
        (files(draft="draft", old="draft"), RENAME),
        (files(new="n\0"), [{}, files(new="new")]),
    ],
)
def test_only_the_change_in_flight_may_be_incomplete(found: Tree, history: list[Tree]) -> None:
    assert model.differences(found, history) == []


@pytest.mark.fast
@pytest.mark.parametrize(
    ("found", "history", "fault"),
    [
        (files(f="f00", g="g11"), OVERWRITES, "2 wrong bytes"),  # It is not one instant.
        (files(f="f1x", g="g00"), OVERWRITES, "1 wrong bytes from offset 2"),
        (files(f="f1", g="g00"), OVERWRITES, "2 bytes instead of 3"),
        (files(f="f11"), OVERWRITES, "'g' is missing"),
        (files(old="old"), RENAME, "lost under both names"),
        (files(draft="draft", old="ord"), RENAME, "1 wrong bytes"),
        (files(f="full", link="f"), [files(f="full"), files(f="full", link="full")], "1 bytes"),
    ],
)
def test_a_tree_that_never_existed_is_reported(
    found: Tree, history: list[Tree], fault: str
) -> None:
    assert fault in "\n".join(model.differences(found, history))


@pytest.mark.fast
def test_a_failed_change_may_have_either_outcome_but_excuses_no_other_file() -> None:
    failed = [Change(*OVERWRITES[:2])]
    now = [files(f="f00", g="g22")]
    assert model.differences(files(f="f11", g="g22"), now, failed) == []
    assert model.differences(files(f="f01", g="g22"), now, failed) == []
    assert len(model.differences(files(f="f22", g="g00"), now, failed)) == 2


def _flip(path: Path, offset: int) -> None:
    with path.open("r+b") as file:
        byte = os.pread(file.fileno(), 1, offset)
        os.pwrite(file.fileno(), bytes([byte[0] ^ 1]), offset)


def _copy_instead_of_link(top: Path) -> None:
    shutil.copy2(top / "setuid", top / "copy")
    (top / "copy").rename(top / "setuid")


def _with_acl(top: Path) -> Path:
    return next(p for p in top.rglob("*") if not p.is_symlink() and ACL in os.listxattr(p))


def _with_set_time(top: Path) -> Path:
    return next(path for path in top.rglob("*") if path.lstat().st_mtime < 17 * 10**8)


DAMAGE: dict[str, Callable[[Path], object]] = {
    "1 wrong bytes from offset 5000000": lambda top: _flip(top / "sparse", 5_000_000),
    "7 bytes instead of": lambda top: os.truncate(top / "large", 7),
    "'mixed/large' is missing": lambda top: (top / "large").unlink(),
    "'mixed/new' should not exist": lambda top: (top / "new").touch(),
    "'stray' should not exist": lambda top: (top.parent / "stray").touch(),
    "has mode d---------": lambda top: (top / "a").chmod(0),
    "has owner (1, 1)": lambda top: os.lchown(top / "symlink", 1, 1),
    "{'user.x': b'1'}": lambda top: os.setxattr(top / "large", "user.x", b"1"),
    ACL: lambda top: os.removexattr(_with_acl(top), ACL),
    "the time 5 instead of": lambda top: os.utime(_with_set_time(top), (5, 5)),
    "should be all the names of one file": _copy_instead_of_link,
}


@pytest.mark.real  # Only root can change owners.
def test_the_model_matches_a_local_file_system_and_reports_every_kind_of_damage(
    tmp_path: Path,
) -> None:
    (root := tmp_path / "root").mkdir()
    workload = Workload(str(root), "7", str(tmp_path / "journal"), TYPES["replica3"])
    workload.populate()
    workload.work(200)
    workload.pause()
    assert workload.totals().errors == workload.totals().wrong_reads == []
    assert workload.inspect(str(root))[1] == []
    for fault, damage in DAMAGE.items():
        copy = tmp_path / "copy"
        assert os.spawnlp(os.P_WAIT, "cp", "cp", "-a", str(root), str(copy)) == 0
        damage(copy / "mixed")
        assert fault in "\n".join(workload.inspect(str(copy))[1])
        shutil.rmtree(copy)
