"""GlusterFS's process ends a migration although the replicas of sparse files have different holes."""

import os

import pytest

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.long, pytest.mark.timeout(900)]

SIZE, HEALED_BLOCK = 1 << 20, 128 << 10


def test_a_sparse_file_whose_data_ends_later_on_another_replica_is_moved(make_pool) -> None:
    pool = make_pool(2, "namespaces").start().form()
    pool.made("v", replica=2, options={"user.careful-migration": "off"})
    mount, data = pool.mount("v"), os.urandom(4096)
    names = [f"image{number}" for number in range(12)]
    for name in names:
        (mount.path / name).write_bytes(data)
        os.truncate(mount.path / name, SIZE)
        with (pool[1].brick_directory("v") / name).open("r+b") as copy:
            copy.write(data.ljust(HEALED_BLOCK, b"\0"))  # Self-heal writes whole blocks.
    mount.detach()
    pool[0].gd2_done("volume", "add-brick", "v", *(peer.brick("new") for peer in pool), "force")
    removal = ("volume", "remove-brick", "v", *(peer.brick("v") for peer in pool))
    pool[0].gd2_done(*removal, "start")
    until(lambda: pool[0].gd2("-y", *removal, "commit").code == 0, "all files move", 600, every=5)
    pause = pool[0].log.read_text().partition("restarting a rebalance process")[2]
    assert pause and "process online" not in pause.partition("continuing a rebalance")[0]
    files = (pool.mount("v").path).glob("image*")
    found = {file.name: (file.stat().st_mode & 0o7777, file.read_bytes()) for file in files}
    assert found == dict.fromkeys(names, (0o644, data.ljust(SIZE, b"\0")))
