"""The stored runs and schedules of volume checks.

Keys, below features/check/:
    runs/VOLUME         Run, the latest check or repair
    schedules/VOLUME    Schedule
    due/VOLUME          Due, until an automatic check has finished
    filling/VOLUME      Filling, until new bricks have finished their first heal
    comparisons/VOLUME  Comparisons of those bricks (both are in core/copies/new_copies.py)
    former/VOLUME       FormerBricks, while a server may return whose brick was replaced
    upgrade             UpgradeChecks, in a pool that an earlier release has run
"""

import hashlib
from collections.abc import Collection
from typing import Literal

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.copies.check_results import CheckProgress
from gd2raft.core.copies.new_copies import COMPARISONS, FILLING, Comparisons, Filling
from gd2raft.core.keyspace import KeySpace
from gd2raft.core.volumes import schedules
from gd2raft.features.check.damage_records import INHERITED, DamageSummary, Inherited

RUNS = f"{model.FEATURES}check/runs/"
SCHEDULES = f"{model.FEATURES}check/schedules/"
DUE = f"{model.FEATURES}check/due/"
FORMER = f"{model.FEATURES}check/former/"
UPGRADE = f"{model.FEATURES}check/upgrade"

DEFAULT_RATE = 64 << 20
"""The bytes per second that a check reads from each brick."""
PENDING_MAX = 1000
"""The most entries of `Due.pending`."""
PENDING_FILES_MAX = 500
"""From this number of entries on, only directories are added."""

Stage = Literal["files", "nameless", "earlier", "repair"]
Cause = Literal["", "crash", "outage", "rebalance", "upgrade"]


