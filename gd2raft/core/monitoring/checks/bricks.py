"""The health of bricks and services, from the conditions that their peers store."""

import shlex
from collections.abc import Iterator

from gd2raft.core import model
from gd2raft.core.findings import (
    About,
    Advice,
    Code,
    Events,
    Expected,
    Finding,
    Serving,
    Severity,
    brick_name,
)
from gd2raft.core.monitoring import full_sets, recovery_advice, redundancy
from gd2raft.core.monitoring.checks.operations import advice_for_running
from gd2raft.core.monitoring.conditions import COPY_BEHIND, LINKS_BROKEN, Condition, Reason
from gd2raft.core.monitoring.observations import Facts
from gd2raft.core.storage import devices, disk_copies
from gd2raft.core.transactions import walks
from gd2raft.core.volumes import brick_lists
from gd2raft.core.volumes.brick_survey import started_volumes
from gd2raft.core.volumes.heal_blockers import NO_ROOM_PERCENT
from gd2raft.core.volumes.stored_format import format_of
from gd2raft.core.volumes.volume_services import SELF_HEAL

DISK_FAILED = Code(
    "DISK_FAILED",
    Severity.WARNING,
    "The disk of a brick returns input/output errors, or its file system has shut down. The "
    "brick's peer checks when the brick exits, and otherwise every 20 seconds.",
    "Move the brick to a working disk with `gd2 volume replace-brick`. The finding shows the "
    "command. If `dmesg` shows that only the file system is damaged, you can instead unmount, "
    "repair and mount it.",
    "ssh {peer} dmesg",
)
BRICK_OFFLINE = Code(
    "BRICK_OFFLINE",
    Severity.WARNING,
    "A brick of a started volume is not running. The finding shows how the process exited and "
    "the first errors in its log. A brick that crashed is restarted automatically. A brick "
    "that an administrator stopped stays offline until `gd2 volume start VOLUME force`.",
    "Fix the error that the finding shows. The brick's log on its peer has the details. The "
    "daemon keeps restarting the brick, and `gd2 volume start VOLUME force` retries at once.",
    "gd2 volume start {volume} force",
    expected=Expected.WITHOUT_BRICKS,
    events=Events("BRICK_DISCONNECTED", "BRICK_CONNECTED"),
    followed=True,
    state=Serving.DEGRADED,
    caused_by=(
        "BRICKS_OUTDATED",
        "BRICK_MISPLACED",
        "BRICK_STALE",
        "BRICK_REVERTED",
        "DISK_FAILED",
        "SERVER_QUORUM_LOST",
    ),
)
BRICK_HANGS = Code(
    "BRICK_HANGS",
    Severity.WARNING,
    "A brick's disk has not responded for 20 seconds, or its process is suspended. Clients wait "
    "for the brick, even if the other copies are good "
    "([a disk that hangs](../operate/failures.md#a-disk-that-hangs)).",
    "Isolate the brick, so that clients continue with the other copies. Then check `dmesg` on its "
    "peer. The brick restarts and is healed when its disk responds again.",
    "gd2 volume isolate-brick {volume} {name}",
    events=Events("BRICK_HANGS", "BRICK_WORKS"),
    state=Serving.DEGRADED,
)
BRICK_LINKS_BROKEN = Code(
    LINKS_BROKEN,
    Severity.ERROR,
    "A brick has files whose hard links in `.glusterfs` are missing or are separate files. This "
    "happens when a brick is copied without its hard links, as by `rsync` without `-H`. Clients "
    "can read outdated or truncated files from it without an error. A sample of the files is "
    "examined whenever a brick starts.",
    "Run `gd2 volume repair VOLUME --wait`, which links the files again. Leave the brick running, "
    "because the repair needs it. The finding clears a few seconds after the repair.",
    "gd2 volume repair {volume} --wait",
    events=Events("BRICK_LINKS_BROKEN", "BRICK_LINKS_RESTORED"),
    state=Serving.DAMAGED,
)
BRICK_FULL = Code(
    "BRICK_FULL",
    Severity.WARNING,
    "At least 90 % of the space or of the inodes of a brick's disk are used. While another set of "
    "the volume takes the new files, space is reported only from 95 % "
    "([a full set beside one with room](../operate/full.md#one-set-is-full-and-another-has-room)).",
    "First look for files on that disk that are outside the brick's directory, and move them "
    "away. Otherwise enlarge the file system, or add a set with `gd2 volume add-brick`. "
    "A volume that was created by size grows with `gd2 volume resize VOLUME SIZE`. "
    "Delete the volume's own files only through a mount. "
    "If `rm` fails for lack of space, run `truncate -s 0` on the file first. On a sharded volume, "
    "`gd2 volume repair VOLUME --wait` finds the shards that deleted files have left. "
    "Then check the free space of each brick.",
    "gd2 volume status {volume} detail",
    events=Events("BRICK_NEARLY_FULL", "BRICK_HAS_SPACE"),
    followed=True,
    remark="nearly full",
    caused_by=("OLD_FILES_FILL_BRICK",),
)
SERVICE_OFFLINE = Code(
    "SERVICE_OFFLINE",
    Severity.WARNING,
    "A service that a volume needs is not running. Without the self-heal daemon (glustershd), "
    "nothing is healed. Without quotad, quota limits are not enforced.",
    "Read the service's log on that peer. `gd2 volume start VOLUME force` starts the service.",
    "gd2 volume status",
    expected=Expected.WITHOUT_BRICKS,
    events=Events("SVC_DISCONNECTED", "SVC_CONNECTED"),
    followed=True,
    remark="not self-healing",
)
HEAL_PENDING = Code(
    "HEAL_PENDING",
    Severity.INFO,
    "Files are waiting for self-heal. A copy or fragment missed changes while its brick was "
    "offline.",
    "Once all bricks are running, the self-heal daemon heals everything except split-brains "
    "automatically. If it is disabled, run `gd2 volume heal VOLUME enable`. "
    "`gd2 volume heal VOLUME info` shows what is left. If that does not shrink, run `gd2 health` "
    "again in two minutes, because it then names the cause.",
    "gd2 volume heal {volume} info summary",
    events=Events("HEAL_PENDING", "HEAL_DONE"),
    state=Serving.DEGRADED,
    caused_by=("VOLUME_DEGRADED", "VOLUME_OFFLINE", "VOLUME_UNKNOWN"),
)
_HANGS_ALONE = Advice(
    "The volume has no other copy. Check `dmesg` on the brick's peer. Thaw a frozen file system "
    "with `fsfreeze -u`, and resume a suspended process with `kill -CONT`."
)
_PREDICATES = {
    BRICK_FULL.name: " is nearly full",
    BRICK_HANGS.name: " hangs",
    BRICK_LINKS_BROKEN.name: " has files that have lost their hard links in .glusterfs",
}
"""The conditions that concern one brick, each with the text that follows the brick's name."""


