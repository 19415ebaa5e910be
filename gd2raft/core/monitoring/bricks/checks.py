"""The health of bricks and services, from the conditions that their peers store."""

import shlex
from collections.abc import Iterator
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.copies.brick_survey import started_volumes
from gd2raft.core.copies.heal_blockers import NO_ROOM_PERCENT
from gd2raft.core.findings import About, Advice, Code, Finding, brick_name
from gd2raft.core.monitoring.bricks import crashes, disk_places, full_sets, old_files
from gd2raft.core.monitoring.bricks.codes import (
    BRICK_FULL,
    BRICK_HANGS,
    BRICK_LINKS_BROKEN,
    BRICK_MISPLACED,
    BRICK_OFFLINE,
    BRICK_STALE,
    BRICKS_OUTDATED,
    DISK_FAILED,
    OLD_FILES,
    PROCESS_CRASHED,
    SERVICE_OFFLINE,
)
from gd2raft.core.monitoring.conditions import COPY_BEHIND, Condition, Reason
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.monitoring.observations import ObservedView
from gd2raft.core.monitoring.operations.checks import advice_for_running
from gd2raft.core.monitoring.per_volume import VolumeView, for_each
from gd2raft.core.monitoring.pool import recovery_advice
from gd2raft.core.monitoring.storage.codes import BRICK_NOT_MOUNTED, DEVICE_FAILED, DEVICE_MISPLACED
from gd2raft.core.monitoring.volumes import redundancy
from gd2raft.core.monitoring.volumes.codes import HEAL_PENDING
from gd2raft.core.restored_bricks import brick_lists, restored_copies
from gd2raft.core.storage import devices, disk_copies
from gd2raft.core.transactions import walks
from gd2raft.core.volumes.stored_format import format_of
from gd2raft.core.volumes.volume_services import SELF_HEAL

_HANGS_ALONE = Advice(
    "The volume has no other copy. Check `dmesg` on the brick's peer. Thaw a frozen file system "
    "with `fsfreeze -u`, and resume a suspended process with `kill -CONT`."
)


def _of_offline_bricks(view: ObservedView) -> Iterator[Finding]:
    for started in view.started if view.down else ():
        for offline in (brick for brick in started.bricks() if brick.id in view.down):
            yield from _of_offline_brick(view, started, offline)


def _of_services(view: ObservedView) -> Iterator[Finding]:
    for peer_id, condition in view.with_owners(SERVICE_OFFLINE):
        yield _of_service(view, peer_id, condition)


class _Reported(NamedTuple):
    """A stored condition of one brick. `members` is its set, which is empty if it was removed."""

    code: Code
    condition: Condition
    peer_id: str
    name: str
    volume: model.Volume | None
    members: dict[str, model.Brick]

    def finding(self, state: str, advice: Advice | None = None) -> Finding:
        volume = self.condition.volume
        what = f"volume {volume}: brick {state}{_because(self.condition.why)}"
        place = (self.name, self.peer_id, volume)
        since = self.condition.since
        return Finding(self.code, what, About.BRICK, *place, since, *(advice or Advice()))


def _reported(view: ObservedView, code: Code) -> Iterator[_Reported]:
    for peer_id, condition in view.with_owners(code):
        yield _located(view, code, peer_id, condition)


def _located(view: model.View, code: Code, peer_id: str, condition: Condition) -> _Reported:
    volume = view.volume(condition.volume)
    members = _set_with(volume, condition.brick)
    brick = members.get(condition.brick)
    name = brick_name(view, brick) if brick else f"{view.host(peer_id)}:{condition.name}"
    return _Reported(code, condition, peer_id, name, volume, members)


def _of_hangs(view: ObservedView) -> Iterator[Finding]:
    for brick in _reported(view, BRICK_HANGS):
        is_alone = brick.volume is not None and brick.volume.kind == "distribute"
        yield brick.finding(f"{brick.name} hangs", _HANGS_ALONE if is_alone else None)


def _of_broken_links(view: ObservedView) -> Iterator[Finding]:
    for brick in _reported(view, BRICK_LINKS_BROKEN):
        yield brick.finding(f"{brick.name} has files that have lost their hard links in .glusterfs")


def _of_pending_heals(view: ObservedView) -> Iterator[Finding]:
    """The conditions of a deleted volume are left out, because nothing can heal it."""
    volumes = (volume for volume in view.volumes() if volume.name in view.by_volume)
    return for_each(view, _pending_heals_of, volumes)


def _pending_heals_of(view: VolumeView, volume: model.Volume) -> Iterator[Finding]:
    for peer_id, condition in view.conditions_of(volume):
        if condition.code == HEAL_PENDING.name:
            brick = _located(view, HEAL_PENDING, peer_id, condition)
            behind = _behind(view, condition, brick.members)
            yield brick.finding(behind or f"{brick.name} has files that need healing")


