"""Lets what is known about a volume's contents travel with them, through snapshots and clones.

A verdict belongs to the contents that were checked. A restore therefore deletes the volume's latest
run. The damage that was known when the bricks were copied applies again, until a deep check has
compared everything. This module performs no I/O.
"""

from collections.abc import Iterator

import msgspec
from msgspec.structs import replace

from gd2raft.core import model, plan
from gd2raft.core.findings import brick_name
from gd2raft.core.guards.effects import ContentsReplaced, ContentsSaved
from gd2raft.core.plan import Change, Plan, Request, View
from gd2raft.core.storage.disk_copies import CopyDamage
from gd2raft.core.volumes import known_damage
from gd2raft.core.volumes.known_damage import Damage, DamageSource
from gd2raft.core.wording import some
from gd2raft.extension.rule import Caller, Rule
from gd2raft.feature_context import FeatureContext
from gd2raft.features.check import damaged_bricks, records
from gd2raft.features.check.damage_records import INHERITED, Inherited, InheritedDamage

WHY = "got its files from a copy that was known to be damaged"


def _advice(volume: model.Volume) -> str:
    name = volume.name
    return (
        f"run `gd2 volume check {name} --deep --wait`, and then `gd2 volume repair {name} --wait`"
    )


def find(view: model.View, volume: model.Volume) -> Iterator[Damage]:
    """Yield the damage that came with the contents, for the bricks that still have those."""
    record = model.read(view.reader, INHERITED + volume.name, Inherited)
    if record is None:
        return
    run = records.run_of(view, volume.name)
    if run is not None and run.deep_checked:
        return
    present = {(brick.id, brick.epoch) for brick in volume.bricks()}
    for each in record.bricks:
        if (each.brick, each.epoch) in present:
            yield Damage(each.brick, WHY, _advice(volume), each.spreads)


def damaged_volumes(view: model.View) -> Iterator[tuple[model.Volume, str, str]]:
    """Yield each volume with inherited damage, with a description and the advice."""
    for record in model.read_all(view.reader, INHERITED, Inherited):
        if (volume := view.volume(record.volume)) is None:
            continue
        if damaged := {damage.brick for damage in find(view, volume)}:
            what = f"volume {volume.name} {WHY}, on {_names(view, volume, damaged)}"
            yield volume, what, _advice(volume)


def _names(view: model.View, volume: model.Volume, brick_ids: set[str]) -> str:
    return some([brick_name(view, brick) for brick in volume.bricks() if brick.id in brick_ids])


def _known(view: model.View, volume: model.Volume) -> dict[str, CopyDamage]:
    """Return the known damage by brick id, also for a volume without redundancy."""
    found = [*known_damage.of_volume(view, volume).values()]
    if volume.kind == "distribute":
        found = [*damaged_bricks.find(view, volume), *find(view, volume)]
    return {damage.brick: CopyDamage(spreads=damage.spreads) for damage in found}


def _note_on_copies(view: View, effect: ContentsSaved, _: Request, planned: Plan) -> Plan:
    known = _known(view.glance, effect.volume)
    by_key = {copy.key: known[brick] for brick, copy in effect.copies.items() if brick in known}

    def noted(change: Change) -> Change:
        if change.key not in by_key or change.record is None:
            return change
        damage = msgspec.to_builtins(by_key[change.key])
        return replace(change, record={**change.record, "damage": damage})

    return replace(planned, changes=tuple(map(noted, planned.changes)))


def _arriving(view: model.View, effect: ContentsReplaced) -> dict[str, CopyDamage]:
    """Return the damage that the bricks receive, by their ids."""
    if effect.origin is None:
        return {brick: copy.damage for brick, copy in effect.copies.items() if copy.damage}
    known = _known(view, effect.origin)
    sources = {(brick.peer_id, brick.path): brick.id for brick in effect.origin.bricks()}
    found = {}
    for brick, copy in effect.copies.items():
        if damage := known.get(sources.get((copy.peer_id, copy.source), "")):
            found[brick] = damage
    return found


def _replace_verdict(view: View, effect: ContentsReplaced, _: Request, planned: Plan) -> Plan:
    volume = effect.after
    arriving = _arriving(view.glance, effect)
    bricks = tuple(
        InheritedDamage(brick=brick.id, epoch=brick.epoch, spreads=arriving[brick.id].spreads)
        for brick in volume.bricks()
        if brick.id in arriving
    )
    key = INHERITED + volume.name
    inherited = plan.put(view, key, Inherited(volume=volume.name, bricks=bricks))
    changes = (plan.delete(records.RUNS + volume.name), inherited if bricks else plan.delete(key))
    return replace(planned, changes=(*planned.changes, *changes))


async def _remark_on_saved(context: FeatureContext, effect: ContentsSaved, _: Caller) -> list[str]:
    view = context.view()
    if not (damaged := _known(view, effect.volume).keys() & effect.copies.keys()):
        return []
    return [
        f"the snapshot includes the known damage on {_names(view, effect.volume, damaged)}; take "
        f"another one after `gd2 volume repair {effect.volume.name} --wait`"
    ]


async def _remark_on_replaced(
    context: FeatureContext, effect: ContentsReplaced, _: Caller
) -> list[str]:
    if not _arriving(context.view(), effect):
        return []
    return [
        f"volume {effect.after.name} gets its files from a copy that was known to be damaged; once "
        f"it is started, {_advice(effect.after)}"
    ]


SOURCE = DamageSource(find)
RULES = (
    Rule(
        effect=ContentsSaved,
        summary="Known damage is recorded with the copies.",
        amend=_note_on_copies,
        check=_remark_on_saved,
    ),
    Rule(
        effect=ContentsReplaced,
        summary="The volume counts as unchecked, and has the damage that was known of the source.",
        amend=_replace_verdict,
        check=_remark_on_replaced,
    ),
)
