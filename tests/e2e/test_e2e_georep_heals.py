"""A change that the active brick receives only through self-heal reaches the secondary."""

from __future__ import annotations

from pathlib import Path

import pytest
from kit.georep import WAIT_S, session, until

from bench.georep import machine
from bench.georep.sessions import catch_up, with_token
from bench.georep.sites import GD2RAFT, sites

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]


def files(root: Path) -> dict[str, str]:
    return {str(file.relative_to(root)): file.read_text() for file in root.glob("[ab]/*/*")}


def test_a_directory_that_is_renamed_without_the_active_brick_moves_on_the_secondary() -> None:
    with sites(GD2RAFT, GD2RAFT, peers=[3, 1]) as (primary, secondary):
        primary.volume("v")
        secondary.volume("w")
        mount, renames = primary.mount("v"), {"a/one": "b/new 100%", "b/two": "a/moved"}
        for name in renames:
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
        primary.client.run(["ip", "route", "del", "unreachable", active.address])

        def is_healed() -> bool:
            primary.gluster("volume", "heal", "v")
            return all(active.path(f"{machine.BRICKS}/v/{n}").exists() for n in renames.values())

        until("self-heal has renamed the directories", is_healed)
        (mount / "a/moved").rename(mount / "a/again")
        catch_up(primary, "v", WAIT_S)
        assert files(secondary.mount("w")) == {"b/new 100%/file": "a/one", "a/again/file": "b/two"}
