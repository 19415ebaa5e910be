"""Describes what a plan would do, for dry runs and for the plans of `gd2 apply`.

The description is derived from the plan's changes, so it covers every command. It never contains
stored records, because they may hold secrets.
"""

from collections.abc import Iterable, Iterator

import msgspec

from gd2raft.core import model
from gd2raft.core.guards.effects import BricksGivenUp, Effect
from gd2raft.core.guards.holdings import describe_files, places
from gd2raft.core.plan import Change, Plan
from gd2raft.core.security import volume_tls
from gd2raft.core.security.secret_options import shown_value
from gd2raft.core.volumes import jobs


class PlannedChange(msgspec.Struct, frozen=True):
    """`action` is create, update or delete."""

    key: str
    action: str


class PlannedStep(msgspec.Struct, frozen=True):
    step: str
    peer: str


class Preview(msgspec.Struct, frozen=True, kw_only=True, rename="kebab"):
    """The result of a dry run.

    `checked` is false for a request that has no plan, such as starting a self-heal. Only its
    permissions, its body and the volume in its path were checked. `storage` repeats those of the
    `effects` that say what becomes of the files on bricks that are given up. `harms` names the
    harms that still need consent, and the tokens in `accept` accept exactly those.
    """

    dry_run: bool = True
    command: str
    checked: bool = True
    effects: list[str] = []
    storage: list[str] = []
    harms: list[str] = []
    accept: list[str] = []
    changes: list[PlannedChange] = []
    steps: list[PlannedStep] = []


def preview(view: model.View, command: str, plan: Plan, effects: Iterable[Effect] = ()) -> Preview:
    """Describe a plan with these effects. `view` is the state before it."""
    given_up = (effect for effect in effects if isinstance(effect, BricksGivenUp))
    storage = [text for effect in given_up for text in describe_files(view, effect)]
    final = {change.key: change for change in (*plan.claims, *plan.changes, *plan.last)}
    steps = (step for barrier in (*plan.before, *plan.after) for step in barrier)
    return Preview(
        command=command,
        effects=[*storage, *(text for c in final.values() for text in _effects(view, c))],
        storage=storage,
        changes=[PlannedChange(key, _action(view, change)) for key, change in final.items()],
        steps=list(dict.fromkeys(PlannedStep(s.kind, view.host(s.peer_id)) for s in steps)),
    )


def _action(view: model.View, change: Change) -> str:
    if change.record is None:
        return "delete"
    return "update" if view.reader.get(change.key) else "create"


def _effects(view: model.View, change: Change) -> Iterator[str]:
    key, record = change.key, change.record
    if key.startswith(model.VOLUMES):
        old = view.volume(key.removeprefix(model.VOLUMES))
        new = msgspec.convert(record, model.Volume) if record else None
        yield from _of_new_storage(view, old, new)
        yield from _of_processes(view, old, new)
        if old and new:
            yield from _of_update(view, old, new)
    elif record is not None and view.reader.get(key) is None:
        if key.startswith(jobs.JOBS):
            yield f"starts a {record['kind']} job on volume {record['volume']}, which may move files"
        elif key.startswith(model.DEVICES) and record["provisioner"] == "lvm":
            yield f"formats {view.host(record['peer_id'])}:{record['path']} for LVM"


def _of_new_storage(
    view: model.View, old: model.Volume | None, new: model.Volume | None
) -> Iterator[str]:
    if placed := [brick for brick in _only_in(new, old) if brick.device]:
        yield f"creates bricks on {places(view, placed)}"


def _of_processes(
    view: model.View, old: model.Volume | None, new: model.Volume | None
) -> Iterator[str]:
    before, after = _running(old), _running(new)
    if starting := [brick for key, brick in after.items() if key not in before]:
        yield f"starts the bricks on {places(view, starting)}"
    if stopping := [brick for key, brick in before.items() if key not in after]:
        yield f"stops the bricks on {places(view, stopping)}"
    if switched := [b for key, b in after.items() if key in before and before[key].tls != b.tls]:
        yield f"restarts the bricks on {places(view, switched)}"
    if before and not after:
        yield "clients lose access to the volume"


def _of_update(view: model.View, old: model.Volume, new: model.Volume) -> Iterator[str]:
    for name in sorted({*old.options, *new.options}):
        was, value = (shown_value(name, v.options.get(name, "")) or "(default)" for v in (old, new))
        if old.options.get(name) != new.options.get(name):
            yield f"{name}: {was} -> {value}"
    added = _only_in(new, old)
    sets = (s.bricks for s in new.subvols if s.type is not model.SubvolumeType.DISTRIBUTE)
    mixed = [bricks for bricks in sets if any(brick not in added for brick in bricks)]
    if filled := [brick for bricks in mixed for brick in bricks if brick in added]:
        yield f"self-heal copies data to {places(view, filled)}"
    if pending := volume_tls.pending(new):
        yield pending
    elif _running(old) and _running(new) and (added or old.options != new.options):
        yield "running bricks and clients reload their configuration"


def _only_in(volume: model.Volume | None, other: model.Volume | None) -> list[model.Brick]:
    known = {(brick.peer_id, brick.path) for brick in other.bricks()} if other else set()
    return [b for b in volume.bricks() if (b.peer_id, b.path) not in known] if volume else []


def _running(volume: model.Volume | None) -> dict[tuple[str, str], model.Brick]:
    if volume is None or volume.state is not model.VolumeState.STARTED:
        return {}
    return {(brick.peer_id, brick.path): brick for brick in volume.bricks() if not brick.reset}
