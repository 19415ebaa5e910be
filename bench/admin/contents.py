"""The model: what each volume and each snapshot must hold, and the writers that change it."""

import contextlib
import math
import re
import time
from collections.abc import Iterable, Iterator
from typing import NamedTuple, cast

from bench.admin import caught_changes, failures
from bench.admin.caught_changes import ObservedWriters
from bench.admin.servers import Servers, Sites
from bench.admin.state import State, is_started, type_of
from bench.admin.writers import Mark, Mode
from bench.integrity import bricks, limits
from bench.integrity.cell import Cell, Rendezvous, WrongBytes
from bench.integrity.limits import Limit
from bench.integrity.pool import Finding, Pool
from bench.integrity.tree import Tree
from bench.rig.namespaces import RigError
from bench.rig.waiting import NotDone
from gd2raft.core import model

_DAMAGED_FILE = re.compile(r"'top-\d+/file' (has other contents|gave other bytes before it .*)$")
_MOVE_CALL = re.compile(
    r"(rename|link) .*: (File exists|No such file or directory|Stale file handle)$", re.DOTALL
)
_UNMARKED_RENAME = re.compile(r"rename .*: No data available$", re.DOTALL)
_NOT_CONNECTED = ": Transport endpoint is not connected"
_NOT_FOUND = (": No such file or directory", ": Stale file handle")
"""A brick gives the second error if it lacks the directory too."""
NEW_BRICKS_S = 60.0
"""The longest time from a change of bricks to the end of a `quota disable` that meets it."""
WAITING_S = 3.0
"""A rename that lasts this long is taken to be waiting for the quota daemon."""
SNAPSHOT_DAMAGE = limits.Limit(failures.DAMAGED_SNAPSHOT, _DAMAGED_FILE.match)


def _places(volume: model.Volume) -> list[tuple[str, str, bool]]:
    return [(brick.peer_id, brick.path, bool(brick.reset)) for brick in volume.bricks()]


class Promise(NamedTuple):
    """The states that a copy of a volume may hold, and the rules that applied when it was made."""

    writers: ObservedWriters
    recording: int
    limits: tuple[Limit, ...]
    damaged: bool
    times_can_differ: bool
    had_outdated_fragments: bool


