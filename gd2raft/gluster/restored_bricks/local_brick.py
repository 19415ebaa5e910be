"""Holds what the daemon knows about the generation of each of its bricks."""

import asyncio
import secrets
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor

import structlog
from msgspec.structs import replace

from gd2raft.brick import interrupted_writes, set_aside
from gd2raft.core import model
from gd2raft.core.restored_bricks import brick_lists, generations, misplaced, restored_copies
from gd2raft.core.restored_bricks.brick_lists import BrickList
from gd2raft.core.restored_bricks.generations import Generation, Memory, Rollback, Stamp
from gd2raft.core.restored_bricks.restored_copies import Comparison, OldFiles
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import crash_note
from gd2raft.gluster.restored_bricks import brick_list_file, fingerprint, search, stamp_file
from gd2raft.gluster.restored_bricks.fingerprint import Fingerprint
from gd2raft.process.disk_calls import BRIEF, DISKS
from gd2raft.tasks import loop_time

DISK_S = 10.0
FINGERPRINT_SHARE = 0.02
"""The share of a processor that the fingerprints of bricks that keep changing may take."""
FINGERPRINT_CREDIT_S = 10.0
"""The daemon can save up the share of this time."""

log = structlog.get_logger("generations")


class LocalBrick:
    """One brick of this peer. Hold `lock` to write its stamp or to decide whether it may start."""

    def __init__(self, bricks: LocalBricks, volume: model.Volume, brick: model.Brick) -> None:
        self._bricks, self._context = bricks, bricks.context
        self.volume, self.brick = volume, brick
        self.witnesses = generations.witnesses(volume, brick)
        self.places = hash(brick_lists.places(volume.subvols))
        self.brick_list: BrickList | None = None
        """The list that a brick of a restored pool had before its start."""
        self._listed_places: int | None = None  # The value of `places` that is on the disk.
        self.lock = asyncio.Lock()
        self.stamp: Stamp | None = None
        """The stamp of a brick that was allowed to start or was found running."""
        self.seen: dict[str, Generation] = {}
        """The generations of witnesses that are not in the stamp yet."""
        self.reported: dict[str, Generation] = {}
        """The latest generation that each witness has received, by brick id."""
        self.rollback: Rollback | None = None
        self.comparison: Comparison | None = None
        """How far a brick that `can_be_compared` has been compared by this daemon."""
        self.old_files: OldFiles | None = None
        """What refills have set aside, once that has been measured."""
        self.awaits_room = False
        self.examined = False
        self.empty = False
        self._owner = ""  # The brick that the stamp on the disk names, if that is another one.
        self._is_exchanged = False  # That brick and this one may serve each other's directories.
        self._memory: Memory | None = None
        self._has_run = False  # The stamp has a run for the current process.
        self._is_large = False

    @property
    def redundant(self) -> bool:
        return self.volume.kind != "distribute" and self.volume.set_size > 1

    @property
    def running(self) -> bool:
        """Whether the brick's process exists or is about to be started."""
        status = self._context.processes.status(self.brick.path)
        return bool(status.pid) or (self.stamp is not None and status.state == "starting")

    @property
    def held(self) -> bool:
        """Whether the brick must not run."""
        if self.has_outdated_volume:
            return True
        if self.rollback is not None:
            return self.rollback.held
        view = self._context.view()
        suspect = restored_copies.find(view, self.brick)
        if suspect is None or (self.examined and suspect.rollback is not None):
            return False
        return restored_copies.is_held(view, self.volume, suspect)

    @property
    def can_be_compared(self) -> bool:
        """Whether the brick is held as rolled back, and may start if its files are current."""
        rollback = self.rollback
        if rollback is None or not rollback.held or rollback.owner or rollback.empty:
            return False
        if generations.is_left_behind(self.brick) or rollback.lacks.run == generations.VOID:
            return False
        return self.redundant

    @property
    def has_wrong_directory(self) -> bool:
        """Whether the stamp on the disk is another brick's, and must not be overwritten."""
        return self.rollback is not None and bool(self.rollback.owner)

    @property
    def has_outdated_volume(self) -> bool:
        """Whether this or another brick knows of later bricks than the restored pool does."""
        view = self._context.view()
        if not brick_lists.restored_at(view):
            return False
        is_known = brick_lists.unsettled(view, self.volume) is not None
        return is_known or brick_lists.is_news(view, self.volume, self.brick_list)

    @property
    def lacks_brick_list(self) -> bool:
        return self._listed_places != self.places and not self.volume.joining

    @property
    def has_news(self) -> bool:
        """Whether the stamp on the disk lacks the current run or a witness's generation."""
        return bool(self.seen) or not self._has_run

    @property
    def memory(self) -> Memory:
        return self._memory or Memory()

    async def read(self) -> Stamp | None:
        """Return the stamp on the disk, or None if the brick is missing. Raises OSError."""
        if self._memory is None:
            recalled = await self._on_disk(
                lambda: stamp_file.recall(self._context.state_dir, self.brick.id)
            )
            self._memory = self._memory or recalled
        found = await self._on_disk(lambda: stamp_file.read(self.volume, self.brick))
        if found is None:
            return None
        if self.stamp is None and brick_lists.restored_at(self._context.view()):
            self.brick_list = await self._on_disk(lambda: brick_list_file.read(self.brick.path))
            if self.has_outdated_volume:
                self._bricks.on_verdict()
        is_foreign = found.stamp is not None and found.stamp.brick != self.brick.id
        owner = found.stamp.brick if found.stamp and is_foreign else ""
        self._is_exchanged = bool(owner) and await search.is_exchanged(
            self.volume, self.brick, owner
        )
        self._owner = owner
        self.empty = found.empty
        return generations.valid_stamp(self.brick, found.stamp, empty=found.empty)

    async def store_brick_list(self) -> None:
        """Note the volume's bricks on this brick. A failure is not retried until they change."""
        if not self.lacks_brick_list:
            return
        current = brick_lists.of_volume(self._context.view(), self.volume, time.time())
        self._listed_places, self.brick_list = self.places, None
        path = self.brick.path
        await DISKS.run(path, brick_list_file.update, path, current, budget=BRIEF)

    async def note_interrupted_writes(self) -> None:
        """Set apart what the brick's previous process left unfinished. Raises OSError."""
        await self._on_disk(lambda: interrupted_writes.note_start(self.brick.path))

    async def needs_room(self) -> bool:
        """Return whether a refill must wait for the deletion of old files. Raises OSError."""
        path = self.brick.path
        epoch = self.brick.epoch
        self.awaits_room = await self._on_disk(lambda: set_aside.needs_room(path, epoch))
        return self.awaits_room

    async def fingerprint(self) -> Fingerprint | None:
        """Return None if the brick is large, or if its disk is slow."""
        if self._is_large:
            return None
        path = self.brick.path
        began = loop_time()
        try:
            found = await DISKS.run(path, fingerprint.take, path, timeout_s=2 * fingerprint.TAKE_S)
        except fingerprint.TooLarge:
            self._is_large = True
            return None
        except OSError as error:
            log.debug("cannot take a fingerprint", brick=path, error=str(error))
            self._bricks.charge_fingerprint(loop_time() - began)
            return None
        self._bricks.charge_fingerprint(found.cost_s)
        return found

    async def is_unchanged(self, stamp: Stamp) -> bool:
        """Return whether the brick's files are still those of the stamp's latest generation."""
        found = await self.fingerprint() if stamp.own.files else None
        return found is not None and found.matches(stamp.own.files, exactly=False)

    def lacked(self, stamp: Stamp, remembered: Iterable[Generation | None]) -> list[Generation]:
        """Return the generations that this peer, the pool or the witnesses miss in a stamp."""
        suspect = restored_copies.find(self._context.view(), self.brick)
        recorded = suspect.rollback.lacks if suspect and suspect.rollback else None
        memory = self.memory
        known = (memory.witnessed, memory.last, memory.lost, recorded, *remembered)
        missing = [each for each in known if each is not None and not stamp.includes(each)]
        real = (each for each in missing if each.run not in ("", generations.VOID))
        return sorted(real, key=lambda each: (each.epoch, each.number))

    async def extend_stamp(self, stamp: Stamp, proven: Iterable[Generation]) -> None:
        """Record that the brick has all changes of these generations. Raises OSError."""
        assert self.lock.locked()
        for generation in proven:
            stamp = stamp.extended_to(generation)
        await DISKS.run(self.brick.path, stamp_file.write, self.brick.path, stamp, budget=BRIEF)
        if self.stamp is not None:
            self.stamp = stamp
            self._has_run = False

    def accuse(self, stamp: Stamp, remembered: Generation | None, witness: str) -> None:
        """Note what a witness remembers, and stop the brick if that proves a rollback."""
        if stamp.includes(remembered) or not stamp.includes(self.memory.witnessed):
            return
        if generations.is_left_behind(self.brick) or generations.is_void(self.brick, stamp):
            return
        self._remember(replace(self.memory, witnessed=remembered, witness=witness))
        self.judge(stamp, heard=True)
        if self.held:
            self._context.processes.withdraw(self.brick.path)

    def judge(self, stamp: Stamp, *, heard: bool) -> None:
        """Decide from this peer's memory and the pool's record whether the brick was rolled back."""
        memory = self.memory
        suspect = restored_copies.find(self._context.view(), self.brick)
        known = suspect.rollback if suspect else None
        if known is not None and known.owner and not known.held:
            known = None  # Exchanged directories have lost nothing.
        if known is not None and known.witness and stamp.includes(memory.witnessed):
            memory = replace(memory, witnessed=known.lacks, witness=known.witness)
        elif known is not None and not known.held and stamp.includes(memory.lost):
            memory = replace(memory, lost=known.lacks)
        found = generations.rollback_of(stamp, memory, redundant=self.redundant, heard=heard)
        found = found and replace(found, empty=self.empty and not stamp.runs)
        if self._owner and not stamp.runs:
            found = generations.with_owner(
                self.volume, self._owner, found, is_exchanged=self._is_exchanged
            )
        self._conclude(found)

    def forget_directory(self) -> None:
        """Drop the memory of the brick's former path. adopt-brick has checked the new one."""
        self._remember(Memory())

    def forget_older_copy(self) -> None:
        """Drop the generations that a rolled-back copy has had since, but keep what it lacks."""
        if self.rollback is not None and not self.rollback.held:
            self._remember(replace(self.memory, last=None))

    def note_missing(self) -> None:
        """Withdraw the verdict on another brick's directory, which has been taken away."""
        if self.has_wrong_directory or misplaced.stamp_at(self._context.view(), self.brick):
            self._conclude(None)

    def _conclude(self, found: Rollback | None) -> None:
        suspect = restored_copies.find(self._context.view(), self.brick)
        if found is not None and found != self.rollback:
            log.warning(
                "a brick's directory belongs to another brick; run `gd2 health` for advice"
                if found.owner
                else "a brick was rolled back to an earlier state; run `gd2 health` for advice",
                volume=self.volume.name,
                brick=self.brick.path,
                kept_offline=found.held,
            )
        changed = found != self.rollback or (suspect is not None and not self.examined)
        self.rollback, self.examined = found, True
        if found is None:
            self.comparison = None
        if changed:
            self._bricks.on_verdict()

    def begin(self, stamp: Stamp) -> None:
        """Note that a new process serves the brick, which has this stamp."""
        if self.rollback is not None and not self.rollback.witness:
            self._remember(replace(self.memory, lost=self.rollback.lacks))
        if self.volume.kind == "disperse" and self._context.processes.status(self.brick.path).pid:
            stamp = replace(stamp, boot=crash_note.boot_id(), ended=None)
        elif self.volume.kind == "disperse":
            stamp = stamp.returning(crash_note.boot_id(), time.time())
        else:
            stamp = replace(stamp, boot=crash_note.boot_id())
        self.stamp, self.seen, self.reported, self._has_run = stamp, {}, {}, False
        self._listed_places = None
        self._is_large = False

    async def note_examined(self, *, verified: bool) -> None:
        """Record that the fragments need no further examination. Raises OSError."""
        async with self.lock:
            if (stamp := self.stamp) is not None:
                unverified = stamp.unverified if verified else stamp.own
                self.stamp = replace(stamp, ended=None, unverified=unverified)
                await self.store(advance=False)

    async def store(self, *, advance: bool, changed: bool = False) -> None:
        """Write the stamp, with a new generation or only with those of the witnesses.

        The peer remembers the generation only if the brick has `changed` or started, so that a pool
        at rest leaves its system disks alone.

        Raises OSError. A generation is reported to the witnesses only after this has succeeded.
        """
        assert self.stamp is not None and self.lock.locked()
        advance |= not self._has_run
        files = await self._renew_fingerprints(changed=changed) if advance else ""
        stamp, news, path = self.stamp, dict(self.seen), self.brick.path
        port = self._context.processes.port_of(path) or stamp.own.port
        if not self._has_run:
            stamp = stamp.started(secrets.token_hex(6), self.brick.epoch)
            changed = True
        stamp = replace(stamp, seen=self._seen_of_witnesses({**stamp.seen, **news}))

        def write(stamp: Stamp) -> Stamp:
            if advance:
                source = self.redundant and stamp_file.may_have_pending_heals(path)
                at = round(time.time(), 1)
                stamp = stamp.advanced(at=at, source=source, port=port, files=files)
            stamp_file.write(path, stamp)
            return stamp

        # This has no deadline, because an abandoned write could overtake a later one.
        self.stamp = await DISKS.run(path, write, stamp, budget=BRIEF)
        self._has_run = True
        self.seen = {brick: g for brick, g in self.seen.items() if news.get(brick) != g}
        if changed:
            self._remember(self._relevant(replace(self.memory, last=self.stamp.own)))

    async def _renew_fingerprints(self, *, changed: bool) -> str:
        """Return the fingerprint for a new generation. If it differs, forget those of the set."""
        is_busy = changed and self._has_run and loop_time() < self._bricks.fingerprints_due
        found = None if is_busy else await self.fingerprint()
        assert self.stamp is not None
        is_same = found is not None and found.matches(self.stamp.own.files, exactly=False)
        if self.redundant and not is_same:
            # The witnesses have had the same change, and their daemons may never report it.
            self.stamp = replace(self.stamp, seen=generations.without_files(self.stamp.seen))
            self.seen = generations.without_files(self.seen)
        return found.text if found else ""

    def _seen_of_witnesses(self, seen: dict[str, Generation]) -> dict[str, Generation]:
        """Drop former witnesses, and make sure that one that was left behind cannot start."""
        kept = {}
        for witness in self.witnesses:
            if generations.is_left_behind(witness):
                kept[witness.id] = Generation(epoch=witness.epoch, run=generations.VOID)
            elif witness.id in seen:
                kept[witness.id] = seen[witness.id]
        return kept

    def _relevant(self, memory: Memory) -> Memory:
        """Drop the proofs that a new epoch has superseded."""
        return memory if self.rollback is not None else Memory(last=memory.last)

    def _remember(self, memory: Memory) -> None:
        self._memory = memory
        if self.brick.id in self._bricks.known:  # The brick can have left during a write.
            self._bricks.remember(self.brick.id, memory)

    async def _on_disk[T](self, work: Callable[[], T]) -> T:
        return await DISKS.run(self.brick.path, work, timeout_s=DISK_S, budget=BRIEF)


