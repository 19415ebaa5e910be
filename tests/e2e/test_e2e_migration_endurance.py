"""A shrink with default options survives a restore and an upgrade."""

from __future__ import annotations

import os
import signal

import pytest
from kit.old_releases import unpacked
from kit.pool import NO_SPINNING, MakePool, Pool
from kit.rebalance import JOB_S, data_files, job_of, over
from kit.snapshot_volumes import DISK, checksums, fill, pool, read, take, volume
from kit.waiting import until
from releases import Release

__all__ = ["pool"]  # pytest finds these by name.

pytestmark = [pytest.mark.real, pytest.mark.long, pytest.mark.timeout(1200)]

SLOW_WRITES = {
    "debug.delay-gen": "posix",
    "delay-gen.delay-percentage": "100",
    "delay-gen.delay-duration": "1",
    "delay-gen.enable": "write",
}


def removal(pool: Pool, action: str, bricks: list[str]) -> None:
    pool[0].must("POST", f"/v1/volumes/v/remove-brick/{action}", {"bricks": bricks})


def test_a_snapshot_undoes_a_shrink_and_the_restored_volume_shrinks_again(pool: Pool) -> None:
    live = volume(pool, "v", peers=(0, 1, 2) * 2, replica=3)
    leaving = [f"{pool[number].address}:{DISK}/v{number + 3}/brick" for number in range(3)]
    for generation in ("monday", "tuesday", "wednesday"):
        in_snapshot = fill(live.path, generation)
    take(pool[0], "before", "v")
    latest = fill(live.path, "thursday")
    removal(pool, "start", leaving)
    first = over(pool[0], "v", "remove-brick")
    assert first["careful"] and first["files"]
    assert read(pool, "v") == latest

    removal(pool, "stop", leaving)
    live.detach()
    pool[0].must("POST", "/v1/volumes/v/stop")
    pool[0].gd2_done("snapshot", "restore", "before")
    pool[0].must("POST", "/v1/volumes/v/start")
    pool.online("v")
    assert read(pool, "v") == in_snapshot

    removal(pool, "start", leaving)
    second = over(pool[0], "v", "remove-brick")
    assert second["careful"] and second["files"]
    removal(pool, "commit", leaving)
    assert read(pool, "v") == in_snapshot


@pytest.mark.parametrize("options", [{}, {"user.careful-migration": "on"}], ids=["unset", "on"])
def test_a_shrink_keeps_its_mover_through_a_rolling_upgrade(
    make_pool: MakePool, tmp_path_factory: pytest.TempPathFactory, options: dict[str, str]
) -> None:
    pool = make_pool(3)
    new_program = pool[0].program
    for peer in pool.peers:
        peer.program = [*unpacked(tmp_path_factory.getbasetemp(), Release("1.2.0")), *new_program]
        peer.start().ready()
    pool.form()
    sets = [[peer.brick(name) for peer in pool.peers] for name in ("stays", "second", "first")]
    request = {
        "name": "v",
        "bricks": [brick for bricks in sets for brick in bricks],
        "replica": 3,
        "force": True,
        "options": NO_SPINNING | SLOW_WRITES | options,
        "allow-advanced-options": True,
    }
    pool[0].must("POST", "/v1/volumes", request)
    pool[0].must("POST", "/v1/volumes/v/start")
    pool.online("v")
    root = pool.mount("v").path
    for number in range(120):
        (root / f"d{number % 4}").mkdir(exist_ok=True)
        (root / f"d{number % 4}/file{number}").write_bytes(os.urandom(4096))
    before = checksums(root)
    pool[0].gd2_done("volume", "set", "v", "delay-gen.delay-duration", "3000000")
    removal(pool, "start", sets[2])
    until(lambda: job_of(pool[0], "v", "remove-brick")["files"], "files move", JOB_S, every=0.5)

    for peer in pool.peers:
        assert data_files(peer.brick_directory("first")), "the shrink has ended too early"
        peer.kill(signal.SIGTERM)
        peer.program = new_program
        peer.start().ready()
        pool.whole()
    pool[0].gd2_done("cluster", "upgrade", "finish")
    pool[0].gd2_done("volume", "set", "v", "delay-gen.delay-duration", "1")
    assert over(pool[0], "v", "remove-brick")["careful"] == bool(options)
    removal(pool, "commit", sets[2])
    assert read(pool, "v") == before

    removal(pool, "start", sets[1])
    assert over(pool[0], "v", "remove-brick")["careful"]
    removal(pool, "commit", sets[1])
    assert read(pool, "v") == before
