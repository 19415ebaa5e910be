"""Brick generations: the rules that tell a brick that was rolled back from one that crashed.

While a brick is in use, its daemon keeps raising a number in a stamp on the brick. It stores each
number durably, and only then reports it to the brick's witnesses, which are the other bricks of its
set. They remember it in their own stamps. A crash can therefore never leave a brick behind what a
witness remembers, and a restore from a backup always does. The check takes constant time.

Every start of a brick begins a new run with a random id. A brick that was rolled back and has
counted past the remembered number since is then still recognized, because it lacks the run.

A missing generation shows only that the brick may have lost changes, because starts and reads take
generations too. The brick has lost none if its files have the generation's fingerprint, or if they
are equal to those of the current bricks. Its stamp is then extended to that generation.

Commands that replace a brick's contents on purpose raise its epoch (`Brick.epoch`), which
supersedes everything that is remembered of earlier epochs.

The stamp also says whose directory it is, so a disk in the wrong place does not start (misplaced.py).
The only exception is that of `interchangeable`.
"""

import msgspec
from msgspec.structs import replace

from gd2raft.core import model

RUNS_KEPT = 32
VOID = "void"
"""Stands for the run of a witness that a restore has left behind. No brick has this run."""


class Generation(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """One point in the history of a brick.

    at: The time on the brick's peer, in epoch seconds. It is only shown to people.
    source: The brick had changes that self-heal had yet to copy to other bricks.
    port: The port on which the brick listened.
    files: The fingerprint of the brick's files, if one was taken (gluster/restored_bricks/fingerprint.py).
    """

    epoch: int = 0
    run: str = ""
    number: int = 0
    at: float = 0.0
    source: bool = False
    port: int = 0
    files: str = ""


def without_files(seen: dict[str, Generation]) -> dict[str, Generation]:
    return {brick: replace(generation, files="") for brick, generation in seen.items()}


class Ended(msgspec.Struct, frozen=True, kw_only=True):
    """The time of a run's last generation, and the `boot` and `booted_at` of its stamp."""

    at: float
    boot: str
    booted_at: float


class Stamp(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What a brick knows about its own history, and about that of its witnesses.

    runs: The id and the first number of each recent run, oldest first.
    seen: The latest generation of each witness while both bricks were running, by brick id.
    boot: The id of the machine's boot in which the brick last started.

    Only the bricks of dispersed volumes have the other fields (gluster/fragments/examination.py).

    booted_at: The time of the brick's first start in that boot.
    ended: The last run that served clients, until the brick has been examined.
    unverified: The latest generation at which the brick started after a crash without that.
    """

    brick: str
    own: Generation = Generation()
    runs: tuple[tuple[str, int], ...] = ()
    seen: dict[str, Generation] = {}
    boot: str = ""
    booted_at: float = 0.0
    ended: Ended | None = None
    unverified: Generation | None = None

    def returning(self, boot: str, now: float) -> Stamp:
        """Return the stamp of a brick that is about to start, and has yet to be examined."""
        last = Ended(at=self.own.at, boot=self.boot or boot, booted_at=self.booted_at)
        ended = self.ended or (last if self.runs else None)
        return replace(
            self, boot=boot, ended=ended, booted_at=self.booted_at if last.boot == boot else now
        )

    def outlived(self, witness: str, generation: Generation | None) -> bool:
        """Return whether this brick was still running after a witness had that generation."""
        seen = self.seen.get(witness, Generation())
        return not generation or (seen.epoch, seen.number) > (generation.epoch, generation.number)

    def includes(self, generation: Generation | None) -> bool:
        """Return whether the brick has everything that it had at that generation."""
        if generation is None or generation.epoch < self.own.epoch:
            return True
        if generation.epoch > self.own.epoch:
            return False
        ends = (*(first for _, first in self.runs[1:]), self.own.number + 1)
        for (run, _), end in zip(self.runs, ends, strict=False):
            if run == generation.run:
                return generation.number < end
        return len(self.runs) == RUNS_KEPT and generation.number < self.runs[0][1]

    def started(self, run: str, epoch: int) -> Stamp:
        """Return the stamp with a new run. `advanced` takes its first number."""
        runs = (*self.runs, (run, self.own.number + 1))[-RUNS_KEPT:]
        own = replace(self.own, run=run, epoch=max(epoch, self.own.epoch))
        return replace(self, own=own, runs=runs)

    def advanced(self, *, at: float, source: bool, port: int, files: str = "") -> Stamp:
        number = self.own.number + 1
        own = replace(self.own, number=number, at=at, source=source, port=port, files=files)
        return replace(self, own=own)

    def extended_to(self, generation: Generation) -> Stamp:
        """Return a stamp that includes a generation, also for witnesses of earlier releases.

        The brick must have been shown to lack no change. It must begin a new run afterwards.
        """
        if self.includes(generation):
            return self
        runs = list(self.runs)
        ids = [run for run, _ in runs]
        own = replace(self.own, epoch=generation.epoch)
        if generation.run in ids[:-1]:
            following = ids.index(generation.run) + 1
            runs[following] = ids[following], max(runs[following][1], generation.number + 1)
            return replace(self, own=own, runs=tuple(runs))
        if generation.run not in ids:
            runs.append((generation.run, own.number + 1))
        own = replace(own, run=generation.run, number=max(own.number, generation.number))
        return replace(self, own=own, runs=tuple(runs[-RUNS_KEPT:]))


class Memory(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What a peer keeps about one of its bricks in its state directory, which is another disk.

    last: The latest generation that this peer wrote.
    lost: A generation that the brick lacked when it started as the best copy that there was.
    witnessed: A generation that the brick lacked although the brick `witness` remembered it.
    """

    last: Generation | None = None
    lost: Generation | None = None
    witnessed: Generation | None = None
    witness: str = ""


class Rollback(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """The proof that a brick has lost writes.

    lacks: The generation that it once had.
    since: The time of its latest generation, or 0 if it has none or has run again.
    witness: The id of a brick that was running at `lacks`, if one is known.
    held: The brick must stay offline, because another copy is newer or may be.
    source: The brick may have data that the other copies lack.
    empty: The brick has no files at all.
    owner: The directory is not this brick's, and its stamp has this brick id.
    """

    lacks: Generation
    since: float = 0.0
    witness: str = ""
    held: bool = False
    source: bool = False
    empty: bool = False
    owner: str = ""


def valid_stamp(brick: model.Brick, found: Stamp | None, *, empty: bool) -> Stamp:
    """Return the stamp that applies to a brick, given the one that was `found` on its disk."""
    if found is None or found.brick != brick.id:
        found = Stamp(brick=brick.id)
    if (empty and not found.runs) or is_void(brick, found):
        return Stamp(brick=brick.id, own=Generation(epoch=brick.epoch))
    return found


def is_void(brick: model.Brick, found: Stamp | None) -> bool:
    """Return whether the stamp predates a restore of the volume, or the trust in another brick."""
    return (found.own.epoch if found and found.brick == brick.id else 0) < brick.valid_from


def rollback_of(stamp: Stamp, memory: Memory, *, redundant: bool, heard: bool) -> Rollback | None:
    """Decide whether a brick was rolled back. `heard` means that all its witnesses have answered."""
    for lacks, witness, held in (
        (memory.witnessed, memory.witness, redundant),
        (memory.last, "", redundant and not heard),
        (memory.lost, "", False),
    ):
        if lacks is not None and not stamp.includes(lacks):
            ran_again = stamp.own.at > lacks.at and stamp.own.run != lacks.run
            return Rollback(
                lacks=lacks,
                since=0.0 if ran_again else stamp.own.at,
                witness=witness,
                held=held,
                source=lacks.source or (ran_again and stamp.own.source),
            )
    return None


def interchangeable(volume: model.Volume, brick: model.Brick, owner: str) -> model.Brick | None:
    """Return the other brick with the id `owner`, if the two may serve each other's directories.

    The disks of one server can change their names at any boot. Without copies or fragments, clients
    find every file all the same, because each directory carries its own layout.
    """
    if volume.kind != "distribute":
        return None
    others = (each for each in volume.bricks() if each.peer_id == brick.peer_id and each != brick)
    return next((each for each in others if each.id == owner), None)


def with_owner(
    volume: model.Volume, owner: str, found: Rollback | None, *, is_exchanged: bool = False
) -> Rollback | None:
    """Return the verdict on a directory whose stamp names the brick `owner` instead of its own.

    A clone, a restored snapshot and a reused brick begin with the stamp of a brick that the volume
    does not have. Such a stamp is wrong only if the brick has had its own, which `found` proves.
    `is_exchanged` means that interchangeable bricks have each other's directories.
    """
    if any(brick.id == owner for brick in volume.bricks()):
        return Rollback(lacks=Generation(), held=not is_exchanged, owner=owner)
    if found is None or found.empty:
        return found
    return replace(found, held=True, owner=owner)


def witnesses(volume: model.Volume, brick: model.Brick) -> list[model.Brick]:
    """Return the bricks that remember a brick's generation. The relation is symmetric.

    A brick of a distribute volume has no other copy, so its two neighbours take that role.
    """
    for subvol in volume.subvols:
        if volume.kind != "distribute" and any(b.id == brick.id for b in subvol.bricks):
            return [b for b in subvol.bricks if b.id != brick.id]
    ring = list(volume.bricks())
    places = [place for place, b in enumerate(ring) if b.id == brick.id]
    beside = {ring[(place + step) % len(ring)] for place in places for step in (-1, 1)}
    return sorted((b for b in beside if b.id != brick.id), key=lambda b: b.index)


def is_left_behind(brick: model.Brick) -> bool:
    """Return whether the brick must be emptied, because the rest of its set was restored."""
    return brick.valid_from > brick.epoch


def emptied(brick: model.Brick) -> model.Brick:
    """Return the brick after a command that lets it start again with an empty directory."""
    return replace(brick, epoch=brick.epoch + 1)


def rewritten(brick: model.Brick) -> model.Brick:
    """Return the brick after a restore, from which on whatever it holds counts as current."""
    return replace(brick, epoch=brick.epoch + 1, valid_from=brick.epoch + 1, reset=False)


def left_behind(brick: model.Brick) -> model.Brick:
    """Return the brick after a restore of the rest of its set. It is offline until it is emptied."""
    return replace(brick, epoch=brick.epoch + 1, valid_from=brick.epoch + 2, reset=True)
