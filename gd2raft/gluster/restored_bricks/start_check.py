"""Decides, each time before a brick's process starts, whether the brick was rolled back.

The decision needs no quorum, only the peers of the brick's witnesses. If they cannot be reached,
the brick starts, because a server must be able to boot alone. A witness that returns later repeats
the comparison, and does not start its own brick until a stale one has stopped.
"""

import asyncio
import contextlib
from collections.abc import Mapping
from typing import NamedTuple

import msgspec
import structlog

from gd2raft.core import model
from gd2raft.core.copies import availability
from gd2raft.core.findings import brick_name
from gd2raft.core.monitoring.conditions import Reason
from gd2raft.core.options.option_values import truth
from gd2raft.core.restored_bricks import generations, misplaced, restored_copies
from gd2raft.core.restored_bricks.generations import Generation, Stamp
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.restored_bricks import search
from gd2raft.gluster.restored_bricks.exchange import Exchange, Report, Reports
from gd2raft.gluster.restored_bricks.local_brick import LocalBrick, LocalBricks
from gd2raft.process.disk_calls import DISKS
from gd2raft.process.specs import Refusal
from gd2raft.sunrpc.listening import accepts_connection
from gd2raft.tasks import loop_time

BOOT_S = 6.0
"""How long a brick that could serve clients alone waits for a witness, which may be booting too."""
STOP_S = 15.0
"""How long a brick waits for a stale witness to stop, before its start counts as failed."""
ROOM_S = 10.0
"""How long a start waits for room for a refill, so that a small brick needs no second attempt."""
WRITEBACK_S = 60.0
"""Linux has stored all writes after this time."""
AGAIN_S, CONNECT_S = 0.3, 1.0
STALE = "it holds a stale copy"
OUTDATED = "the volume's bricks have changed since the pool's export"

log = structlog.get_logger("generations")


class Hearing(NamedTuple):
    """A brick's stamp, its witnesses' reports by brick id, and those whose peer is silent."""

    stamp: Stamp
    reports: Mapping[str, Report]
    silent: list[model.Brick]

    @property
    def remembered(self) -> dict[str, Generation | None]:
        """The brick's latest generation that each witness knows, by the witness's id."""
        return {id: each.stamp.seen.get(self.stamp.brick) for id, each in self.reports.items()}


