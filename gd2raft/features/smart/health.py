"""The health finding about a disk that is about to fail."""

import shlex
from collections.abc import Iterator

from gd2raft.core import model
from gd2raft.core.findings import About, Code, Finding, Severity, brick_name
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.monitoring.volumes import redundancy
from gd2raft.core.wording import listed
from gd2raft.features.smart import records
from gd2raft.features.smart.records import Disk
from gd2raft.features.smart.verdict import MANY_REALLOCATED, STABLE_DAYS, WORN_PERCENT

FAILING = Code(
    "DISK_FAILING",
    Severity.WARNING,
    "The SMART data of a disk under a brick or the state directory predicts its failure. The disk "
    "has failed its own assessment or its latest self-test, has an attribute at its maker's limit "
    f"or a critical NVMe warning, or has used {WORN_PERCENT}% of its rated writes. It is also "
    f"reported while it has a pending sector or {MANY_REALLOCATED} reallocated ones, and for "
    f"{STABLE_DAYS} days after its bad sectors or uncorrected errors have increased. Each peer runs "
    "`smartctl` daily, and hourly for a disk that is failing or gave no reading. Virtual disks, "
    "ZFS pools and disks behind a hardware RAID controller are not covered. `gd2 peer disks` shows "
    "which disks are watched.",
    "Replace the disk while it still works. The finding shows the commands. If it is only too hot, "
    "improve its cooling instead.",
)
ADVISED_MAX = 3
Bricks = list[tuple[model.Volume, model.Brick]]


def _find(view: model.View) -> Iterator[Finding]:
    for peer_id, disk in records.failing(view):
        host, bricks = view.host(peer_id), _bricks(view, peer_id, disk)
        if not (held := _held(view, disk, bricks)):
            continue
        yield Finding(
            FAILING,
            f"disk {disk.device} ({disk.model or 'unknown model'}, serial number "
            f"{disk.serial or 'unknown'}) of peer {host} is failing: {'; '.join(disk.problems)}. "
            f"It holds {held}",
            About.DEVICE,
            f"{host}:{disk.device}",
            peer_id,
            since=disk.since,
            do=_advice(view, disk, bricks),
            run=shlex.join(("ssh", host, "smartctl", "--all", disk.device)),
            volumes=tuple(dict.fromkeys(volume.name for volume, _ in bricks)),
        )


def _bricks(view: model.View, peer_id: str, disk: Disk) -> Bricks:
    volumes = filter(None, map(view.volume, sorted(view.bricks_of(peer_id).volumes)))
    pairs = ((volume, brick) for volume in volumes for brick in volume.bricks())
    return [(v, b) for v, b in pairs if b.peer_id == peer_id and b.path in disk.bricks]


def _held(view: model.View, disk: Disk, bricks: Bricks) -> str:
    names = [f"brick {brick_name(view, brick)} of volume {volume.name}" for volume, brick in bricks]
    if disk.unlisted:
        names.append(f"{disk.unlisted} more bricks")
    if disk.has_state:
        names.append("the state directory")
    return ", ".join(names)


def _advice(view: model.View, disk: Disk, bricks: Bricks) -> str:
    if disk.arrays:
        return (
            f"The disk is a member of the software RAID {listed(disk.arrays, 3)}, so its data can "
            "stay in place. Add a new disk with `mdadm ARRAY --add NEW`, and then run "
            "`mdadm ARRAY --replace OLD`."
        )
    steps = list(dict.fromkeys(_move(view, volume, brick) for volume, brick in bricks))
    shown = steps[:ADVISED_MAX]
    if len(steps) > ADVISED_MAX:
        shown.append("Move the other bricks likewise")
    state = (
        "Save the configuration on another disk with `gd2 cluster export FILE`, and move the state "
        "directory while the daemon is stopped"
    )
    return ". ".join([state, *shown] if disk.has_state else shown)


def _move(view: model.View, volume: model.Volume, brick: model.Brick) -> str:
    if volume.kind != "distribute":
        return redundancy.replace_disk(view, volume, brick)
    name = brick_name(view, brick)
    return (
        f"Volume {volume.name} has no other copy, so back it up now. Then move the files with "
        f"`gd2 volume add-brick {volume.name} {name.partition(':/')[0]}:/NEW/PATH` and "
        f"`gd2 volume remove-brick {volume.name} {shlex.quote(name)} start`"
    )


CHECK = HealthCheck(FAILING, _find)
