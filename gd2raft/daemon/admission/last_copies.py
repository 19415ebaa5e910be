"""The rules that keep a plan from giving up the only good copy of something."""

from msgspec.structs import replace

from gd2raft.commands import brick_change
from gd2raft.commands.step_kinds import BRICK_EMPTIED, BrickEmptied
from gd2raft.core.findings import brick_name
from gd2raft.core.guards import holdings
from gd2raft.core.guards.effects import (
    BricksFilled,
    BricksGivenUp,
    ContentsReplaced,
    DisksGivenUp,
    Fate,
    FilesMigrated,
)
from gd2raft.core.guards.harms import Concern, Harm
from gd2raft.core.monitoring.conditions import lost_bricks
from gd2raft.core.plan import Barrier, Plan, Refused, Request, View
from gd2raft.core.storage import evacuation
from gd2raft.core.volumes import job_damage, known_damage
from gd2raft.extension.rule import Caller, Rule, accepts_loss
from gd2raft.feature_context import FeatureContext


def _check_other_copies(view: View, effect: BricksGivenUp, request: Request, plan: Plan) -> Plan:
    """Ask the bricks under the volume's lock, so that two commands in one set cannot both pass."""
    if accepts_loss(request) or not effect.covered or effect.after is None:
        return plan
    volume = effect.volume
    checks = brick_change.nothing_lost(view, volume, list(effect.covered))
    successors = {brick.index: brick for brick in effect.after.bricks()}
    for brick in effect.covered:
        successor = successors.get(brick.index)
        if successor is None or successor.reset:
            continue  # Nothing is refilled, so the set is not left with an empty brick.
        position = brick_change.find(view, volume, brick.peer_id, brick.path)
        is_placed = bool(successor.device) and successor.id != brick.id
        checks += brick_change.nothing_interrupted(view, volume, position, can_wait=is_placed)
    return _preceded(plan, checks)


def _check_sets_empty(view: View, effect: BricksGivenUp, request: Request, plan: Plan) -> Plan:
    """Search every brick of a set that leaves, because one replica can have files of its own."""
    if accepts_loss(request) or not effect.dropped:
        return plan
    name = effect.volume.name
    lost = lost_bricks(view.glance, effect.dropped)
    for brick in effect.dropped:
        if brick.peer_id not in view.online or brick.id in lost or brick.reset:
            raise Refused(
                f"brick {brick_name(view, brick)} is offline, and may hold the only copies of some "
                f"files of volume {name}",
                hint="bring it online and migrate its files with `remove-brick ... start`. To give "
                "them up, run the command with `gd2` and add accept-loss",
                code="files-left",
            )
    planned = [step for barrier in plan.before for step in barrier]
    searches = (
        BRICK_EMPTIED.at(brick.peer_id, BrickEmptied(volume=name, path=brick.path))
        for brick in effect.dropped
    )
    missing = tuple(step for step in searches if step not in planned)
    return _preceded(plan, (missing,)) if missing else plan


def _preceded(plan: Plan, checks: tuple[Barrier, ...]) -> Plan:
    """Return the plan with these steps before its own, to which its changes refer by position."""
    count = sum(map(len, checks))
    changes = (
        replace(change, facts_from=change.facts_from + count) if change.facts_from >= 0 else change
        for change in plan.changes
    )
    return replace(plan, before=(*checks, *plan.before), changes=tuple(changes))


def _check_neighbours(view: View, effect: BricksGivenUp, request: Request, plan: Plan) -> Plan:
    """Nothing overrides this, because the administrator has not named what would be lost."""
    for brick in effect.bricks:
        if other := next(holdings.beside_brick(view.glance, effect, brick), ""):
            raise Refused(
                f"the file system of brick {brick_name(view, brick)} would be destroyed, but it "
                f"also holds {other}",
                hint="move that to another disk or remove it first",
                code="has-bricks",
                http=403,
            )
    return plan