class Contents(Cell):
    """One volume. Its files are unwritten, inherited from a copy, or those of its own writers.

    Inherited files are first judged, which also settles the change that the copy has interrupted.
    Only then do writers start. Each burst has new writers, so that no excuse outlasts it.
    """

    workload: ObservedWriters
    pool: Servers

    def __init__(
        self, sites: Sites, record: model.Volume, seed: str, inherited: Promise | None = None
    ) -> None:
        super().__init__(type_of(record), (sites.first, sites.second), Rendezvous(1), 0)
        self.record = record
        self.mount = ""
        self.inherited = inherited
        self.has_writers = False
        self.was_judged = False
        self.is_wrong = False
        """A judgement has failed, so the model no longer knows the files."""
        self.damaged = False
        self.had_moves = False
        self.had_empty_brick = False
        self._quota_rename_errors: set[str] = set()
        self._bricks_changed_at = -math.inf
        self.gained_quota = False
        self.has_signatures = False
        self.known_crash = ""
        """The excused fault by which a brick has crashed on one of its servers in this burst."""
        self.has_lost_bricks = False
        """A brick has been restarted or removed at some time."""
        self.crashed_servers: set[int] = set()
        """Those that have lost power since the last judgement. A stopped volume cannot heal."""
        self._had_offline_brick = False
        self._must_reconnect = False
        self._times_can_differ = False
        self._seed = seed
        self._generations = 0
        self._mark: Mark = []
        if inherited:
            self.workload = inherited.writers
            self.limits = list(inherited.limits)
            self.damaged = inherited.damaged
            self._times_can_differ = inherited.times_can_differ

    def follow(self, record: model.Volume) -> None:
        """Notice the bricks that a drain has replaced, which can be full before the next look."""
        places = {brick.index: (brick.peer_id, brick.path) for brick in self.record.bricks()}
        for brick in record.bricks():
            if places.get(brick.index) not in (None, (brick.peer_id, brick.path)):
                self.expect_empty_brick()
        self.has_lost_bricks |= not places.keys() <= {brick.index for brick in record.bricks()}
        if _places(record) != _places(self.record):
            self._bricks_changed_at = time.monotonic()
        self.record = record
        self.kind = type_of(record)

    # Writing

    def set_mode(self, mode: Mode, *, mounted: bool, busy: bool) -> None:
        if self.inherited or self.is_wrong:
            return
        if not self.has_writers and mode is Mode.PAUSED:
            return
        if mounted and not self.mount:
            self.mount = self.pool.fresh_mount(self.volume)
            if self.has_writers:
                self.workload.move_to(self.mount)
        if self._must_reconnect and mode is not Mode.PAUSED:
            self.pool.clients.until_connected(self.mount)
            self._must_reconnect = False
        if not self.has_writers:
            self._start_generation(None)
        if self.has_signatures:
            self.workload.avoid_fallocate()
        self.workload.set_mode(mode, busy)
        if not mounted:
            self.unmount()

    def unmount(self) -> None:
        if self.has_writers:
            self.workload.pause()
        if self.mount:
            self.pool.clients.unmount(self.mount)
            self.mount = ""

    def _start_generation(self, found: Tree | None) -> None:
        if self.has_writers:
            self.workload.retire()
        self._generations += 1
        seed = f"{self._seed}/{self.volume}/{self._generations}"
        self.workload = cast(
            ObservedWriters, self.pool.clients.workload(self.mount, seed, self.kind, ())
        )
        self.has_writers = True
        if found is None:
            self.workload.populate()
        else:
            self.workload.adopt(found)
        self._mark = self.workload.mark()
        self.inherited = None
        self.limits = []
        self.had_moves = False
        self.had_empty_brick = False
        self._quota_rename_errors = set()
        self.gained_quota = False
        self.known_crash = ""
        self._had_offline_brick = False

    def expect_moves(self, are_moving: bool) -> None:
        if not self.has_writers:
            return
        self.workload.set_moving(are_moving)
        if are_moving and not self.had_moves:
            self.had_moves = True
            self.limits.append(limits.rebalance(self.workload.renamed_while_moving))

    def expect_offline_brick(self) -> None:
        """Without redundancy, the writers continue only when their mount has all bricks again."""
        self._must_reconnect = not self.kind.redundant
        self._had_offline_brick = True
        self.has_lost_bricks = True
        if not self.has_writers:
            return
        if self.kind.data_bricks:
            self.limits.append(limits.DISPERSED_TIME)
        elif self.kind.redundant:
            self.limits.append(limits.surplus_link(self.workload.linked_paths))

    def expect_empty_brick(self) -> None:
        self.had_empty_brick = True
        self.has_lost_bricks = True
        if self.kind.data_bricks and limits.DISPERSED_TIME not in self.limits:
            self.limits.append(limits.DISPERSED_TIME)

    def note_disabled_quota(self) -> None:
        """Allow the rename that is waiting now to fail, if the bricks have just changed."""
        if not self.has_writers or time.monotonic() - self._bricks_changed_at > NEW_BRICKS_S:
            return
        if errors := self.workload.errors_of_waiting_rename():
            time.sleep(WAITING_S)
            self._quota_rename_errors |= errors & self.workload.errors_of_waiting_rename()

    @property
    def was_disturbed(self) -> bool:
        """Whether anything since the last judgement can have left its copies unequal."""
        had_outage = self.limits or self.crashed_servers or self.had_empty_brick
        return bool(had_outage or self.had_moves or self.inherited or self.is_wrong)

    def unblock_heal(self) -> None:
        """Run `touch -r` on the files whose fragments disagree about their times."""
        self.limits.append(limits.DISPERSED_TIME)
        self._set_times_again(self.volume, self.pool)

    def unify_times(self) -> None:
        """Run `touch -r` on the files that a comparison with the second site cannot find equal."""
        if not self._times_can_differ and limits.DISPERSED_TIME not in self.limits:
            return
        self.limits.append(limits.DISPERSED_TIME)
        mount = self.pool.fresh_mount(self.volume)
        for path in bricks.with_split_times(self.pool.read_bricks(self.volume)):
            file = f"{mount}/{path}"
            self.pool.client.run(["touch", "-c", "-h", "-r", file, file], check=False)
        self.pool.clients.unmount(mount)

    # Copies

    def next_mark(self) -> Mark:
        return self.workload.mark() if self.has_writers else []

    def advance(self, mark: Mark) -> None:
        """Note that no copy can still appear that was made before this moment."""
        self._mark = mark or self._mark

    def promise(self) -> Promise | None:
        """Return what a copy may hold that has been made since the mark, or None if nothing."""
        if self.is_wrong:
            return None
        if self.inherited or not self.has_writers:
            return self.inherited
        recording = self.workload.record_since(self._mark)
        rules = tuple(self.limits)
        return Promise(
            self.workload,
            recording,
            rules,
            self.damaged,
            self._times_can_differ,
            had_outdated_fragments=limits.DISPERSED_TIME in rules,
        )

    # Judging

    def settle(self, volume: str = "", pool: Pool | None = None, until: str = "") -> list[Finding]:
        """The administrator has already waited for the health of the whole pool."""
        return []

    def in_volume_order(self, xlators: Iterable[str]) -> list[str]:
        """A brick that was added to an existing set has a higher number than the next set's."""
        by_index = {int(name.rpartition("-")[2]): name for name in xlators}
        return [by_index[brick.index] for brick in self.record.bricks()]

    def judge_writers(self) -> None:
        """Raise WrongBytes if a writer has got an error or wrong data."""
        totals = self.workload.totals()
        faults = list(totals.wrong_reads)
        for error in totals.errors:
            if self.known_crash and self._had_no_spare() and error.endswith(_NOT_CONNECTED):
                self.limits_met[self.known_crash] = error
            elif totals.errors.count(error) > 1:  # Each other fault lets a call fail only once.
                faults.append(error)
            elif self.had_moves and _MOVE_CALL.match(error):
                self.limits_met[failures.FAILED_MOVE_CALL] = error
            elif self._may_miss_names() and error.endswith(_NOT_FOUND):
                self.limits_met[failures.FAILED_LOOKUP] = error
            elif error in self._quota_rename_errors:
                self.limits_met[failures.QUOTA_RENAME] = error
            elif self.gained_quota and _UNMARKED_RENAME.match(error):
                self.limits_met[failures.UNMARKED_RENAME] = error
            else:
                faults.append(error)
        if faults:
            raise WrongBytes(f"the writers of {self.volume} got errors", faults)

    def _had_no_spare(self) -> bool:
        return self._had_offline_brick or self.had_empty_brick or not self.kind.redundant

    def _may_miss_names(self) -> bool:
        """The empty brick wins a lookup if the two others differ, because one is being changed."""
        return self.had_empty_brick and (self.kind.data_bricks, self.kind.width) == (2, 3)

    def judge_files(self) -> Tree:
        recording = self.inherited.recording if self.inherited else None
        return self.judge(self.volume, recording=recording)

    def judge_snapshot(self, name: str, volume: str) -> None:
        """Judge a mount of the snapshot whose promise this object has inherited."""
        promise = self.inherited
        assert promise
        if promise.damaged:
            self.limits.append(SNAPSHOT_DAMAGE)
        if self.kind.redundant and not self.kind.data_bricks:
            self.limits.append(caught_changes.HALF_DONE)
        what = f"snapshot {name}"
        source = f"/snaps/{name}/{volume}"
        try:
            self.judge_mount(what, source, promise.recording)
        except WrongBytes as error:
            if not promise.had_outdated_fragments:
                raise
            # This option is the manual's remedy, so nothing may differ with it.
            self.judge_mount(what, source, promise.recording, options=["--use-readdirp=no"])
            self.limits_met[failures.OUTDATED_LISTING] = error.faults[0]

    def give_up(self) -> None:
        """Stop writing to a volume that has failed, and describe its bricks in a file."""
        self.is_wrong = True
        self.unmount()
        dump = self.pool.rig.directory / f"{self.volume}.dump"
        with contextlib.suppress(NotDone, RigError), dump.open("a", errors="replace") as file:
            file.write(self.pool.dump(self.volume))

    def continue_from(self, found: Tree) -> None:
        """An excused time stays on its fragment, so only that file's time is no longer promised."""
        self._times_can_differ |= limits.DISPERSED_TIME in self.limits
        if self._times_can_differ:
            for path in bricks.with_split_times(self.pool.read_bricks(self.volume)) & found.keys():
                found[path] = found[path]._replace(mtime_s=None)
        self._start_generation(found)
        self.damaged = False
        self.crashed_servers.clear()
        self.was_judged = True