class StartCheck:
    """This daemon's one instance is `context.instance(StartCheck)`. Set `exchange` before using it."""

    exchange: Exchange

    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self.bricks = LocalBricks(context)
        self._patient_until = loop_time() + BOOT_S

    def holds(self, path: str) -> bool:
        """Return whether the brick is kept offline because it is stale, or awaits its refill."""
        return (local := self.bricks.at(path)) is not None and (local.held or local.awaits_room)

    async def admit(self, path: str) -> int:
        """Return when the brick may start. Raises Refusal or OSError.

        The result is the brick's previous port, or 0. Its witnesses look for it there.
        """
        if (local := self.bricks.at(path)) is None:
            return 0
        async with local.lock:
            known, local.stamp = local.stamp, None
            # A brick that only crashed while this daemon watched need not wait for anyone.
            if (stamp := await self._examine(local, patient=known is None)) is None:
                await self._check_volume(local)
                return 0  # The process reports what is wrong with the directory.
            if local.has_wrong_directory:
                return 0  # It is served in an exchanged place, and keeps its stamp.
            await self._await_room(local)
            await local.note_interrupted_writes()
            local.begin(stamp)
            with contextlib.suppress(OSError):  # A full disk must not keep the brick offline.
                await local.store(advance=True)
            return stamp.own.port

    async def is_stale(self, volume: model.Volume, brick: model.Brick) -> bool:
        """Return whether a local brick lacks writes that self-heal does not know about."""
        if generations.is_left_behind(brick):
            return True
        local = self.bricks.of(volume, brick)
        if local.running or local.lock.locked():
            return local.held
        with contextlib.suppress(OSError):
            async with local.lock:
                peers = {witness.peer_id for witness in local.witnesses}
                await self.judge(local, peers & self._context.online())
        return local.held

    async def is_outdated(
        self, volume: model.Volume, brick: model.Brick, directory: search.Marked
    ) -> bool:
        """Return whether a brick has had later contents than this directory."""
        stamp = directory.stamp
        if stamp.own.epoch < brick.epoch:
            return True
        # A distribute brick may have no witness, or lose all of them together with its peer.
        if directory.was_left and volume.kind == "distribute":
            return True
        peers = {witness.peer_id for witness in generations.witnesses(volume, brick)}
        own = Reports([Report(volume.name, stamp, running=False)], from_disk=True)
        answers = await asyncio.gather(*(self.exchange.ask(peer, own) for peer in peers))
        remembered = [r.stamp.seen.get(brick.id) for answer in answers for r in answer or ()]
        suspect = restored_copies.find(self._context.view(), brick)
        if suspect is not None and suspect.rollback is not None and not suspect.rollback.owner:
            remembered.append(suspect.rollback.lacks)  # Its peer's memory is of the older copy.
        elif (local := self.bricks.known.get(brick.id)) is not None:
            remembered.append(local.memory.last)
        return not all(map(stamp.includes, remembered))

    async def _check_volume(self, local: LocalBrick) -> None:
        """Raise Refusal if the directory is a brick of another volume."""
        path, view = local.brick.path, self._context.view()
        found = await DISKS.run(path, search.marked, path, timeout_s=search.DISK_S)
        if found is None or found.volume_id == local.volume.id:
            return
        for volume in view.volumes():
            owner = misplaced.brick_with_id(volume, found.stamp.brick)
            if owner is not None and volume.id == found.volume_id:
                raise Refusal(
                    f"its directory belongs to brick {brick_name(view, owner)} of volume "
                    f"{volume.name}",
                    "mount each disk where it belongs, and the bricks start automatically",
                    Reason.NO_DISK,
                )
        if not any(volume.id == found.volume_id for volume in view.volumes()):
            raise Refusal(
                f"its directory belongs to a volume that the pool does not have ({found.volume_id})",
                "run `gd2 health` for advice",
                Reason.UNKNOWN_VOLUME,
            )

    async def _await_room(self, local: LocalBrick) -> None:
        """Raise Refusal while self-heal would fill the disk before the old files are deleted."""
        deadline = loop_time() + ROOM_S
        while await local.needs_room():
            if loop_time() > deadline:
                raise Refusal(
                    "it is deleting those of its old files that equal a current copy",
                    "wait until there is room for its refill",
                    Reason.MAKING_ROOM,
                )
            await asyncio.sleep(AGAIN_S)

    async def _examine(self, local: LocalBrick, *, patient: bool) -> Stamp | None:
        patient &= local.redundant
        deadline = loop_time() + STOP_S
        while hearing := await self.judge(local, {b.peer_id for b in local.witnesses}):
            stamp, view = hearing.stamp, self._context.view()
            if local.has_outdated_volume:
                raise Refusal(OUTDATED, "run `gd2 health` for the command that restores them")
            if local.rollback is not None and local.rollback.owner and local.rollback.held:
                whose = restored_copies.describe_owner(view, local.volume, local.rollback.owner)
                raise Refusal(f"it {whose}", "run `gd2 health` for advice", Reason.NO_DISK)
            if local.held:
                raise Refusal(STALE, "run `gd2 health` for advice")
            if stale := self._stale_and_running(local, hearing):
                if loop_time() > deadline:
                    raise Refusal(
                        f"brick {stale} was rolled back and has not stopped yet",
                        "stop that brick, or self-heal could copy its old files to this one",
                    )
            elif not patient or hearing.reports or not hearing.silent:
                return stamp
            elif loop_time() > self._patient_until or not _can_serve(local, [local.brick]):
                await self._check_not_served(local, stamp, hearing.silent)
                return stamp
            await asyncio.sleep(AGAIN_S)
        return None

    async def judge(self, local: LocalBrick, peers: set[str]) -> Hearing | None:
        """Ask the witnesses on these peers and judge the brick. Return None if it is missing.

        A command may trust, refill or restore the brick meanwhile. The stamp that was read then no
        longer applies, so the hearing is repeated. Hold the brick's lock.
        """
        while True:
            epoch = local.brick.epoch
            if (stamp := await local.read()) is None:
                local.note_missing()
                return None
            hearing = await self._hear(local, stamp, peers)
            self.bricks.at(local.brick.path)  # This updates the brick's record.
            if local.brick.epoch != epoch:
                continue
            if unchanged := await self._unchanged_generations(local, hearing):
                await local.extend_stamp(stamp, unchanged)
                log.info("a rolled-back brick has missed no change", brick=local.brick.path)
            elif local.brick.epoch == epoch:
                local.judge(stamp, heard=not hearing.silent)
                return hearing

    async def _unchanged_generations(self, local: LocalBrick, hearing: Hearing) -> list[Generation]:
        """Return the missing generations in which the brick had the files that it has now."""
        stamp = hearing.stamp
        lacked = local.lacked(stamp, hearing.remembered.values())
        if not stamp.runs or not any(each.files for each in lacked):
            return []
        # Without a set, nothing confirms that the last writes before a crash have had a generation.
        # An older disk in a server that was not reverted itself is therefore always reported.
        is_older_disk = not all(map(stamp.includes, (local.memory.last, local.memory.lost)))
        if is_older_disk and not local.redundant:
            return []
        if (found := await local.fingerprint()) is None:
            return []
        # A snapshot of a running disk can have the times of a write without its bytes.
        is_stored = _flushes_writes(local.volume) or stamp.own.at > found.changed_at + WRITEBACK_S
        # A backup of the files can be faulty, so it is compared wherever that is possible.
        exactly = local.redundant and not _only_arbiter_is_newer(local, hearing)
        matching = [each for each in lacked if found.matches(each.files, exactly=exactly)]
        if not matching or (exactly and not is_stored):
            return []
        is_confirmed = not local.redundant or await self._confirm(local, hearing, matching)
        return matching if is_confirmed else []

    async def _confirm(
        self, local: LocalBrick, hearing: Hearing, matching: list[Generation]
    ) -> bool:
        """Return whether the witnesses have had no change since the generations that they miss."""
        stamp = hearing.stamp
        newer = [w for w in local.witnesses if not stamp.includes(hearing.remembered.get(w.id))]
        # An arbiter does not notice a write.
        if hearing.silent and all(each.type is model.BrickType.ARBITER for each in newer):
            return False
        own = Report(local.volume.name, stamp, running=False)
        sent = Reports([own], from_disk=True, confirm=True)
        peers = {each.peer_id for each in newer}
        answers = await asyncio.gather(*(self.exchange.ask(peer, sent) for peer in peers))
        confirming = set()
        for report in (each for answer in answers for each in answer or ()):
            if report.unchanged and report.stamp.seen.get(stamp.brick) in matching:
                confirming.add(report.stamp.brick)
        return all(each.id in confirming for each in newer)

    async def _hear(self, local: LocalBrick, stamp: Stamp, peers: set[str]) -> Hearing:
        answers = await asyncio.gather(
            *(self.exchange.with_peer(peer, [(local, stamp)], from_disk=True) for peer in peers)
        )
        answered = {peer for peer, answer in zip(peers, answers, strict=True) if answer is not None}
        reports = {report.stamp.brick: report for answer in answers for report in answer or ()}
        return Hearing(stamp, reports, [b for b in local.witnesses if b.peer_id not in answered])

    def _stale_and_running(self, local: LocalBrick, hearing: Hearing) -> str:
        """Return the name of a running witness that this brick knows to be stale, or ""."""
        for witness in local.witnesses if local.redundant else ():
            if (report := hearing.reports.get(witness.id)) is None or not report.running:
                continue
            rolled_back = not report.stamp.includes(hearing.stamp.seen.get(witness.id))
            if rolled_back or generations.is_left_behind(witness):
                return brick_name(self._context.view(), witness)
        return ""

    async def _check_not_served(
        self, local: LocalBrick, stamp: Stamp, silent: list[model.Brick]
    ) -> None:
        """Raise Refusal if bricks without a daemon serve the set, because they may be newer.

        Clients can work without this brick in that case, so waiting causes no outage.
        """
        view = self._context.view()
        ports = {b: stamp.seen[b.id].port for b in silent if b.id in stamp.seen}
        attempts = (accepts_connection(view.host(b.peer_id), ports[b], CONNECT_S) for b in ports)
        found = await asyncio.gather(*attempts)
        serving = [brick for brick, listens in zip(ports, found, strict=True) if listens]
        if _can_serve(local, serving):
            raise Refusal(
                f"brick {brick_name(view, serving[0])} is running without its daemon, so it "
                "cannot confirm that this brick is current",
                f"start gd2raft on peer {view.host(serving[0].peer_id)}",
            )


def _flushes_writes(volume: model.Volume) -> bool:
    """Return whether clients flush a write before they change the file's attributes again."""
    is_durable = truth(volume.options.get("cluster.ensure-durability", "on")) is True
    return volume.kind == "replicate" and is_durable


def _only_arbiter_is_newer(local: LocalBrick, hearing: Hearing) -> bool:
    arbiters = {each.id for each in local.witnesses if each.type is model.BrickType.ARBITER}
    newer = {id for id, seen in hearing.remembered.items() if not hearing.stamp.includes(seen)}
    return bool(newer) and newer <= arbiters and not hearing.silent


def _can_serve(local: LocalBrick, bricks: list[model.Brick]) -> bool:
    """Return whether clients can use the local brick's set with only these bricks."""
    subvols = tuple(s for s in local.volume.subvols if local.brick in s.bricks)
    own_set = msgspec.structs.replace(local.volume, subvols=subvols)
    return availability.usable(own_set, {b.id for b in own_set.bricks() if b not in bricks})