def _of_full_bricks(view: ObservedView) -> Iterator[Finding]:
    for brick in _reported(view, BRICK_FULL):
        volume, condition = brick.volume, brick.condition
        advice = None
        if volume and full_sets.has_room_elsewhere(volume, view, condition):
            if format_of(volume).sharded:
                advice = _advice_for_shards(volume.name)
            elif full_sets.is_at_reserve(volume, condition):
                continue
            else:
                advice = _advice_for_uneven_sets(volume.name)
        state = "full" if condition.percent >= NO_ROOM_PERCENT else "nearly full"
        yield brick.finding(f"{brick.name} is {state}", advice)


def _of_stale_bricks(view: model.View) -> Iterator[Finding]:
    for volume in restored_copies.volumes(view):
        yield from redundancy.stale_bricks(view, volume)


def _advice_for_uneven_sets(volume: str) -> Advice:
    return Advice(
        "Another set has room, and takes the new files once this one has less free space than "
        "cluster.min-free-disk. Existing files still grow here. Look for files on that disk that "
        "are outside the brick's directory, and move them away. Otherwise enlarge the file system, "
        "or delete files through a mount. If the brick keeps filling, stop the programs that "
        f"change files, and run `gd2 volume rebalance {volume} start`.",
        BRICK_FULL.command.format(volume=volume),
    )


def _advice_for_shards(volume: str) -> Advice:
    return Advice(
        "Another set has room, but the volume is sharded. While this set has less free space than "
        "cluster.min-free-disk, a virtual machine can get write errors in the unused parts of its "
        "image. Enlarge the file system, or stop the programs that change files and run "
        f"`gd2 volume rebalance {volume} start`.",
        BRICK_FULL.command.format(volume=volume),
    )


def _set_with(volume: model.Volume | None, brick_id: str) -> dict[str, model.Brick]:
    """Return the bricks of a brick's set by id. The set is empty if the brick has been removed."""
    if volume is not None:
        for subvol in volume.subvols:
            members = {brick.id: brick for brick in subvol.bricks}
            if brick_id in members:
                return members
    return {}


def _behind(view: VolumeView, source: Condition, bricks: dict[str, model.Brick]) -> str:
    """Name the brick that lacks what `source` lists, or return "" if that is not one known brick.

    The brick that lists pending heals is a good copy, and the brick that is behind lists nothing.
    """
    others = [b for b in bricks.values() if not view.observation(b).has(HEAL_PENDING.name)]
    absent = [b for b in others if view.observation(b).is_down or not view.is_online(b.peer_id)]
    accused = [b for b in bricks.values() if view.observation(b).has(COPY_BEHIND)]
    if len(behind := accused or absent or others) != 1:
        return ""
    if behind[0].id == source.brick:
        return f"{brick_name(view, behind[0])} needs healing"
    return (
        f"{brick_name(view, behind[0])} needs healing from {view.brick_host(bricks[source.brick])}"
    )


def _because(why: str) -> str:
    return f": {why}" if why else ""


def _of_offline_brick(
    view: ObservedView, volume: model.Volume, brick: model.Brick
) -> Iterator[Finding]:
    name = brick_name(view, brick)
    place = (name, brick.peer_id, volume.name)
    why = "it is being reset" if brick.reset else view.down[brick.id]
    advice = _advice(view, volume, brick)
    device = devices.find(view, brick.device) if brick.device else None
    failed = (DEVICE_FAILED,) if device and device.state is devices.State.FAILED else ()
    disk = view.conditions.get((DISK_FAILED.name, brick.peer_id, brick.path))
    if disk is not None and not brick.reset:
        advice = Advice(redundancy.replace_disk(view, volume, brick))
        what = f"volume {volume.name}: the disk of brick {name} has failed: {disk.why}"
        yield Finding(DISK_FAILED, what, About.BRICK, *place, disk.since, *advice, caused_by=failed)
    what = f"volume {volume.name}: brick {name} is offline{_because(why)}"
    causes = failed or ((BRICK_NOT_MOUNTED,) if device else ())
    yield Finding(BRICK_OFFLINE, what, About.BRICK, *place, 0.0, *advice, caused_by=causes)


def _advice(view: ObservedView, volume: model.Volume, brick: model.Brick) -> Advice:
    """Return the advice for the known cause of an offline brick, or none if it is unknown."""
    name, peer = brick_name(view, brick), view.peer(brick.peer_id)
    if (stale := redundancy.advice_for_stale(view, volume, brick)).do:
        return stale
    if brick.reset and (transaction := _running_commit(view, volume, brick)):
        return advice_for_running(transaction)
    if brick.reset:
        commit = ("volume", "reset-brick", volume.name, name, "commit")
        return Advice.to_run(
            "When its disk is ready, run this, with `force` if it has kept its files", *commit
        )
    if peer is not None and peer.bricks_suspended:
        leave = ("peer", "maintenance", peer.name, "exit", "--wait")
        return Advice.to_run("When the work on its peer is done, end the maintenance", *leave)
    stored = view.conditions.get((BRICK_OFFLINE.name, brick.peer_id, brick.path))
    reason = stored.reason if stored else ""
    if reason == Reason.STOPPED:
        return Advice.to_run("Start the brick again", "volume", "start", volume.name, "force")
    if reason == Reason.ISOLATED:
        return Advice(
            "Check `dmesg` on its peer. The brick restarts when its disk responds again. If the "
            "disk is lost, move the brick with `gd2 volume replace-brick`."
        )
    if reason == Reason.MAKING_ROOM:
        return Advice("Wait. The brick starts when it has made room, and self-heal then fills it.")
    if reason == Reason.UNKNOWN_VOLUME:
        return _advice_for_unknown_volume(view, volume, brick)
    return _advice_without_disk(view, volume, brick) if reason == Reason.NO_DISK else Advice()