class Model:
    """The contents of all volumes by id, and the promises of all snapshots by id."""

    def __init__(self, sites: Sites, seed: int) -> None:
        self._sites = sites
        self._seed = str(seed)
        self.volumes: dict[str, Contents] = {}
        self.snapshots: dict[str, Promise | None] = {}
        self.origins: dict[str, str] = {}
        """The id of the volume or snapshot of which a clone was ordered, by the clone's name."""
        self._deleted: dict[tuple[str, ...], Promise | None] = {}
        """The files of deleted volumes by their bricks, which a new volume can reuse."""
        self._excused: dict[str, str] = {}

    def observe(self) -> State:
        """Read the pool's state, and give each new volume and snapshot its promise."""
        marks = {key: contents.next_mark() for key, contents in self.volumes.items()}
        before = self._sites.first.state
        state = self._sites.first.read_state()
        for snapshot in state.snapshots():
            if snapshot.id not in self.snapshots:
                self.snapshots[snapshot.id] = self._promise_of(snapshot.source.id)
        records = {record.id: record for record in state.volumes()}
        for key in self.volumes.keys() - records.keys():
            contents = self.volumes[key]
            contents.unmount()
            self._deleted[tuple(before.bricks_of(contents.record))] = contents.promise()
            self._drop(key)
        for key, record in records.items():
            if key in self.volumes:
                self.volumes[key].follow(record)
            else:
                self._add(record, state)
        # A command that is still running may have made its copy already.
        if not state.unfinished():
            for key in marks.keys() & self.volumes.keys():
                self.volumes[key].advance(marks[key])
        return state

    def _promise_of(self, key: str) -> Promise | None:
        return self.volumes[key].promise() if key in self.volumes else self.snapshots.get(key)

    def _add(self, record: model.Volume, state: State) -> None:
        if record.origin:
            self._inherit(record, self._promise_of(self.origins[record.name]))
        elif (places := tuple(state.bricks_of(record))) in self._deleted:
            self._inherit(record, self._deleted.pop(places))
        else:
            self.volumes[record.id] = Contents(self._sites, record, self._seed)

    def _inherit(self, record: model.Volume, promise: Promise | None) -> None:
        contents = Contents(self._sites, record, self._seed, promise)
        contents.is_wrong = promise is None  # Nobody knows what the origin held.
        self.volumes[record.id] = contents

    def _drop(self, key: str) -> None:
        self._excused |= self.volumes.pop(key).limits_met

    def restore(self, volume: str, snapshot_id: str) -> None:
        contents = self.named(volume)
        assert contents
        self._drop(contents.record.id)
        self._inherit(contents.record, self.snapshots[snapshot_id])

    def can_reuse(self, arguments: Iterable[str]) -> bool:
        promise = self._deleted.get(tuple(word for word in arguments if ":/" in word))
        return promise is not None and not promise.damaged

    def named(self, name: str) -> Contents | None:
        return next((each for each in self.volumes.values() if each.volume == name), None)

    def to_judge(self) -> list[Contents]:
        started = (each for each in self.volumes.values() if is_started(each.record))
        return [c for c in started if not c.is_wrong and (c.has_writers or c.inherited)]

    @contextlib.contextmanager
    def reader(self, record: model.Volume, promise: Promise) -> Iterator[Contents]:
        """Yield a judge for a snapshot, whose volume may have changed since."""
        contents = Contents(self._sites, record, self._seed, promise)
        yield contents
        self._excused |= contents.limits_met

    def excuse(self, reason: str, example: str) -> None:
        self._excused.setdefault(reason, example)

    def excused(self) -> dict[str, str]:
        """Return an example for each known fault that was met."""
        found = dict(self._excused)
        for contents in self.volumes.values():
            found |= contents.limits_met
        return found
