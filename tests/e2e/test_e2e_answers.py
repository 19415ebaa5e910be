"""The answer to a command means what glusterd's answer means."""

from __future__ import annotations

import errno
import os
import signal
from collections.abc import Iterator

import pytest
from kit.pool import Pool
from kit.waiting import until

pytestmark = pytest.mark.real


@pytest.fixture(autouse=True)
def without_volumes(pool: Pool) -> Iterator[None]:
    yield
    pool.restore()


def test_an_option_applies_by_the_time_that_it_is_acknowledged(pool: Pool) -> None:
    pool.made("v", peers=[0, 1])
    bricks = pool.online("v")
    mount, path = pool.mount("v"), "/v1/volumes/v/options"
    for number in range(8):
        pool[2].must("POST", path, {"options": {"features.read-only": "on"}})
        with pytest.raises(OSError) as refused:
            (mount.path / f"refused-{number}").touch()
        assert refused.value.errno == errno.EROFS
        pool[2].must("DELETE", path, {"options": ["features.read-only"]})
        (mount.path / f"accepted-{number}").touch()

    (frozen,) = pool[1].brick_pids() & set(bricks.values())
    os.kill(frozen, signal.SIGSTOP)
    try:
        warned = pool[2].gd2_done("volume", "set", "v", "features.read-only", "on").err
    finally:
        os.kill(frozen, signal.SIGCONT)
    assert f"on {pool[1]} have not confirmed the change" in warned


def test_a_failed_start_leaves_the_volume_as_it_was(pool: Pool) -> None:
    pool.create("v", peers=[0, 1], replica=2)
    assert "type protocol/client" in pool[0].gluster("system", "getspec", "v").out
    obstacle = pool[1].brick_folder("v") / ".glusterfs/00"
    obstacle.touch()
    failed = pool[0].gd2("volume", "start", "v")
    assert failed.code and "gd2 volume start v force" in failed.err
    assert pool[0].volumes()["v"]["state"] == "Created"
    assert not pool[0].brick_pids()
    obstacle.unlink()
    pool[0].gd2_done("volume", "start", "v")
    assert all(brick["online"] for brick in pool.brick_status("v"))


def test_a_copy_is_added_while_self_heal_is_off_and_filled_once_it_is_on(pool: Pool) -> None:
    pool.made("v", peers=[0, 1], replica=2, options={"cluster.self-heal-daemon": "off"})
    pool.online("v")
    mount = pool.mount("v")
    (mount.path / "file").write_text("data")
    mount.detach()
    pool[0].gd2_done("volume", "add-brick", "v", "replica", 3, pool[2].brick("v"), "force")
    copy = pool[2].brick_folder("v") / "file"
    assert not copy.exists()
    pool[0].gd2_done("volume", "heal", "v", "enable")

    def healed() -> bool:
        pool[0].gd2("volume", "heal", "v")
        return copy.exists() and copy.read_text() == "data"

    until(healed, "the new copy is filled")
