"""Snapshots and clones that are taken while clients write, judged by their bytes in a mount."""

import contextlib
import os
import signal
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

import pytest
from kit.pool import Mount, Pool
from kit.snapshot_volumes import DISK, pool, volume
from kit.writers import RECORD_BYTES, RECORDS, WAIT_S, Writers
from searches import long_only

from bench.rig.rest import RestResponse
from bench.rig.waiting import until

__all__ = ["pool"]  # pytest finds these by name.

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]

SHARD_BYTES = 4 << 20
SHARDED = {"features.shard": "on", "features.shard-block-size": "4MB"}
THREE, SIX = (0, 1, 2), (0, 1, 2) * 2
DISPERSE = {"disperse": 3, "disperse-redundancy": 1}
SNAPSHOTS = 5


@pytest.fixture(autouse=True)
def emptied(pool: Pool) -> Iterator[None]:
    yield
    for mount in pool.mounts:
        mount.detach()
    pool[0].gd2_done("snapshot", "delete", "all")
    for name in pool[0].volumes():
        pool.remove(name)


def take(pool: Pool, name: str, of: str, force: bool = False) -> None:
    body = {"snapname": name, "volname": of, "force": force}
    answer = pool[0].call("POST", "/v1/snapshots", body, timeout_s=90)
    assert answer.status == 201 and not answer.body["warning"], answer.message
    print(f"snapshot {name} of {of} delayed the clients for {answer.body['pause-ms']} ms")


@contextlib.contextmanager
def mounted_snapshot(pool: Pool, name: str, of: str) -> Iterator[Path]:
    pool[0].must("POST", f"/v1/snapshots/{name}/activate")
    mount = pool.mount(f"snaps/{name}/{of}", 1)
    yield mount.path
    mount.detach()
    pool[0].must("POST", f"/v1/snapshots/{name}/deactivate")


@pytest.mark.parametrize(
    ("name", "peers", "shape", "options"),
    [
        ("two-one", THREE, DISPERSE, {}),
        pytest.param(
            "four-two", SIX, {"disperse": 6, "disperse-redundancy": 2}, {}, marks=long_only
        ),
        pytest.param("two-sets", SIX, DISPERSE, SHARDED, marks=long_only),
        pytest.param("arbiter", THREE, {"replica": 2, "arbiter": 1}, {}, marks=long_only),
        pytest.param("shards", THREE, {"replica": 3}, SHARDED, marks=long_only),
    ],
)
def test_synced_data_is_intact_in_every_snapshot_and_clone(
    pool: Pool, name: str, peers: tuple[int, ...], shape: dict[str, int], options: dict[str, str]
) -> None:
    roots = [volume(pool, name, peers, options, **shape).path, pool.mount(name, 2).path]
    writers = Writers(roots, SHARD_BYTES - RECORDS // 2 * RECORD_BYTES if options else 0)
    appended = {}
    with writers.running():
        for snapshot in map("s{}".format, range(SNAPSHOTS)):
            appended[snapshot] = writers.appended
            take(pool, snapshot, name)
            writers.await_progress()
        before_clone = writers.appended
        pool[0].gd2_done("volume", "clone", name, "clone")
    damage = {"the volume": writers.damage(pool.mount(name, 1).path, writers.appended)}
    for snapshot, count in appended.items():
        with mounted_snapshot(pool, snapshot, name) as root:
            damage[snapshot] = writers.damage(root, count)
    pool[0].must("POST", "/v1/volumes/clone/start")
    damage["clone"] = writers.damage(pool.mount("clone").path, before_clone)
    assert {where: found for where, found in damage.items() if found} == {}


def test_a_set_that_lacks_a_brick_is_drained_over_tls_from_a_privileged_port(pool: Pool) -> None:
    volume(pool, "lame", THREE, {"server.allow-insecure": "off"}, **DISPERSE).detach()
    pool[0].must("POST", "/v1/volumes/lame/stop")
    pool[0].gd2_done("volume", "tls", "lame", "on")
    pool[0].must("POST", "/v1/volumes/lame/start")
    writers = Writers([pool.mount("lame", 1).path, pool.mount("lame", 2).path])
    first = f"{pool[0].address}:{DISK}/lame0/brick"
    pool[0].gd2_done("volume", "reset-brick", "lame", first, "start")
    with writers.running():
        appended = writers.appended
        take(pool, "s", "lame", force=True)
    with mounted_snapshot(pool, "s", "lame") as root:
        assert writers.damage(root, appended) == []


def test_a_dry_run_announces_the_option_that_the_first_snapshot_sets(pool: Pool) -> None:
    volume(pool, "announced", THREE, {}, **DISPERSE).detach()
    command = ("snapshot", "create", "s", "announced", "no-timestamp")
    assert "first turns option" in pool[0].gd2_done("--dry-run", *command).prose
    done = pool[0].gd2_done(*command).prose
    assert "is now off" in done and "first turns option" not in done


@contextlib.contextmanager
def stuck_snapshot(pool: Pool, name: str) -> Iterator[tuple[Writers, Future[RestResponse]]]:
    """Begin a snapshot that has stopped the writers, and that waits for a suspended client.

    A program that is started meanwhile waits too, because it inherits and closes the writers' files.
    """
    options = {
        "disperse.eager-lock": "on",
        "disperse.eager-lock-timeout": "60",
        "disperse.optimistic-change-log": "off",
    }
    writers = Writers([volume(pool, name, THREE, options, **DISPERSE).path])
    mount, body = pool.mount(name, 2), {"snapname": "s", "volname": name}
    with writers.running(), ThreadPoolExecutor(1) as thread:
        (mount.path / "held").write_bytes(b"The client keeps its lock after this write.")
        os.kill(client := client_of(mount), signal.SIGSTOP)
        try:
            answer = thread.submit(pool[1].call, "POST", "/v1/snapshots", body, timeout_s=WAIT_S)
            until(lambda: waits_for_a_lock(pool, name), "the first brick is being drained", WAIT_S)
            yield writers, answer
        finally:
            os.kill(client, signal.SIGCONT)


def client_of(mount: Mount) -> int:
    """Return the pid that the mount's process has outside its namespace."""
    for file in Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            if os.fsencode(mount.target) in file.read_bytes().split(b"\0"):
                return int(file.parent.name)
    raise AssertionError(f"{mount.target} has no process")


def waits_for_a_lock(pool: Pool, name: str) -> bool:
    return "'gd2raft'" in str(pool[0].get(f"/v1/volumes/{name}/status/clients"))


def test_a_snapshot_fails_if_a_client_does_not_finish_its_write(pool: Pool) -> None:
    with stuck_snapshot(pool, "slow") as (writers, answer):
        assert "did not finish their changes" in answer.result().message
        assert pool[1].get("/v1/snapshots") == []
        writers.await_progress()
    take(pool, "s", "slow")


@pytest.mark.parametrize("how", [signal.SIGKILL, pytest.param(signal.SIGSTOP, marks=long_only)])
def test_clients_continue_if_the_daemon_that_holds_their_locks_fails(
    pool: Pool, how: signal.Signals
) -> None:
    name = how.name.lower()
    with stuck_snapshot(pool, name) as (writers, answer):
        assert pool[0].process is not None
        pool[0].process.send_signal(how)
        writers.await_progress()
        pool[0].kill()
        pool[0].start().ready()
        assert answer.result().status >= 400
    pool.whole()
    pool.settled()
    assert pool[1].get("/v1/snapshots") == []