class LocalBricks:
    """This peer's bricks. `on_verdict` is called when a rollback is found or has ended."""

    def __init__(self, context: FeatureContext) -> None:
        self.context = context
        self.on_verdict: Callable[[], None] = lambda: None
        self.news = asyncio.Event()
        """Wakes the counter."""
        self.known: dict[str, LocalBrick] = {}
        self.fingerprints_due = 0.0
        """Until this time, a change of a running brick gets no fingerprint."""
        self.has_forgotten = False
        """Whether `keep_only` has run. A brick can also leave while the daemon is stopped."""
        self._memory_thread = ThreadPoolExecutor(1, thread_name_prefix="stamp-memory")

    def charge_fingerprint(self, cost_s: float) -> None:
        since = max(self.fingerprints_due, loop_time() - FINGERPRINT_CREDIT_S)
        self.fingerprints_due = since + cost_s / FINGERPRINT_SHARE

    def of(self, volume: model.Volume, brick: model.Brick) -> LocalBrick:
        """Return a brick, updated with its current record. `volume` includes joining bricks."""
        if (local := self.known.get(brick.id)) is None:
            local = self.known[brick.id] = LocalBrick(self, volume, brick)
        if local.brick.path != brick.path:
            local = self.known[brick.id] = LocalBrick(self, volume, brick)
            local.forget_directory()
        if local.brick.epoch != brick.epoch:
            local.rollback, local.examined = None, False
            local.comparison = None
        if local.volume is not volume:
            local.witnesses = generations.witnesses(volume, brick)
            local.places = hash(brick_lists.places(volume.subvols))
        local.volume, local.brick = volume, brick
        return local

    def at(self, path: str) -> LocalBrick | None:
        """Return the brick with this path, or None if no volume has one on this peer."""
        view, me = self.context.view(), self.context.peer_id
        claim = view.brick_claims(me).get(path)
        if claim is None or (volume := view.volume(claim.volume)) is None:
            return None
        volume = volume.with_joining()
        found = (b for b in volume.bricks() if (b.peer_id, b.path) == (me, path))
        return next((self.of(volume, brick) for brick in found), None)

    def keep_only(self, brick_ids: set[str]) -> None:
        """Forget the bricks that this peer no longer has."""
        self.known = {id: local for id, local in self.known.items() if id in brick_ids}
        self.has_forgotten = True
        self._memory_thread.submit(stamp_file.forget_others, self.context.state_dir, brick_ids)

    def remember(self, brick_id: str, memory: Memory) -> None:
        self._memory_thread.submit(stamp_file.remember, self.context.state_dir, brick_id, memory)

    async def close(self) -> None:
        self._memory_thread.shutdown(wait=False)
