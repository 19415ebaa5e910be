"""A change that the active brick receives only through self-heal reaches the secondary."""

import os
import shutil
import time
from pathlib import Path

import pytest
from kit.georep import WAIT_S, session, until

from bench.georep import trees
from bench.georep.sessions import catch_up, with_token
from bench.rig import machine
from bench.rig.pool import GD2RAFT, pools
from gd2raft.core.volumes.brick_layout import HEAL_DIRECTORY
from gd2raft.features.georep.programs.changelog_files import read_mark

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]

ROLLOVERS_S = 6


def mark(brick: Path) -> int:
    (name,) = (each for each in os.listxattr(brick) if each.endswith(".stime"))
    return read_mark(str(brick), name.removesuffix(".stime"))


def files(root: Path) -> dict[str, str]:
    return {str(file.relative_to(root)): file.read_text() for file in root.glob("[ab]/*/*")}


def test_directories_are_renamed_and_deleted_without_the_active_brick() -> None:
    with pools(GD2RAFT, GD2RAFT, peers=[3, 1]) as (primary, secondary):
        primary.volume("v")
        secondary.volume("w")
        mount, renames = primary.mount("v"), {"a/one": "b/new 100%", "b/two": "a/moved"}
        renames["a/gone 100%/saved"] = "b/saved"
        for name in (*renames, "a/gone 100%/below"):
            (mount / name).mkdir(parents=True)
            (mount / name / "file").write_text(name)
        with_token(primary, secondary, "v", "w")
        catch_up(primary, "v", WAIT_S)
        statuses = [worker["worker_status"] for worker in session(primary)["workers"]]
        active = primary.hosts[statuses.index("Active")]

        primary.client.run(["ip", "route", "add", "unreachable", active.address])
        primary.client.run(["ss", "--kill", "--tcp", "dst", active.address])
        for old, new in renames.items():
            (mount / old).rename(mount / new)
        shutil.rmtree(mount / "a/gone 100%")
        primary.client.run(["ip", "route", "del", "unreachable", active.address])

        def is_healed() -> bool:
            primary.gluster("volume", "heal", "v")
            brick = active.path(f"{machine.BRICKS}/v")
            left = [*brick.glob("a/one"), *brick.glob("b/two"), *brick.glob("a/gone*")]
            left += brick.glob(f"{HEAL_DIRECTORY}*/*")
            return not left and files(brick) == {f"{n}/file": old for old, n in renames.items()}

        until("self-heal has renamed and deleted the directories", is_healed)
        (mount / "a/moved").rename(mount / "a/again")
        catch_up(primary, "v", WAIT_S)
        copy = secondary.mount("w")
        until("the deleted directory is gone", lambda: os.listdir(copy / "a") == ["again"])
        assert files(copy) == {
            "b/new 100%/file": "a/one",
            "a/again/file": "b/two",
            "b/saved/file": "a/gone 100%/saved",
        }


@pytest.mark.long
def test_changes_that_the_active_brick_has_missed_are_sent_after_that_brick_is_lost() -> None:
    with pools(GD2RAFT, GD2RAFT, peers=[3, 1]) as (primary, secondary):
        primary.volume("v")
        secondary.volume("w")
        primary.gluster("volume", "set", "v", "network.ping-timeout", "5")
        mount = primary.mount("v")
        for name in ("a/gone 100%/below", "a/kept"):
            (mount / name).mkdir(parents=True)
            (mount / name / "file").write_text(name)
        trees.populate(mount / "changed")
        with_token(primary, secondary, "v", "w")
        catch_up(primary, "v", WAIT_S)
        statuses = [worker["worker_status"] for worker in session(primary)["workers"]]
        active = primary.hosts[statuses.index("Active")]

        primary.gluster("volume", "heal", "v", "disable")
        primary.client.run(["ip", "route", "add", "unreachable", active.address])
        primary.client.run(["ss", "--kill", "--tcp", "dst", active.address])
        shutil.rmtree(mount / "a/gone 100%")
        trees.change(mount / "changed")
        trees.populate(mount / "new")
        skipped_at = time.time() + ROLLOVERS_S
        bricks = [host.path(f"{machine.BRICKS}/v") for host in primary.hosts]
        until("all bricks have passed the deletion", lambda: min(map(mark, bricks)) > skipped_at)
        copy = secondary.mount("w")
        assert sorted(os.listdir(copy / "a")) == ["gone 100%", "kept"]

        primary.power_off(primary.hosts.index(active))
        until("the deleted directory is gone", lambda: os.listdir(copy / "a") == ["kept"])
        trees.until_equal(mount, copy)


@pytest.mark.long
def test_two_directories_that_self_heal_swaps_on_the_active_brick_are_swapped_too() -> None:
    with pools(GD2RAFT, GD2RAFT, peers=[3, 1]) as (primary, secondary):
        primary.volume("v")
        secondary.volume("w")
        mount = primary.mount("v")
        for name in ("a/x", "a/y"):
            (mount / name).mkdir(parents=True)
            (mount / name / "file").write_text(name)
        with_token(primary, secondary, "v", "w")
        catch_up(primary, "v", WAIT_S)
        statuses = [worker["worker_status"] for worker in session(primary)["workers"]]
        active = primary.hosts[statuses.index("Active")]

        primary.gluster("volume", "heal", "v", "disable")
        primary.client.run(["ip", "route", "add", "unreachable", active.address])
        primary.client.run(["ss", "--kill", "--tcp", "dst", active.address])
        for old, new in (("a/x", "a/t"), ("a/y", "a/x"), ("a/t", "a/y")):
            (mount / old).rename(mount / new)
        primary.gluster("volume", "heal", "v", "enable")
        trees.until_equal(mount, secondary.mount("w"))