def _check_disks(view: View, effect: DisksGivenUp, request: Request, plan: Plan) -> Plan:
    """Nothing overrides this, because the disk may still work or return."""
    holdings.check_disks(view, effect, may_drop_copies=True)
    return plan


def _check_undamaged(view: View, effect: FilesMigrated, request: Request, plan: Plan) -> Plan:
    if not accepts_loss(request):
        can_accept = hasattr(request, "accept_loss")
        known_damage.check_migration(view.glance, effect.volume, effect.bricks, can_accept)
    return plan


def _check_later_damage(view: View, effect: BricksGivenUp, request: Request, plan: Plan) -> Plan:
    emptied = [brick for brick in effect.bricks if brick.decommissioned]
    if effect.after is not None and not effect.covered and not accepts_loss(request):
        job_damage.check_commit(view.glance, effect.volume, emptied)
    return plan


async def _warn_of_holdings(
    context: FeatureContext, effect: BricksGivenUp, _: Caller
) -> list[Concern]:
    found: list[Concern] = []
    view = context.view()
    for brick in effect.bricks:
        fate = effect.fates[brick.id]
        stays_in_volume = fate in (Fate.SET_ASIDE, Fate.STOPPED)
        is_intended = effect.after is None
        is_gone = evacuation.is_dead(view, brick, context.online())
        for concern in holdings.on_brick(view, effect.volume, brick, fate):
            if isinstance(concern, Harm) and (stays_in_volume or is_intended or is_gone):
                found.append(concern.text)
            else:
                found.append(concern)
    return found


async def _warn_of_overwritten_holdings(
    context: FeatureContext, effect: ContentsReplaced, _: Caller
) -> list[Concern]:
    found: list[Concern] = []
    if effect.volume is None:
        return found
    for brick in effect.volume.bricks():
        if brick.id in effect.copies:
            found += holdings.on_brick(context.view(), effect.volume, brick, Fate.DESTROYED)
    return found


async def _warn_of_spreading_damage(
    context: FeatureContext, effect: BricksFilled, _: Caller
) -> list[Harm]:
    view = context.view()
    damage = known_damage.of_volume(view, effect.volume)
    found = []
    for filled in effect.bricks:
        for brick in effect.after.subvol_of(filled).bricks:
            if brick in effect.bricks or brick.id not in damage or not damage[brick.id].spreads:
                continue
            text = (
                f"brick {brick_name(view, brick)} {damage[brick.id].why}. Self-heal may copy its "
                "wrong data, which would then be in the majority. Save the good copies of those "
                "files from the other bricks before the next repair"
            )
            found.append(Harm(text))
    return found


RULES = (
    Rule(
        effect=BricksGivenUp,
        summary="A file system that is destroyed holds no other brick and no device.",
        amend=_check_neighbours,
    ),
    Rule(
        effect=BricksGivenUp,
        summary="The rest of each set has all files, and clients can use it while it is refilled.",
        amend=_check_other_copies,
    ),
    Rule(
        effect=BricksGivenUp,
        summary="A set that leaves its volume holds no files.",
        amend=_check_sets_empty,
    ),
    Rule(
        effect=BricksGivenUp,
        summary="No damage has been found in a set since its shrink began.",
        amend=_check_later_damage,
    ),
    Rule(
        effect=BricksGivenUp,
        summary="Anything else on the bricks is named, and a last copy is the harm `loss`.",
        check=_warn_of_holdings,
    ),
    Rule(
        effect=ContentsReplaced,
        summary="Anything else on the bricks is named, and a last copy is the harm `loss`.",
        check=_warn_of_overwritten_holdings,
    ),
    Rule(
        effect=DisksGivenUp,
        summary="The disks hold no last copy.",
        amend=_check_disks,
    ),
    Rule(
        effect=FilesMigrated,
        summary="No copy is known to be damaged. The job stops if damage is found later.",
        amend=_check_undamaged,
    ),
    Rule(
        effect=BricksFilled,
        summary="A source with wrong data is the harm `loss`.",
        check=_warn_of_spreading_damage,
    ),
)