def _running_commit(view: model.View, volume: model.Volume, brick: model.Brick) -> str:
    """Return the id of the transaction that is bringing a reset brick back, or ""."""
    if transaction := walks.command_at(view.reader, brick):
        return transaction
    lock = view.lock(f"volume/{volume.name}")
    return lock.transaction if lock and lock.command == "volume-reset-brick-commit" else ""


def _advice_for_unknown_volume(
    view: model.View, volume: model.Volume, brick: model.Brick
) -> Advice:
    without_disk = _advice_without_disk(view, volume, brick)
    # Deleting a volume destroys the bricks that the daemon has made.
    is_managed = any(disk_copies.is_mounted_by_daemon(view, each) for each in volume.bricks())
    if is_managed or not brick_lists.restored_at(view):
        return without_disk
    return Advice(
        "If the volume was renamed or created again after the pool's export, no data is lost. "
        f"Stop and delete volume {volume.name}, which keeps the files, and create the later volume "
        f"with --reuse-bricks. Otherwise the wrong disk is mounted. {without_disk.do}"
    )


def _advice_without_disk(view: model.View, volume: model.Volume, brick: model.Brick) -> Advice:
    name = brick_name(view, brick)
    mount = "Mount the brick's disk, and the brick starts automatically."
    if volume.kind == "distribute":
        give_up = recovery_advice.advise_giving_up(view, volume, [brick])
        if adopt := recovery_advice.advise_adoption(view, volume, brick):
            mount += f" You can also {adopt}."
        return Advice(f"{mount} If the disk and its files are lost for good, {give_up}.")
    if disk_copies.is_mounted_by_daemon(view, brick):
        renew = redundancy.replace_disk(view, volume, brick)
        return Advice(f"{mount} If the disk is lost, {renew[0].lower()}{renew[1:]}")
    reset = shlex.join(("gd2", "volume", "reset-brick", volume.name, name))
    return Advice(
        f"{mount} If the disk was replaced with an empty one, run `{reset} start` and then "
        f"`{reset} commit`."
    )


def _of_service(view: model.View, peer_id: str, condition: Condition) -> Finding:
    """Report a service, or a process that serves a snapshot's copy of a brick."""
    key = condition.name
    what = f"{key} on peer {view.host(peer_id)} is offline{_because(condition.why)}"
    found = Finding(SERVICE_OFFLINE, what, About.SERVICE, key, peer_id, since=condition.since)
    copies = disk_copies.of_peer(view, peer_id) if key.startswith("/") else []
    if copy := next((each for each in copies if each.path == key), None):
        do, run = Advice.to_run(
            "The volume itself is not affected. Read the brick's log on that peer, and start it",
            *("snapshot", "activate", copy.owner.rpartition(" ")[2], "force"),
        )
        return found._replace(what=f"{copy.owner}: brick {what}", do=do, run=run)
    # The key of a volume's own service ends with the volume's name. Others serve all volumes.
    own = view.volume(key.partition("/")[2]) if "/" in key else None
    if (volume := own or next(iter(started_volumes(view, [peer_id])), None)) is None:
        return found
    stopped = condition.reason == Reason.STOPPED
    do, run = Advice.to_run(
        "Start the service again"
        if stopped
        else "Fix the error in the service's log, and start it",
        *("volume", "start", volume.name, "force"),
    )
    heals = key == SELF_HEAL.key_for(volume)
    return found._replace(do=do, run=run, volumes=(volume.name,) if heals else ())


CHECKS = (
    HealthCheck(BRICK_OFFLINE, _of_offline_bricks),
    HealthCheck(SERVICE_OFFLINE, _of_services),
    HealthCheck(BRICK_HANGS, _of_hangs),
    HealthCheck(BRICK_LINKS_BROKEN, _of_broken_links),
    HealthCheck(HEAL_PENDING, _of_pending_heals),
    HealthCheck(BRICK_FULL, _of_full_bricks),
    HealthCheck(BRICK_STALE, _of_stale_bricks),
    HealthCheck(BRICKS_OUTDATED, disk_places.of_outdated_volumes),
    HealthCheck(BRICK_MISPLACED, disk_places.of_bricks),
    HealthCheck(DEVICE_MISPLACED, disk_places.of_devices),
    HealthCheck(PROCESS_CRASHED, crashes.find),
    HealthCheck(OLD_FILES, old_files.find),
)
