"""What an interrupted migration leaves on a brick does not block its removal for ever."""

import itertools
import os
import subprocess

import pytest
from kit.pool import MakePool

pytestmark = pytest.mark.real


def test_the_stub_of_a_moved_file_is_ignored_but_a_users_file_is_not(make_pool: MakePool) -> None:
    pool = make_pool(2).start().form()
    bricks = [peer.brick("v") for peer in pool.peers]
    staying, leaving = (peer.brick_directory("v") for peer in pool.peers)
    pool[0].gd2_done("volume", "create", "v", *bricks, "force")
    pool[0].gd2_done("volume", "start", "v")
    pool.online("v")
    (pool.mount("v").path / "moved").write_text("contents")
    pool[0].gd2_done("volume", "set", "v", "user.careful-migration", "off")
    removal = ("volume", "remove-brick", "v", bricks[1])
    pool[0].gd2_done(*removal, "start", "--wait")

    gfids = {"moved": os.getxattr(staying / "moved", "trusted.gfid"), "lock": os.urandom(16)}
    for name, gfid in gfids.items():
        (leaving / name).unlink(missing_ok=True)
        (leaving / name).touch(mode=0)
        os.setxattr(leaving / name, "trusted.gfid", gfid)
    refused = pool[0].gd2("-y", *removal, "commit")
    assert refused.code and "for example lock" in refused.prose, refused.prose

    (pool.mount("v").path / "lock").unlink()
    assert (leaving / "moved").exists()
    pool[0].gd2_done("-y", *removal, "commit")
    assert (pool.mount("v").path / "moved").read_text() == "contents"


def test_a_copy_frees_a_hard_linked_file_whose_destination_is_gone(make_pool: MakePool) -> None:
    pool = make_pool(3).start().form()
    bricks, leaving = [peer.brick("v") for peer in pool.peers], pool[1].brick_directory("v")
    pool[0].gd2_done("volume", "create", "v", *bricks, "force")
    pool[0].gd2_done("volume", "start", "v")
    pool.online("v")
    root = pool.mount("v").path
    for number in range(120):
        (root / f"f{number}").write_text("contents")
    names = sorted(file.name for file in leaving.glob("f*"))
    for name, destination in zip(names, itertools.cycle((b"v-client-0\0", b"v-client-2\0"))):
        os.link(root / name, root / f".{name}.link")  # GlusterFS hashes both names alike.
        os.setxattr(leaving / name, "trusted.glusterfs.dht.linkto", destination)
    pool[0].gd2_done("volume", "set", "v", "user.careful-migration", "off")
    removal = ("volume", "remove-brick", "v", bricks[1])
    pool[0].gd2(*removal, "start", "--wait")
    assert "failed to move" in pool[0].gd2("-y", *removal, "commit").prose

    advice = "for f; do cp -a $f copy; ln -f copy $f; ln -f copy .$f.link; rm copy; done"
    subprocess.run(["sh", "-ec", advice, "sh", *names], cwd=root, check=True)
    pool[0].gd2_done(*removal, "stop")
    pool[0].gd2_done(*removal, "start", "--wait")
    pool[0].gd2_done("-y", *removal, "commit")
    fresh = pool.mount("v").path
    assert {(fresh / name).read_text() for name in names} == {"contents"}
    assert all((fresh / name).samefile(fresh / f".{name}.link") for name in names)