def find(view: model.View, facts: Facts) -> Iterator[Finding]:
    for (code, peer_id, name), condition in facts.conditions.items():
        if code == SERVICE_OFFLINE.name:
            yield _of_service(view, peer_id, condition)
        elif code in _PREDICATES or code == HEAL_PENDING.name:
            volume = condition.volume
            owner = view.volume(volume)
            members = _set_with(owner, condition.brick)
            found = members.get(condition.brick)
            brick = brick_name(view, found) if found else f"{view.host(peer_id)}:{name}"
            if code == HEAL_PENDING.name:
                state = _behind(view, facts, condition, members)
                state = state or f"{brick} has files that need healing"
            else:
                full = condition.percent >= NO_ROOM_PERCENT
                state = brick + (" is full" if full else _PREDICATES[code])
            what = f"volume {volume}: brick {state}{_because(condition.why)}"
            advice = Advice()
            if owner and code == BRICK_HANGS.name and owner.kind == "distribute":
                advice = _HANGS_ALONE
            elif (
                owner
                and code == BRICK_FULL.name
                and full_sets.has_room_elsewhere(owner, facts, condition)
            ):
                if format_of(owner).sharded:
                    advice = _advice_for_shards(volume)
                elif full_sets.is_at_reserve(owner, condition):
                    continue
                else:
                    advice = _advice_for_uneven_sets(volume)
            yield Finding(code, what, About.BRICK, brick, peer_id, volume, condition.since, *advice)
    for started in facts.started if facts.down else ():
        for offline in (brick for brick in started.bricks() if brick.id in facts.down):
            yield from _of_offline_brick(view, facts, started, offline)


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


def _behind(
    view: model.View, facts: Facts, source: Condition, bricks: dict[str, model.Brick]
) -> str:
    """Name the brick that lacks what `source` lists, or return "" if that is not one known brick.

    The brick that lists pending heals is a good copy, and the brick that is behind lists nothing.
    """
    others = [b for b in bricks.values() if not facts.of_brick(HEAL_PENDING.name, b.id)]
    absent = [b for b in others if b.id in facts.down or b.peer_id not in facts.seen.online]
    accused = [b for b in bricks.values() if facts.of_brick(COPY_BEHIND, b.id)]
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
    view: model.View, facts: Facts, volume: model.Volume, brick: model.Brick
) -> Iterator[Finding]:
    name = brick_name(view, brick)
    place = (name, brick.peer_id, volume.name)
    why = "it is being reset" if brick.reset else facts.down[brick.id]
    advice = _advice(view, facts, volume, brick)
    device = devices.find(view, brick.device) if brick.device else None
    failed = ("DEVICE_FAILED",) if device and device.state is devices.State.FAILED else ()
    disk = facts.conditions.get((DISK_FAILED.name, brick.peer_id, brick.path))
    if disk is not None and not brick.reset:
        advice = Advice(redundancy.replace_disk(view, volume, brick))
        what = f"volume {volume.name}: the disk of brick {name} has failed: {disk.why}"
        yield Finding(
            DISK_FAILED.name, what, About.BRICK, *place, disk.since, *advice, caused_by=failed
        )
    what = f"volume {volume.name}: brick {name} is offline{_because(why)}"
    causes = failed or (("BRICK_NOT_MOUNTED",) if device else ())
    yield Finding(BRICK_OFFLINE.name, what, About.BRICK, *place, 0.0, *advice, caused_by=causes)


def _advice(view: model.View, facts: Facts, volume: model.Volume, brick: model.Brick) -> Advice:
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
    stored = facts.conditions.get((BRICK_OFFLINE.name, brick.peer_id, brick.path))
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
    found = Finding(SERVICE_OFFLINE.name, what, About.SERVICE, key, peer_id, since=condition.since)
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
