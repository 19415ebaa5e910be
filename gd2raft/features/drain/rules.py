"""Warns about a new brick on a drained peer, and forgets the hold of a brick that leaves."""

from msgspec.structs import replace

from gd2raft.core.findings import brick_name
from gd2raft.core.guards.effects import BricksChanged, BricksGivenUp
from gd2raft.core.plan import Plan, Request, View, delete
from gd2raft.core.storage import drains
from gd2raft.extension.rule import Caller, Rule
from gd2raft.feature_context import FeatureContext


async def _check_peers(context: FeatureContext, effect: BricksChanged, _: Caller) -> list[str]:
    view = context.view()
    found = []
    for brick in effect.bricks:
        if drains.of_peer(view, brick.peer_id) is not None:
            text = f"brick {brick_name(view, brick)} is on a peer that is being drained, so it has to move again"
            cancel = f"`gd2 peer drain {view.host(brick.peer_id)} cancel` keeps the peer"
            found.append(f"{text}; {cancel}")
    return found


def _forget_holds(view: View, effect: BricksGivenUp, _: Request, plan: Plan) -> Plan:
    keys = (drains.HOLDS + brick.id for brick in effect.bricks)
    deletions = (delete(key) for key in keys if view.glance.reader.get(key) is not None)
    return replace(plan, changes=(*plan.changes, *deletions))


RULES = (
    Rule(
        effect=BricksChanged, summary="A new brick on a drained peer is named.", check=_check_peers
    ),
    Rule(
        effect=BricksGivenUp, summary="A drain forgets why the bricks stayed.", amend=_forget_holds
    ),
)
