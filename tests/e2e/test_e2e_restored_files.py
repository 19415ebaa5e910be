"""Files that were restored into a brick without their extended attributes, as `rsync -a` does."""

import os
from pathlib import Path

import pytest
from kit import damage
from kit.checks import listed, run, through_fresh_mount
from kit.pool import MakePool

pytestmark = [pytest.mark.real, pytest.mark.timeout(200)]


def restore(file: Path, *, changed: bool) -> None:
    data, status = file.read_bytes(), file.stat()
    file.unlink()
    file.write_bytes(data[::-1] if changed else data)
    os.utime(file, ns=(status.st_atime_ns, status.st_mtime_ns))


def test_a_restored_copy_rejoins_its_file_and_a_different_one_needs_a_choice(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3).start().form()
    pool.made("v", peers=[0])
    pool.online("v")
    mount, [[brick]] = pool.mount("v"), damage.sets_of(pool, "v")
    names = ("alone", "changed", "same")
    for name in names:
        (mount.path / name).write_bytes(os.urandom(5000))
    for name in names[1:]:
        os.link(mount.path / name, mount.path / f"{name}-link")
    os.setxattr(mount.path / "alone", "user.colour", b"red")
    original = damage.contents_of(mount.path)
    mount.detach()
    for name in names:
        restore(brick / name, changed=name == "changed")

    assert listed(run(pool, "check", "v")) == [
        ("gfid-link", f"/{name}", [brick.name], name != "changed") for name in names
    ]
    [left] = run(pool, "repair", "v")["problems"]
    assert left["path"] == "/changed" and "copy it out of the brick first" in left["plan"]
    run(pool, "repair", "v", "/changed", "--source", brick.name)

    assert listed(run(pool, "check", "v", "--deep")) == []
    assert through_fresh_mount(pool, "v") == original
    assert all((brick / name).samefile(brick / f"{name}-link") for name in names[1:])
    assert os.getxattr(pool.mount("v").path / "alone", "user.colour") == b"red"
