"""Takes, serves, restores, clones and deletes snapshots."""

from bench.admin import placeholders
from bench.admin.draws.dice import Dice, Draws, Unfit
from bench.admin.events import Event, gd2
from bench.admin.servers import has_snapshots
from bench.admin.state import is_started
from gd2raft.core import model
from gd2raft.features.snapshot.records import SCHEDULES, Snapshot

DRAWS = Draws()
SNAPSHOTS_MAX = 4


def _can_be_copied(volume: model.Volume) -> bool:
    """One such brick is enough, so that volumes on mixed storage are refused now and then."""
    return any(map(has_snapshots, volume.bricks()))


def _snapshot(dice: Dice) -> tuple[Snapshot, str]:
    """Return a snapshot and its argument. A schedule's snapshot has the time in its name."""
    volume = dice.volume(lambda each: dice.state.view.snapshot_names(each.name))
    own = [each for each in dice.state.snapshots() if each.volume == volume.name]
    chosen = dice.choose(own)
    if chosen.periods:
        return chosen, placeholders.snapshot(volume.name, own.index(chosen))
    return chosen, chosen.name


@DRAWS.add("snapshot create", weight=6)
def create(dice: Dice) -> list[Event]:
    if len(dice.state.snapshots()) >= SNAPSHOTS_MAX:
        raise Unfit
    volume = dice.started(_can_be_copied)
    name = f"s{dice.number()}"
    return [gd2("snapshot create", name, volume.name, "no-timestamp", dice.maybe("force", 0.3))]


@DRAWS.add("snapshot activate", "snapshot deactivate", weight=3)
def serve(dice: Dice) -> list[Event]:
    snapshot, name = _snapshot(dice)
    return [gd2("snapshot deactivate" if snapshot.active else "snapshot activate", name)]


@DRAWS.add("volume stop", "snapshot restore", "volume start", weight=4)
def restore(dice: Dice) -> list[Event]:
    snapshot, name = _snapshot(dice)
    volume = dice.state.view.volume(snapshot.volume)
    stop = [gd2("volume stop", snapshot.volume)] if volume and is_started(volume) else []
    force = dice.maybe("force", 0.3)
    return [*stop, gd2("snapshot restore", name, force), gd2("volume start", snapshot.volume)]


@DRAWS.add("snapshot clone", "volume start", weight=3)
def clone_snapshot(dice: Dice) -> list[Event]:
    _, source = _snapshot(dice)
    name = dice.new_volume()
    return [gd2("snapshot clone", name, source), gd2("volume start", name)]


@DRAWS.add("volume clone", "volume start", weight=2)
def clone_volume(dice: Dice) -> list[Event]:
    source = dice.volume(_can_be_copied).name
    name = dice.new_volume()
    return [gd2("volume clone", source, name), gd2("volume start", name)]


@DRAWS.add("snapshot delete", weight=2)
def delete(dice: Dice) -> list[Event]:
    return [gd2("snapshot delete", _snapshot(dice)[1])]


@DRAWS.add("snapshot config", weight=0.5)
def configure(dice: Dice) -> list[Event]:
    switch = dice.one_of("enable", "disable")
    limit = f"{dice.volume().name} snap-max-hard-limit 50"
    return [gd2("snapshot config", dice.one_of(f"activate-on-create {switch}", limit))]


@DRAWS.add("snapshot schedule", weight=0.7)
def schedule(dice: Dice) -> list[Event]:
    if scheduled := dice.state.names_below(SCHEDULES):
        return [gd2("snapshot schedule", dice.choose(scheduled), "off")]
    return [gd2("snapshot schedule", dice.started(_can_be_copied).name, "--daily 2")]