class Earlier(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """The run before the current one. Its problems stand until they have been examined again.

    `whole` means that they come from a check of the whole volume. `healing` has the places that it
    left to self-heal, and `heal_gap` is its reason about them, if that list is complete.
    """

    id: str
    peer_id: str
    progress: CheckProgress
    whole: bool = False
    heal_gap: str = ""
    damage: DamageSummary | None = None
    healing: tuple[str, ...] = ()


class Run(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """A check or a repair, and the point from which it continues after a restart.

    peer_id: The peer that carries it out, and that keeps the full list of its problems.
    layout: Identifies the bricks that the volume had when the run began.
    paths: The files and directories that it is limited to, as the user typed them. An automatic
        run has the gfids that were pending, and does not descend into them.
    source: The ids of the bricks that the administrator has chosen, separated by commas.
    proven_only: A repair leaves out whatever needs a person's judgement.
    whole: A repair comes from a check of the whole volume.
    rate: The limit in bytes per second for each brick, or 0.
    then_repair: A repair begins when this check ends.
    cause: Why the daemon has started it as an automatic check.
    for_new_brick: The comparison of a new brick has started it, because the older bricks differ.
    due, crashed: The id and the crashed peers of the Due that it serves.
    changed_since, missed_since: Those of the Due.
    noted: How many pending files that Due had when the run began.
    stopping: Why the run must end early.
    absent: The ids of the bricks that are left out because they are offline.
    stage, phase, item, after: The stage, the phase of a repair, the index of the path, brick, step
        or problem, and the last path or gfid that is done.
    offsets: How far large files have been found equal, by path.
    healing, healing_path: The number of files that were left to self-heal, and the first of them.
    healing_places: The first of those files, as paths on the bricks.
    changed, changes: The number of actions that a repair has carried out, and the first of them.
    lengths: The bytes of the fragments that the walk has seen in each set, including their holes.
    unfillable: Why a brick could not be refilled, as of the last walk of the whole volume.
    ahead_s, ahead_path: The file that was dated furthest in the future, since that walk began.
    checked, deep_checked: When the last complete check and the last complete deep check ended.
    """

    volume: str
    id: str
    peer_id: str
    layout: str
    progress: CheckProgress
    paths: tuple[str, ...] = ()
    source: str = ""
    proven_only: bool = False
    whole: bool = False
    rate: int = 0
    then_repair: bool = False
    cause: Cause = ""
    for_new_brick: bool = False
    due: str = ""
    crashed: tuple[str, ...] = ()
    changed_since: float = 0.0
    missed_since: float = 0.0
    noted: int = 0
    stopping: str = ""
    absent: tuple[str, ...] = ()
    stage: Stage = "files"
    phase: int = 0
    item: int = 0
    after: str = ""
    offsets: dict[str, int] = {}
    healing: int = 0
    healing_path: str = ""
    healing_places: tuple[str, ...] = ()
    heal_gap: str = ""  # The entry of `progress.incomplete` about those files.
    changed: int = 0
    changes: tuple[str, ...] = ()
    earlier: Earlier | None = None
    checked: float = 0.0
    deep_checked: float = 0.0
    lengths: tuple[int, ...] = ()
    unfillable: str = ""
    ahead_s: float = 0.0
    ahead_path: str = ""
    damage: DamageSummary | None = None

    @property
    def is_running(self) -> bool:
        return not self.progress.ended

    @property
    def is_unasked(self) -> bool:
        """Such a run gives way to any other."""
        return bool(self.cause) or self.for_new_brick

    @property
    def kept_directory(self) -> str:
        """The name of the directory on each brick that receives what this repair replaces."""
        return f"{int(self.progress.started)}-{self.id[:8]}"

    @property
    def standing(self) -> CheckProgress:
        """Return the progress that has the volume's known problems."""
        if self.earlier and self.earlier.progress.problem_count > self.progress.problem_count:
            return self.earlier.progress
        return self.progress

    def as_earlier(self) -> Earlier:
        """Describe this run for its successor. One that was cut off passes on its predecessor."""
        if self.earlier and self.standing is not self.progress:
            return replace(self.earlier, damage=_merged_damage(self.earlier, self))
        whole = not self.paths and set(self.progress.incomplete) <= {self.heal_gap}
        return Earlier(
            id=self.id,
            peer_id=self.peer_id,
            progress=self.progress,
            damage=_merged_damage(self, self.earlier),
            whole=self.whole if self.progress.action == "repair" else whole,
            heal_gap=self.heal_gap if len(self.healing_places) == self.healing else "",
            healing=self.healing_places,
        )


def summary_of(run: Run | Earlier) -> DamageSummary:
    """Return the summary of a run's damage, which is empty if it describes another run."""
    return run.damage if run.damage and run.damage.run == run.id else DamageSummary(run=run.id)


def _merged_damage(run: Run | Earlier, other: Run | Earlier | None) -> DamageSummary | None:
    own = summary_of(run)
    sets = tuple(dict.fromkeys((*own.sets, *(summary_of(other).sets if other else ()))))
    return replace(own, sets=sets) if own.problems or sets else None


class Schedule(schedules.Schedule, frozen=True, kw_only=True, omit_defaults=True):
    """`quick` and `deep` are periods, or empty. With `repair`, each check is followed by a repair.

    `default` means that the volume got the schedule when it was created.
    """

    quick: str = ""
    deep: str = ""
    repair: bool = False
    rate: int = DEFAULT_RATE
    default: bool = False

    def periods(self) -> Collection[str]:
        return {self.quick, self.deep} - {""}


class Due(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """The need for a check. Each new cause changes `id`, so that no earlier run satisfies it.

    `crashed` has the ids of peers. `rounds` counts the checks that left something for another one.
    `pending` has the gfids that waited for self-heal, and a `limited` check examines only those.
    Files that have changed on those peers after `changed_since` are compared by their contents.
    So are those that have changed on other peers after `missed_since` (see former_bricks.py).
    `unproven` means that a peer cannot tell whether it has crashed, so no repair follows unasked.
    """

    volume: str
    id: str
    cause: Cause
    since: float
    crashed: tuple[str, ...] = ()
    rounds: int = 0
    pending: tuple[str, ...] = ()
    limited: bool = False
    changed_since: float = 0.0
    missed_since: float = 0.0
    unproven: bool = False


class FormerBrick(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """A brick that was replaced while its peer was offline.

    index: The client index, which the successor has taken over.
    name, peer_id, addresses: Those of the former brick and its peer.
    absent_at, returned_at: When that server was known to be away, and when it was seen again.
    stray: The address of a client on that server that does not use the successor.
    """

    index: int
    name: str
    peer_id: str
    addresses: tuple[str, ...] = ()
    absent_at: float = 0.0
    returned_at: float = 0.0
    stray: str = ""


class FormerBricks(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    volume: str
    bricks: tuple[FormerBrick, ...]


class UpgradeChecks(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """`after` is the name of the last volume for which a check after the upgrade was considered."""

    after: str = ""
    done: bool = False


KEY_SPACES = (
    KeySpace(RUNS, Run),
    KeySpace(INHERITED, Inherited),
    KeySpace(SCHEDULES, Schedule),
    KeySpace(DUE, Due),
    KeySpace(FILLING, Filling),
    KeySpace(COMPARISONS, Comparisons),
    KeySpace(FORMER, FormerBricks),
)
"""Each volume can have a key in each of these."""


def former_bricks(view: model.View, volume: str) -> tuple[FormerBrick, ...]:
    record = model.read(view.reader, FORMER + volume, FormerBricks)
    return record.bricks if record else ()


def due_of(view: model.View, volume: str) -> Due | None:
    return model.read(view.reader, DUE + volume, Due)


def all_due(view: model.View) -> list[Due]:
    return model.read_all(view.reader, DUE, Due)


def run_of(view: model.View, volume: str) -> Run | None:
    return model.read(view.reader, RUNS + volume, Run)


def all_runs(view: model.View) -> list[Run]:
    return model.read_all(view.reader, RUNS, Run)


def schedule_of(view: model.View, volume: str) -> Schedule | None:
    return model.read(view.reader, SCHEDULES + volume, Schedule)


def all_schedules(view: model.View) -> list[Schedule]:
    return model.read_all(view.reader, SCHEDULES, Schedule)


def layout_of(volume: model.Volume) -> str:
    bricks = " ".join(f"{brick.id}:{brick.path}" for brick in volume.with_joining().bricks())
    return hashlib.sha256(bricks.encode()).hexdigest()[:16]
