"""A shrink with default options survives a restore and an upgrade, and works at any size."""

import contextlib
import hashlib
import os
import re
from pathlib import Path

import pytest
from kit.old_releases import unpacked, upgrade_all
from kit.pool import NO_SPINNING, MakePool, Pool
from kit.rebalance import JOB_S, data_files, job_of, over
from kit.snapshot_volumes import DISK, checksums, fill, pool, read, take, volume
from releases import Release

from bench.rig.waiting import until

__all__ = ["pool"]  # pytest finds these by name.

pytestmark = [pytest.mark.real, pytest.mark.long, pytest.mark.timeout(1200)]

MIB = 1 << 20
LARGE_JOB_S = 900.0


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
def test_a_shrink_keeps_its_mover_through_an_upgrade(
    make_pool: MakePool, tmp_path_factory: pytest.TempPathFactory, options: dict[str, str]
) -> None:
    pool = make_pool(3)
    new_program = pool[0].program
    for peer in pool.peers:
        peer.program = [*unpacked(tmp_path_factory, Release("1.2.0")), *new_program]
        peer.start().ready()
    pool.form()
    sets = [[peer.brick(name) for peer in pool.peers] for name in ("stays", "second", "first")]
    request = {
        "name": "v",
        "bricks": [brick for bricks in sets for brick in bricks],
        "replica": 3,
        "force": True,
        "options": NO_SPINNING | options,
        "allow-advanced-options": True,
    }
    pool[0].must("POST", "/v1/volumes", request)
    pool[0].must("POST", "/v1/volumes/v/start")
    pool.online("v")
    root = pool.mount("v").path
    for number in range(480):  # The shrink must outlast the restarts on a busy machine.
        (root / f"d{number % 4}").mkdir(exist_ok=True)
        (root / f"d{number % 4}/file{number}").write_bytes(os.urandom(4096))
    before = checksums(root)
    removal(pool, "start", sets[2])
    until(lambda: job_of(pool[0], "v", "remove-brick")["files"], "files move", JOB_S, every=0.5)

    upgrade_all(pool)
    assert data_files(pool[0].brick_directory("first")), "the shrink has ended too early"
    assert over(pool[0], "v", "remove-brick")["careful"] == bool(options)
    removal(pool, "commit", sets[2])
    assert read(pool, "v") == before

    removal(pool, "start", sets[1])
    assert over(pool[0], "v", "remove-brick")["careful"]
    removal(pool, "commit", sets[1])
    assert read(pool, "v") == before


def with_one_set(make_pool: MakePool) -> Pool:
    pool = make_pool(1).start()
    pool.made("v", peers=[0, 0], replica=2, options=NO_SPINNING)
    pool.online("v")
    return pool


def worker_memory_kib(pool: Pool) -> int | None:
    """Return the most memory that the running worker has used so far."""
    for children in Path(f"/proc/{pool[0].pid}/task").glob("*/children"):
        with contextlib.suppress(OSError):
            for child in children.read_text().split():
                status = Path(f"/proc/{child}/status").read_text()
                if found := re.search(r"gd2mover.*VmHWM:\s*(\d+)", status, re.DOTALL):
                    return int(found[1])
    return None


def move_all_files(pool: Pool) -> dict[int, int]:
    """Replace the volume's set. Return the worker's memory in KiB, by the number of moved files."""
    old = list(pool.online("v"))
    new = [pool[0].brick("new0"), pool[0].brick("new1")]
    pool[0].must("POST", "/v1/volumes/v/expand", {"bricks": new, "force": True})
    removal(pool, "start", old)
    memory_kib = {}

    def has_ended() -> bool:
        job = job_of(pool[0], "v", "remove-brick")
        if used_kib := worker_memory_kib(pool):
            memory_kib[job["files"]] = used_kib
        return bool(job["status"] != "in progress")

    until(has_ended, "the shrink ends", LARGE_JOB_S, every=0.5)
    assert over(pool[0], "v", "remove-brick")["careful"]
    removal(pool, "commit", old)
    return memory_kib


def test_a_file_of_2_gib_moves_without_being_held_in_memory(make_pool: MakePool) -> None:
    pool = with_one_set(make_pool)
    written, filler = hashlib.sha256(), os.urandom(MIB)
    with (pool.mount("v").path / "large").open("wb") as file:
        for number in range(2048):
            part = b"%8d" % number + filler[8:]
            file.write(part)
            written.update(part)
        file.write(b"tail")  # This lies beyond a signed offset of 32 bits.
        written.update(b"tail")
    most_kib = max(move_all_files(pool).values())
    print(f"the worker used {most_kib >> 10} MiB")
    assert most_kib < 128 << 10
    with (pool.mount("v").path / "large").open("rb") as moved:
        assert hashlib.file_digest(moved, "sha256").digest() == written.digest()


def test_the_workers_memory_does_not_grow_with_the_files(make_pool: MakePool) -> None:
    pool = with_one_set(make_pool)
    root = pool.mount("v").path
    files = {f"d{number % 20}/file{number}": os.urandom(4096) for number in range(2000)}
    for name, data in files.items():
        (root / name).parent.mkdir(exist_ok=True)
        (root / name).write_bytes(data)
    memory_kib = move_all_files(pool)
    early = min(count for count in memory_kib if count >= 400)
    late = max(memory_kib)
    print(f"{memory_kib[early]} KiB after {early} files, and {memory_kib[late]} after {late}")
    assert late - early > 1000
    assert memory_kib[late] - memory_kib[early] < 1024
    root = pool.mount("v").path
    assert {name: (root / name).read_bytes() for name in files} == files
