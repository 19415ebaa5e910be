"""TLS, snapshots and maintenance work on a pool whose bricks share processes."""

import signal

import pytest
from kit.pool import Pool
from kit.snapshot_volumes import fill, pool, read, take, volume
from kit.traffic import Writer
from kit.volume_tls import talks_tls
from searches import long_only

from bench.rig.waiting import until

__all__ = ["pool"]
pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]


def ports(pool: Pool, name: str) -> list[int]:
    pool.online(name)
    return [brick["port"] for brick in pool.brick_status(name)]


@long_only
def test_one_volume_changes_while_the_others_in_its_process_are_written(pool: Pool) -> None:
    pool[0].gd2_done("volume", "set", "all", "cluster.brick-multiplex", "on")
    mounts = {name: volume(pool, name, replica=3) for name in ("secret", "plain")}
    shared = ports(pool, "plain")
    assert ports(pool, "secret") == shared
    expected = fill(mounts["secret"].path, "before")
    writers = [Writer(mounts["plain"].path, every_s=0.5)]
    writers[0].start()

    take(pool[0], "s", "secret")
    pool[0].gd2_done("snapshot", "activate", "s")
    assert read(pool, "snaps/s/secret") == expected
    pool[0].gd2_done("snapshot", "delete", "s")

    (directory := mounts["secret"].path / "written").mkdir()
    writers.append(Writer(directory, every_s=0.5))
    writers[1].start()
    changed = pool[0].gd2("volume", "tls", "secret", "on", timeout_s=400)
    assert changed.code == 0, changed.err
    assert ports(pool, "plain") == shared
    assert all(map(talks_tls, pool.peers, ports(pool, "secret"), strict=False))
    assert not any(map(talks_tls, pool.peers, shared, strict=False))

    peer = pool[2]
    entered = pool[0].gd2("peer", "maintenance", peer.address, "enter", "--wait", timeout_s=300)
    assert entered.code == 0, entered.err
    peer.kill(signal.SIGTERM)
    for pid in peer.machine.gluster_processes():
        peer.kill_process(pid, signal.SIGTERM)
    until(lambda: not peer.machine.gluster_processes(), "the peer is down")
    peer.start().ready()
    pool.whole()
    left = pool[0].gd2("peer", "maintenance", peer.address, "exit", "--wait", timeout_s=300)
    assert left.code == 0, left.err  # One self-heal daemon has healed with and without TLS.
    assert len(peer.brick_pids()) == 2
    for writer in writers:
        writer.end()
        writer.check()
