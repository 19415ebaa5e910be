"""The faults, which are the rows of the table. Nobody runs a command after a fault."""

import time
from collections.abc import Callable, Sequence
from typing import NamedTuple

from bench.integrity import disks
from bench.integrity.pool import PEERS, Pool
from bench.integrity.versus import healers
from bench.integrity.versus.names import REST_S
from bench.integrity.versus.scene import MOUNTING_PEERS, Scene
from bench.integrity.volume_types import VolumeType
from bench.rig.namespaces import Host
from bench.rig.pool import GLUSTERD
from bench.rig.waiting import NotDone

BREAKS_S = ((5, 11), (12, 25))
LONG_BREAK_S = 24
"""It outlasts the ping timeout of `group virt`, and ends as server quorum stops the bricks."""
REFILL_S = 20
"""The clients work for at least this long while a new brick is being filled."""
TURNS_BEFORE_CUT = 12
OLD_FILES = 32
"""Each client has this many, so that a first heal takes a while."""
# To add a replica, every glusterd writes the same file in /tmp, which the machines share.
_PRIVATE_TMP = """
mount --mkdir -t tmpfs tmpfs /run/tmp
mount --mkdir --rbind "$0" "/run/tmp/${0#/tmp/}"
mount --move /run/tmp /tmp
"""


def no_fault(scene: Scene) -> None:
    scene.set_up()
    scene.work(12)
    scene.race()


def replaced_disk(scene: Scene) -> None:
    """Replace a brick of each volume with an empty one on the same peer, under load."""
    scene.set_up()
    scene.work()
    for kind in scene.types:
        _replace(scene.pool, kind, scene.pool.new_bricks(kind.name, range(1, 2), "new"))
    scene.each_volume(scene.until_connected)
    time.sleep(REFILL_S)
    scene.work(6)
    scene.race()


def dead_and_reboot(scene: Scene) -> None:
    """Lose one peer for good, and later reboot another one cleanly while the clients rest."""
    scene.set_up()
    scene.lose_for_good(1)
    scene.work(4)
    scene.pause()
    scene.everywhere(lambda clients: clients.add_ballast())
    time.sleep(REST_S)
    scene.reboot(0)
    scene.each_volume(lambda kind: scene.until_connected(kind, subdirectory=True))
    scene.work(8)


def break_all(scene: Scene) -> None:
    """Take all ports of the switch down, while a client on a peer holds the lock."""
    _break_twice(scene, scene.pool.rig.hosts, scene.random.randrange(MOUNTING_PEERS))


def break_one(scene: Scene) -> None:
    """Cut off the peer whose client holds the lock."""
    victim = scene.random.randrange(MOUNTING_PEERS)
    _break_twice(scene, [scene.pool.hosts[victim]], victim)


def break_in_writes(scene: Scene) -> None:
    """Take all ports down while a client on a peer writes, so that only its local brick follows."""
    scene.set_up()
    writer = scene.random.randrange(MOUNTING_PEERS)
    scene.everywhere(lambda clients: clients.keep_ledgers(writer))
    scene.break_network(scene.pool.rig.hosts, LONG_BREAK_S)
    scene.work(6)


def _break_twice(scene: Scene, hosts: Sequence[Host], holder: int) -> None:
    scene.set_up()
    scene.work(holder=holder)
    for limits_s in BREAKS_S:
        scene.break_network(hosts, scene.random.randint(*limits_s))
        scene.work()


def power_cut_twice(scene: Scene) -> None:
    """Cut the lock holder's power under load, continue without it, and cut it again after its boot."""
    victim = scene.random.randrange(MOUNTING_PEERS)
    scene.set_up()
    scene.work(holder=victim)
    scene.cut_power([victim])
    scene.work(8)
    scene.pool.boot([victim])
    # glusterd answers before its bricks run, and a brick without clients has nothing to lose.
    scene.each_volume(lambda kind: scene.until_connected(kind, subdirectory=True))
    scene.work()
    scene.cut_power_after_renames([victim])
    scene.pool.boot([victim])


