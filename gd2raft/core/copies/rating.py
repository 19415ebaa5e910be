"""The one rating of copies: which bricks of a set are not complete, and why.

Health, `ok-to-stop`, snapshots and every command that removes or empties a brick call `rate`. They
differ only in the evidence that they add to what the pool's state holds (stored_evidence.py). A new
kind of fault is a row of `RULES`. availability.py and removal.py decide what follows from the faults.
"""

import functools
from collections.abc import Callable, Mapping, Sequence

import msgspec

from gd2raft.core import model
from gd2raft.core.copies.availability import Copies, Copy
from gd2raft.core.copies.new_copies import NOT_COMPARED
from gd2raft.core.monitoring.bricks.codes import BRICK_HANGS
from gd2raft.core.volumes.known_damage import Damage


class Fault(msgspec.Struct, frozen=True):
    """Why a brick is not complete. `why` follows the brick's name in a sentence.

    `passing` means that the fault is expected to end without further action. `entries` is the
    number of entries that are waiting to be healed in the subvolume of a stale brick.
    """

    copy: Copy
    why: str
    passing: bool
    entries: int = 0

    @property
    def serving(self) -> bool:
        """Whether the brick runs and responds."""
        return self.copy in (Copy.STALE, Copy.JOINING) or isinstance(self, Unconfirmed)


class Unconfirmed(Fault, frozen=True):
    """The fault of a working brick for which no other brick can vouch."""


class Damaged(Fault, frozen=True):
    """The fault of a brick that has no other fault than its known damage."""


class Uncompared(Fault, frozen=True):
    """The fault of a new brick that has no marks against it, but may still lack files."""


class Evidence(msgspec.Struct, frozen=True, kw_only=True):
    """What is known about one brick. The defaults describe a complete copy.

    rolled_back: Describes how the brick went back in time. It is `held` if it must stay offline.
    reset: The brick waits for `reset-brick ... commit`.
    seen: A fault that the caller has observed, such as a process or a peer that is down.
    conditions: The codes of the health conditions that its peer has stored for it.
    accused: Another brick has recorded writes that this one missed. `entries` counts them.
    unread: Its disk could not be read.
    unconfirmed: Why it may have missed writes that only unreadable bricks would have recorded.
    interrupted: It has files whose last change was cut off by a crash.
    index_incomplete: It has not finished searching for the marks that its full disk kept unlisted.
    joining: It has just started, and still lacks clients.
    uncompared: It is new, and has not been compared. Only callers that give up a brick add this.
    damage: What a feature, such as a check, has found wrong with its files.
    """

    rolled_back: str = ""
    held: bool = False
    reset: bool = False
    seen: Fault | None = None
    conditions: frozenset[str] = frozenset()
    accused: bool = False
    entries: int = 0
    unread: bool = False
    unconfirmed: Unconfirmed | None = None
    interrupted: bool = False
    index_incomplete: bool = False
    joining: bool = False
    uncompared: bool = False
    damage: Damage | None = None

    @property
    def is_absent(self) -> bool:
        """Whether the brick cannot take part in self-heal or in a repair."""
        down = self.seen is not None and not self.seen.serving
        return down or self.held or self.reset or self.unread


NO_EVIDENCE = Evidence()
Rule = Callable[[Evidence, Sequence[Evidence]], Fault | None]
"""Receives the evidence about a brick, and that about the other bricks of its set."""


def when(applies: Callable[[Evidence], bool], fault: Fault) -> Rule:
    """Return the rule for a fault that follows from the brick's own evidence."""
    return lambda own, _: fault if applies(own) else None


def _rolled_back(own: Evidence, others: Sequence[Evidence]) -> Fault | None:
    copy = Copy.OFFLINE if own.is_absent else Copy.STALE
    return Fault(copy, own.rolled_back, passing=False) if own.rolled_back else None


def _accused(own: Evidence, others: Sequence[Evidence]) -> Fault | None:
    return Fault(Copy.STALE, "is waiting for self-heal", True, own.entries) if own.accused else None


def _interrupted(own: Evidence, others: Sequence[Evidence]) -> Fault | None:
    """An interrupted write names no stale copy, so any brick of the set may be the one.

    Self-heal can settle that only with all bricks. If one is absent or accused, that is the fault.
    """
    every = (own, *others)
    if not any(e.interrupted for e in every) or any(e.is_absent or e.accused for e in every):
        return None
    return Fault(Copy.STALE, "is waiting for self-heal of interrupted writes", passing=True)


def _index_incomplete(own: Evidence, others: Sequence[Evidence]) -> Fault | None:
    why = "may have missed writes that a brick with a full disk has yet to list"
    searching = any(other.index_incomplete for other in others)
    return Fault(Copy.STALE, why, passing=True) if searching else None


def _damaged(own: Evidence, others: Sequence[Evidence]) -> Fault | None:
    return Damaged(Copy.STALE, own.damage.why, passing=False) if own.damage else None


_RESET = Fault(Copy.OFFLINE, "is stopped until `reset-brick ... commit`", passing=False)
HANGS = Fault(Copy.UNKNOWN, "hangs", passing=False)
_UNREAD = Fault(Copy.UNKNOWN, "does not respond", passing=True)
_JOINING = Fault(
    Copy.JOINING, "has just started, and not all clients have reconnected to it", passing=True
)
_UNCOMPARED = Uncompared(Copy.STALE, NOT_COMPARED, passing=True)
RULES: Sequence[Rule] = (
    _rolled_back,
    when(lambda own: own.reset, _RESET),
    when(lambda own: BRICK_HANGS.name in own.conditions and not own.is_absent, HANGS),
    lambda own, _: own.seen,
    _accused,
    when(lambda own: own.unread, _UNREAD),
    lambda own, _: own.unconfirmed,
    _interrupted,
    _index_incomplete,
    when(lambda own: own.joining, _JOINING),
    when(lambda own: own.uncompared, _UNCOMPARED),
    _damaged,
)
"""The first rule that applies gives a brick's fault. `without_damage` needs damage to be last."""


def rate(subvol: model.Subvolume, evidence: Mapping[str, Evidence]) -> dict[str, Fault]:
    """Return the faults of a set's bricks by id. A brick without a fault is complete."""
    known = tuple(evidence.get(brick.id, NO_EVIDENCE) for brick in subvol.bricks)
    rated = zip(subvol.bricks, _faults(known), strict=True)
    return {brick.id: fault for brick, fault in rated if fault}


@functools.lru_cache(maxsize=256)
def _faults(known: tuple[Evidence, ...]) -> tuple[Fault | None, ...]:
    """Return each brick's fault. In an outage, thousands of sets have the same evidence."""
    faults = []
    for at, own in enumerate(known):
        others = known[:at] + known[at + 1 :]
        faults.append(next(filter(None, (rule(own, others) for rule in RULES)), None))
    return tuple(faults)


def rate_volume(volume: model.Volume, evidence: Mapping[str, Evidence]) -> dict[str, Fault]:
    return {b: fault for subvol in volume.subvols for b, fault in rate(subvol, evidence).items()}


def without_damage(faults: Mapping[str, Fault]) -> dict[str, Fault]:
    """Return the faults that concern a wait for self-heal, which never repairs known damage."""
    return {brick: fault for brick, fault in faults.items() if not isinstance(fault, Damaged)}


def copies_of(faults: Mapping[str, Fault]) -> Copies:
    return {brick: fault.copy for brick, fault in faults.items()}
