"""A directory with old files never becomes a complete copy, whichever command is given it."""

import shutil
import subprocess
from pathlib import Path

import pytest
from kit.peer import Peer, Ran
from kit.pool import MakePool, Pool
from kit.repair import kill_machine
from kit.stale_copies import NEW, OLD, backup_of, change, files, filled, is_healed, restore

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]


def volume(peer: Peer, line: str) -> Ran:
    return peer.gluster("volume", *line.split())


def done(peer: Peer, line: str) -> None:
    assert (ran := volume(peer, line)).code == 0, ran


def refused(peer: Peer, line: str, words: str) -> None:
    assert (ran := volume(peer, line)).code == 1 and words in ran.err, ran


def test_a_former_brick_joins_no_set_until_it_is_emptied(pool: Pool) -> None:
    peer, brick, directory = pool[0], pool[2].brick("v"), pool[2].brick_directory("v")
    root = filled(pool, "v", replica=3)
    done(peer, f"remove-brick v replica 2 {brick} force")
    change(root)
    taken = "is already part of a volume"
    refused(peer, f"add-brick v replica 3 {brick}", taken)
    refused(peer, f"add-brick v replica 3 {brick} force", taken)
    assert "commit" not in volume(peer, f"add-brick v replica 3 {brick} force").err
    refused(peer, f"add-brick v {brick} {pool[1].brick('v-new')} force", taken)
    refused(peer, f"replace-brick v {pool[1].brick('v')} {brick} commit force", taken)
    assert files(directory) == OLD

    subprocess.run(f"rm -r {directory}/*", shell=True, check=True)  # .glusterfs keeps the data.
    refused(peer, f"add-brick v replica 3 {brick} force", taken)
    shutil.rmtree(directory / ".glusterfs")
    done(peer, f"add-brick v replica 3 {brick} force")
    until(lambda: files(directory) == NEW, "self-heal fills the emptied brick")
    assert files(root) == NEW


@pytest.mark.parametrize("layout", [{"replica": 3}, {"disperse": 3}], ids=["replica", "disperse"])
def test_a_reset_brick_returns_with_its_own_data_but_not_with_a_backup(
    pool: Pool, layout: dict[str, int]
) -> None:
    name = f"r-{next(iter(layout))}"
    peer, brick, directory = pool[0], pool[2].brick(name), pool[2].brick_directory(name)
    root = filled(pool, name, **layout)
    done(peer, f"reset-brick {name} {brick} start")
    subprocess.run(["cp", "-a", directory, f"{directory}.backup"], check=True)
    change(root)
    done(peer, f"reset-brick {name} {brick} {brick} commit force")
    until(lambda: is_healed(pool, name), "the brick is healed", every=1.0)
    assert files(root) == NEW and not (directory / "deleted").exists()

    done(peer, f"reset-brick {name} {brick} start")
    restore(Path(f"{directory}.backup"), directory)
    refused(peer, f"reset-brick {name} {brick} {brick} commit force", "holds a stale copy")


def test_reused_bricks_must_agree_and_a_blank_one_is_filled(pool: Pool) -> None:
    peer, directory = pool[0], pool[2].brick_directory("c")
    root = filled(pool, "c", replica=3)
    done(peer, f"remove-brick c replica 2 {pool[2].brick('c')} force")
    (root / "dir/changed").write_text("new")  # Only the contents differ, not even the size.
    pool.mounts[-1].detach()
    pool.remove("c")
    create = f"create again replica 3 {' '.join(p.brick('c') for p in pool.peers)} force"
    refused(peer, create, "'/dir/changed' differs")
    shutil.rmtree(directory)
    done(peer, create)
    done(peer, "start again")
    until(
        lambda: peer.gd2("volume", "heal", "again") and files(directory) == OLD | NEW,
        "self-heal fills the blank brick",
        every=1.0,
    )


def test_a_new_peer_cannot_bring_a_backup_of_the_lost_peers_brick(make_pool: MakePool) -> None:
    pool = make_pool(2).start().form()
    root, lost = filled(pool, "v", replica=2), pool[1]
    directory = lost.brick_directory("v")
    backup = backup_of(directory)
    change(root)
    until(lambda: files(directory) == NEW, "both bricks have the change")
    kill_machine(lost)
    restore(backup, directory)
    shutil.rmtree(lost.state)
    lost.start().ready()
    until(lambda: not all(peer["online"] for peer in pool[0].peers()), "the old peer is offline")
    replace = ("peer", "replace", lost.address, lost.address)
    for words in (replace, (*replace, "force")):
        until(lambda: not lost.volumes(), "the new daemon is on its own")
        assert (ran := pool[0].gd2(*words)).code == 1 and "holds a stale copy" in ran.err, ran
    shutil.rmtree(directory)
    until(lambda: not lost.volumes(), "the new daemon is on its own")
    pool[0].gd2_done(*replace, "force")
    until(lambda: files(directory) == NEW, "self-heal fills the brick")