def staggered(scene: Scene) -> None:
    """Cut the power of two peers. The first one, which is in every set, syncs before it follows."""
    scene.set_up()
    scene.everywhere(lambda clients: clients.work_exactly(TURNS_BEFORE_CUT))
    scene.cut_power_after_renames(range(1, PEERS))
    scene.pool.write_back([0], disks.BRICKS)
    scene.cut_power([0])
    scene.pool.boot(range(PEERS))


def first_heal(scene: Scene) -> None:
    """Cut the power of a peer from which new bricks are being filled.

    Until the cut, only the clients fill them. Self-heal would get further on the volumes that the
    daemon happens to change first.
    """
    pool = scene.pool
    for host in pool.hosts if pool.daemon == GLUSTERD else ():
        host.run(["sh", "-ec", _PRIVATE_TMP, host.directory])
    new: dict[VolumeType, list[str]] = {}
    scene.set_up(lambda kind: new.update({kind: _create_incomplete(pool, kind)}), OLD_FILES)
    scene.everywhere(lambda clients: clients.work_exactly(TURNS_BEFORE_CUT))
    pool.write_back(range(PEERS), disks.BRICKS)
    healers.lock_out(pool.hosts)
    scene.each_volume(lambda kind: _complete(pool, kind, new[kind]))
    scene.each_volume(scene.until_connected)
    scene.everywhere(lambda clients: clients.read_some_old_files())
    scene.cut_power_after_renames([0])
    for kind, bricks in new.items():
        at, path = pool.locate(bricks[0])
        files = pool.hosts[at].path(path).glob("client*/**/old*")
        scene.notes[kind.name].append(
            f"a new brick had {len(list(files))} of {3 * OLD_FILES} old names"
        )
    pool.boot([0])


def _create_incomplete(pool: Pool, kind: VolumeType) -> list[str]:
    """Create a volume that lacks copies or will have a brick replaced. Return the new bricks."""
    if kind.data_bricks or kind.sharded:
        pool.create(kind, kind.sets)
        return pool.new_bricks(kind.name, range(1, 2), "new")
    bricks = pool.new_bricks(kind.name, range(kind.width * kind.sets))
    first = ["replica", "2", *bricks[:2]] if kind.arbiter else bricks[:: kind.width]
    pool.gluster("volume", "create", kind.name, *first, "force")
    # The clients keep their files open during add-brick, as they do with glusterd.
    pool.gluster("volume", "set", kind.name, "user.accept", "open-files")
    pool.gluster("volume", "start", kind.name)
    return [brick for brick in bricks if brick not in first]


def _replace(pool: Pool, kind: VolumeType, new: Sequence[str]) -> None:
    old = pool.bricks_of(kind.name)[1]
    pool.gluster("volume", "replace-brick", kind.name, old, *new, "commit", "force")


def _complete(pool: Pool, kind: VolumeType, new: Sequence[str]) -> None:
    if kind.data_bricks or kind.sharded:
        _replace(pool, kind, new)
        return
    try:
        pool.gluster("volume", "add-brick", kind.name, *kind.arguments.split(), *new, "force")
    except NotDone as error:
        # gd2raft adds the bricks, and then reports that the locked-out self-heal has not begun.
        if "self-heal of the new copies" not in str(error):
            raise


class Fault(NamedTuple):
    run: Callable[[Scene], None]
    file_system: str = disks.XFS_WITHOUT_WSYNC


FAULTS = {
    "no-fault": Fault(no_fault),
    "replaced-disk": Fault(replaced_disk),
    "dead-and-reboot": Fault(dead_and_reboot),
    "break-all": Fault(break_all),
    "break-one": Fault(break_one),
    "break-in-writes": Fault(break_in_writes),
    "power-cut-twice": Fault(power_cut_twice),
    "staggered": Fault(staggered),
    "staggered-btrfs": Fault(staggered, disks.BTRFS),
    "first-heal": Fault(first_heal),
}
