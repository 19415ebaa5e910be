"""Shows faults of GlusterFS with our workarounds switched off.

If a test fails with a new GlusterFS, its workaround may have become unnecessary or harmful.
docs/reference/glusterfs-faults.toml names the code of each.
"""

import contextlib
import os
import time
from collections.abc import Iterator

import pytest
from kit.pool import NO_SPINNING, MakePool, Pool

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.long]


def without(make_pool: MakePool, module: str, function: str, **layout: object) -> Pool:
    """Return a peer with the started volume v, in whose daemon the function does nothing."""
    pool = make_pool(1)
    pool[0].altered(
        f"import unittest.mock as m; m.patch('gd2raft.{module}.{function}', return_value=None).start()",
        after_imports=True,
    )
    pool.start().made("v", **{"options": NO_SPINNING, **layout})
    pool.online("v")
    return pool


@contextlib.contextmanager
def outage_and_heal(pool: Pool) -> Iterator[None]:
    """Keep the second brick offline, and then wait until self-heal has failed repeatedly."""
    peer, brick = pool[0], pool[0].brick("v-1")
    peer.gd2_done("volume", "reset-brick", "v", brick, "start")
    yield
    peer.gd2_done("volume", "reset-brick", "v", brick, brick, "commit", "force")
    until(lambda: "HEAL_STUCK" in str(peer.get("/v1/health")), "self-heal fails", 180, every=2)


def test_self_heal_cannot_delete_a_file_without_a_gfid(make_pool: MakePool) -> None:
    pool = without(
        make_pool, "healing.half_created", "remove_from_accused", peers=[0] * 3, replica=3
    )
    (directory := pool.mount("v").path / "a").mkdir()
    leftover = pool[0].brick_directory("v-1") / "a/journal"
    with outage_and_heal(pool):
        (directory / "journal").touch()
        (directory / "journal").unlink()
        leftover.touch()
    assert leftover.exists()
    with pytest.raises(OSError):
        (directory / "journal").write_text("new")


def test_self_heal_cannot_create_a_link_whose_owner_has_changed(make_pool: MakePool) -> None:
    pool = without(make_pool, "healing.missing_links", "_subtract", peers=[0] * 2, replica=2)
    (directory := pool.mount("v").path / "a").mkdir()
    with outage_and_heal(pool):
        (directory / "link").symlink_to("target")
        os.lchown(directory / "link", 1000, 1000)
    assert not (pool[0].brick_directory("v-1") / "a/link").is_symlink()


def test_a_writer_reads_old_data_from_a_returning_replica(make_pool: MakePool) -> None:
    options = {"cluster.choose-local": "off", "cluster.read-subvolume-index": "1"}
    options |= {"cluster.self-heal-daemon": "off", **NO_SPINNING}
    pool = without(
        make_pool, "healing.missed_writes", "record", peers=[0] * 2, replica=2, options=options
    )
    root = pool.mount("v").path
    state = root / ".meta/graphs/active/v-client-1/private"

    def reads_old_data(file: int) -> bool:
        os.pwrite(file, data := os.urandom(4096), 0)
        os.fsync(file)
        for _ in range(25):  # A pause of a second would let the client record the missed write.
            time.sleep(0.02)
            os.posix_fadvise(file, 0, 0, os.POSIX_FADV_DONTNEED)
            if os.pread(file, 8, 0) != data[:8]:
                return True
        return False

    def meets_the_fault(name: str) -> bool:
        """A file has one chance, because a recorded missed write protects it from then on."""
        with (root / name).open("w+b", buffering=0) as file:
            file.write(bytes(200_000))
            os.fsync(file)
            pool[0].kill_process(pool.online("v")[pool[0].brick("v-1")])
            until(lambda: "connected = 0" in state.read_text(), "the mount has lost the brick")
            deadline = time.monotonic() + 40
            while "connected = 0" in state.read_text():
                assert time.monotonic() < deadline, "the mount does not reconnect"
                if reads_old_data(file.fileno()):
                    return True
            return reads_old_data(file.fileno())

    assert any(meets_the_fault(f"image{number}") for number in range(5))


def test_a_repeated_migration_keeps_the_flags_of_the_first_as_the_mode(make_pool: MakePool) -> None:
    pool = without(make_pool, "gluster.rebalance.half_moved", "_restore", peers=[0] * 2)
    peer, root = pool[0], pool.mount("v").path
    for number in range(20):
        (root / f"f{number}").write_text("data")
    file = next(peer.brick_directory("v-1").glob("f*"))
    file.chmod(0o3640)  # An interrupted migration leaves these flags and this attribute.
    os.setxattr(file, "trusted.glusterfs.dht.linkto", b"v-client-0\0")
    peer.gd2_done("volume", "set", "v", "user.careful-migration", "off")
    peer.gd2_done("volume", "remove-brick", "v", peer.brick("v-1"), "start", "--wait")
    assert (peer.brick_directory("v") / file.name).stat().st_mode & 0o7777 == 0o3640


def test_a_directory_loses_its_mode_when_a_second_set_arrives(make_pool: MakePool) -> None:
    pool = without(make_pool, "steps.directories_claim", "volume_id_of", peers=[0])
    root = pool.mount("v").path
    directories = [root / f"d{number}" for number in range(10)]
    for directory in directories:
        directory.mkdir(0o750)
    pool[0].gd2_done("volume", "add-brick", "v", pool[0].brick("more"), "force")
    until(lambda: 0 in [d.stat().st_mode & 0o777 for d in directories], "a mode is lost", every=1.1)
