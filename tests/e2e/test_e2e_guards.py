"""Commands that lost data because a guard of their siblings was missing, with real bricks."""

import contextlib
import sqlite3

import pytest
from kit import checks
from kit.devices import equip
from kit.disks import shell
from kit.pool import NO_SPINNING, MakePool, Pool
from kit.snapshot_volumes import DISK, fill, pool, read, volume

from bench.rig.waiting import until

__all__ = ["pool"]  # pytest finds these by name.

pytestmark = [pytest.mark.real, pytest.mark.timeout(600)]

HELD_BEFORE_COMMIT = """
import asyncio, os
from gd2raft.transaction.driver import Driver
usual = Driver._objection
async def held(self, machine):
    if machine.consent_to_commit is not None and machine.record.command == "volume-replace-brick":
        open({gate!r} + ".reached", "w").close()
        while os.path.exists({gate!r}):
            await asyncio.sleep(0.1)
    return await usual(self, machine)
Driver._objection = held
"""


def codes(pool: Pool, name: str) -> set[str]:
    found = pool[0].get("/v1/health")["findings"]
    return {each["code"] for each in found if each["about"]["volume"] == name}


def test_known_damage_stops_a_rebalance_and_returns_with_a_restore(pool: Pool) -> None:
    peer = pool[0]
    mount = volume(pool, "v", (0, 1, 2, 0, 1, 2), replica=3)
    wanted = fill(mount.path, "early")
    mount.detach()
    peer.gd2_done("volume", "heal", "v", "--wait")
    damage = "printf XXXX | dd conv=notrunc status=none of=$file"
    shell(peer, f"for file in {DISK}/v?/brick/d/same-*; do {damage}; done")
    assert checks.run(pool, "check", "v", "--deep")["result"] == "inconsistent"
    for refused in (peer.gd2, peer.gluster):
        ran = refused("volume", "rebalance", "v", "start")
        assert ran.code and "cannot be migrated safely" in ran.prose

    good = [f"{each.address}:{DISK}/v{n}/brick" for n, each in enumerate(pool.peers * 2) if n % 3]
    tried = peer.gd2("volume", "remove-brick", "v", "replica", "1", *good, "force", "--dry-run")
    assert tried.code and "only good copy" in tried.prose

    assert "known damage" in peer.gd2_done("snapshot", "create", "bad", "v", "no-timestamp").prose
    assert checks.run(pool, "repair", "v")["result"] == "consistent"
    peer.gd2_done("snapshot", "clone", "w", "bad")
    assert "VOLUME_DAMAGED" in codes(pool, "w") - codes(pool, "v")
    declined = peer.gd2("volume", "delete", "w", yes=False)
    assert declined.code and "This destroys the bricks on" in declined.prose
    peer.gd2_done("volume", "delete", "w")

    peer.gd2_done("volume", "stop", "v")
    assert "known to be damaged" in peer.gd2_done("snapshot", "restore", "bad").prose
    peer.gd2_done("volume", "start", "v")
    assert "VOLUME_DAMAGED" in codes(pool, "v")
    assert "consistent" not in peer.gd2("volume", "check", "v", "status").prose
    pool.online("v")
    assert checks.run(pool, "check", "v", "--deep")["result"] == "inconsistent"
    assert checks.run(pool, "repair", "v")["result"] == "consistent"
    assert "VOLUME_DAMAGED" not in codes(pool, "v") and read(pool, "v") == wanted


@pytest.mark.long
def test_a_database_survives_a_late_start_and_the_drain_of_a_dead_server(
    make_pool: MakePool,
) -> None:
    pool = make_pool(4)
    gate = pool[0].directory / "gate"
    gate.touch()
    for peer in pool.peers:
        peer.altered(HELD_BEFORE_COMMIT.format(gate=str(gate)), after_imports=True)
    equip(pool.start().form(), "2GiB")
    asked, _, old, new = pool.peers
    members = [peer.address for peer in pool.peers[:3]]
    options = {**NO_SPINNING, "user.protect-open-files": "on"}
    sized = {"name": "v", "size": 1 << 30, "replica": 3, "limit-peers": members}
    asked.must("POST", "/v1/volumes", {**sized, "options": options})
    asked.must("POST", "/v1/volumes/v/start")
    pool.online("v")
    mount = pool.mount("v")

    def hosts() -> set[str]:
        return {brick["host"] for brick in asked.get("/v1/volumes/v")["subvols"][0]["bricks"]}

    asked.gd2_done("peer", "drain", old.address)
    until(gate.with_suffix(".reached").exists, "the move is about to commit", 90)
    with contextlib.closing(sqlite3.connect(mount.path / "rows.db", isolation_level=None)) as db:
        db.execute("create table rows (number)")
        gate.unlink()
        until(lambda: asked.get("/v1/drain")["staying"] == {"open-files": 1}, "it waits", 90)
        assert old.address in hosts()
        pool.online("v")
        asked.gd2_done("volume", "heal", "v", "--wait")

        asked.gd2_done("volume", "reset", "v", "user.protect-open-files")
        old.kill()
        for pid in old.machine.gluster_processes():
            old.kill_process(pid)
        until(lambda: "PEER_OFFLINE" in asked.gd2("health").out, "the peer is offline", 90, every=1)
        assert "/rows.db" in asked.gd2_done("peer", "drain", old.address, "--dry-run").prose
        asked.gd2_done("peer", "drain", old.address)
        until(lambda: "lacks a copy" in asked.gd2("health").prose, "health warns", 90, every=1)
        found = asked.get("/v1/health")["findings"]
        assert [f["severity"] for f in found if f["code"] == "DRAIN_BLOCKED"] == ["error"]
        for number in range(10):
            db.execute("insert into rows values (?)", (number,))
        assert old.address in hosts()
    done = asked.gd2("peer", "drain", old.address, "status", "--wait", timeout_s=300)
    assert done.code == 0 and new.address in hosts(), done.prose
    with contextlib.closing(sqlite3.connect(pool.mount("v", 3).path / "rows.db")) as db:
        assert db.execute("select count(*) from rows").fetchone() == (10,)
