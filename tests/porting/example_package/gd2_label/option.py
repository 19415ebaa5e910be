"""A volume option, and the rule that only a volume with redundancy can have it."""

from gd2raft.core import model
from gd2raft.core.guards.effects import BricksChanged, OptionsChanged
from gd2raft.core.options.options import Option
from gd2raft.core.options.own_options import is_on
from gd2raft.core.plan import Plan, Refused, Request, View
from gd2raft.extension.rule import Rule

SEALED = Option(
    name="user.sealed",
    type="bool",
    default="off",
    help="The volume holds records that must be neither changed nor lost.",
)


def is_sealed(volume: model.Volume) -> bool:
    return is_on(volume.options, SEALED.name)


def require_redundancy(
    view: View, effect: OptionsChanged | BricksChanged, request: Request, planned: Plan
) -> Plan:
    if is_sealed(effect.after) and effect.after.kind == "distribute":
        raise Refused(
            f"volume {effect.after.name} cannot be sealed with only one copy of its files",
            hint=f"give it more replicas, or leave {SEALED.name} off",
            code="bad-option",
        )
    return planned


RULES = [
    Rule(effect=effect, summary="A sealed volume has redundancy.", amend=require_redundancy)
    for effect in (OptionsChanged, BricksChanged)
]
