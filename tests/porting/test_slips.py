"""Mistakes that are easy to make in a feature are found when the daemon starts."""

import msgspec
import pytest

from gd2raft.commands.volume_start import COMMAND
from gd2raft.core.plan import Arguments, BadExtension, Plan, Step, StepKind
from gd2raft.extension.checks import check_feature
from gd2raft.extension.controller import Controller
from gd2raft.extension.feature import Feature
from gd2raft.transaction.plan_checks import check_undoable

pytestmark = pytest.mark.fast


async def reconcile(context) -> None:
    return None


def test_a_controller_that_watches_a_string_instead_of_a_tuple_is_refused() -> None:
    right = Controller(name="c", reconcile=reconcile, watches=("volumes/",))
    check_feature(Feature(name="f", controllers=[right]))
    wrong = msgspec.structs.replace(right, watches="volumes/")
    with pytest.raises(BadExtension, match="must be a tuple of key prefixes"):
        check_feature(Feature(name="f", controllers=[wrong]))


@pytest.mark.parametrize("slip", [{"role": "operater"}, {"scope": "volumes"}])
def test_a_command_with_an_unknown_role_or_scope_is_refused(slip) -> None:
    with pytest.raises(BadExtension, match="is not one of"):
        check_feature(Feature(name="f", commands=[msgspec.structs.replace(COMMAND, **slip)]))


def test_only_a_traceless_step_may_run_before_the_changes_without_an_undo() -> None:
    kind = StepKind("f.look", Arguments, traceless=True)
    plan = Plan(before=((Step(peer_id="p", kind=kind.name, arguments={}),),))
    check_undoable(plan, {kind.name: kind})
    with pytest.raises(AssertionError, match="needs undoable=True"):
        check_undoable(plan, {kind.name: msgspec.structs.replace(kind, traceless=False)})
