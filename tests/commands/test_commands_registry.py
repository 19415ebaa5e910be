"""Broken or duplicate extensions are refused, with a message that identifies the package to remove."""

import inspect
from typing import Any

import msgspec
import pytest
from pool_kit import Pool

from gd2raft.commands import volume_start
from gd2raft.core import model
from gd2raft.core.findings import catalog
from gd2raft.core.keyspace import KeySpace
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.options.options import Option
from gd2raft.core.plan import (
    Arguments,
    BadExtension,
    Command,
    Ids,
    Plan,
    Request,
    Route,
    StepKind,
    View,
)
from gd2raft.daemon import registry
from gd2raft.extension.feature import Feature
from gd2raft.gluster.services import Volfiles
from gd2raft.rest.command_routes import REPLIES, endpoint_of
from gd2raft.rest.routes import Router
from gd2raft.steps import brick_check
from gd2raft.steps.step import StepCode

pytestmark = pytest.mark.fast


def install(monkeypatch: pytest.MonkeyPatch, *things: object) -> None:
    """Let the entry points offer these commands, steps and features."""
    monkeypatch.setattr(
        registry, "load_all", lambda _, type_: [each for each in things if isinstance(each, type_)]
    )


def loaded() -> registry.Registry:
    """Load the registry as a starting daemon does, which also builds the router."""
    found = registry.registry.__wrapped__()
    Router(found.endpoints)
    return found


def plan_of_a_package(view: View, request: Any, ids: Ids) -> Plan:
    raise NotImplementedError


async def do_of_a_package(context: Any, arguments: Any) -> dict[str, Any]:
    raise NotImplementedError


def test_two_commands_of_one_name_are_refused_with_both_modules(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    theirs: Command[Any] = msgspec.structs.replace(volume_start.COMMAND, plan=plan_of_a_package)
    install(monkeypatch, theirs)
    with pytest.raises(
        BadExtension,
        match=f"'volume-start' is defined twice, in gd2raft.commands.volume_start and {__name__}; rename one",
    ):
        loaded()


def test_two_steps_of_one_name_are_refused_with_both_modules(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    theirs: StepCode[Any] = StepCode(brick_check.STEP.kind, do_of_a_package, do_of_a_package)
    install(monkeypatch, theirs)
    with pytest.raises(
        BadExtension,
        match=f"'brick.check' is defined twice, in gd2raft.steps.brick_check and {__name__}; rename one",
    ):
        loaded()


class TheirRequest(Request, frozen=True, kw_only=True):
    volume: str


class TheirArguments(Arguments, frozen=True, kw_only=True):
    path: str


class Opaque:
    pass


class OpaqueRequest(Request, frozen=True, kw_only=True):
    volume: str
    thing: Opaque


async def async_plan(view: View, request: Any, ids: Ids) -> Plan:
    raise NotImplementedError


def sync_do(context: Any, arguments: Any) -> dict[str, Any]:
    raise NotImplementedError


THEIRS: Command[Any] = Command(
    name="their-word",
    request=TheirRequest,
    plan=plan_of_a_package,
    route=Route("POST", "/v1/volumes/{volume}/theirs", 200, "volume"),
)
KIND = StepKind(
    "their.step",
    TheirArguments,
    undoable=True,
    timeout_s=30,
    missed="{path} is bare",
    left="{path} is left",
)


@pytest.mark.parametrize(
    ("wrong", "why"),
    [
        ({"name": "their word"}, "consist of lowercase letters"),
        ({"name": "x" * 300_000}, "consist of lowercase letters"),
        ({"request": dict}, "a subclass of gd2raft.core.plan.Request"),
        ({"request": TheirArguments}, "a subclass of gd2raft.core.plan.Request"),
        ({"request": OpaqueRequest}, "cannot be decoded from JSON"),
        ({"plan": async_plan}, "is not a plain function"),
        ({"route": Route("post", "/v1/theirs")}, "'post' is not one of POST, DELETE"),
        ({"route": Route("GET", "/v1/theirs")}, "'GET' is not one of POST, DELETE"),
        ({"route": Route("POST", "theirs/{volume}")}, "is not of the form /v1/WORD"),
        ({"route": Route("POST", "/v1/theirs", 999)}, "status 999"),
        (
            {"route": Route("POST", "/v1/volumes/{volume}/start")},
            "'their-word' (/v1/volumes/{volume}/start) have",
        ),
    ],
)
def test_a_broken_command_of_a_package_is_refused_at_startup(
    wrong: dict[str, Any], why: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    install(monkeypatch, THEIRS)
    assert inspect.unwrap(loaded().commands["their-word"].plan) is THEIRS.plan
    install(monkeypatch, msgspec.structs.replace(THEIRS, **wrong))
    with pytest.raises(BadExtension) as caught:
        loaded()
    assert why in str(caught.value) and len(str(caught.value)) < 600


@pytest.mark.parametrize(
    ("wrong", "code", "why"),
    [
        ({"name": "Their Step"}, {}, "consist of lowercase letters"),
        ({"arguments": dict}, {}, "a subclass of gd2raft.core.plan.Arguments"),
        ({"timeout_s": -1}, {}, "timeout_s -1"),
        ({"left": "{where} is left"}, {}, "its 'left' refers to {where}"),
        ({"missed": "{path is bare"}, {}, "its 'missed' is not a valid format string"),
        ({}, {"do": sync_do}, "its do is not an async function"),
        ({}, {"do": None}, "its do is not an async function"),
        ({}, {"undo": sync_do}, "its undo is not an async function"),
        ({}, {"undo": None}, "has no undo"),
    ],
)
def test_a_broken_step_of_a_package_is_refused_at_startup(
    wrong: dict[str, Any], code: dict[str, Any], why: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    theirs: StepCode[Any] = StepCode(KIND, do_of_a_package, do_of_a_package)
    install(monkeypatch, theirs)
    assert loaded().steps["their.step"] is theirs
    bad = msgspec.structs.replace(theirs, kind=msgspec.structs.replace(KIND, **wrong), **code)
    install(monkeypatch, bad)
    with pytest.raises(BadExtension) as caught:
        loaded()
    assert why in str(caught.value)


@pytest.mark.parametrize(
    ("route", "why"),
    [
        (
            Route("POST", "/v1/volumes/{volume}/theirs", 200, "nonsense"),
            "reply type 'nonsense'",
        ),
        (Route("POST", "/v1/volumes/{nosuch}/theirs"), "refers to 'nosuch'"),
    ],
)
def test_a_route_that_fits_neither_its_request_nor_any_reply_is_refused(
    route: Route, why: str
) -> None:
    with pytest.raises(BadExtension, match=why):
        endpoint_of(msgspec.structs.replace(THEIRS, route=route), REPLIES)


def test_two_routes_that_differ_only_in_a_field_name_are_refused_with_both_named() -> None:
    theirs = msgspec.structs.replace(THEIRS, route=Route("POST", "/v1/volumes/{volume}/start"))
    ours = msgspec.structs.replace(
        THEIRS, name="ours", route=Route("POST", "/v1/volumes/{volume}/start")
    )
    with pytest.raises(
        BadExtension, match=r"'ours' .* and 'their-word' .* have one route for POST"
    ):
        Router(endpoint_of(command, REPLIES) for command in (ours, theirs))


def test_the_description_of_a_step_may_name_only_its_own_arguments() -> None:
    for name, code in registry.steps().items():
        kind = code.kind
        fields = {field.name: "x" for field in msgspec.structs.fields(kind.arguments)}
        for text in (kind.missed, kind.left):
            assert text.format_map(fields) is not None
        assert kind.left or kind.traceless or not kind.undoable, (
            f"{name}: say what is so while it isn't undone"
        )
        assert kind.missed or kind.undoable, f"{name}: say what is so while it isn't done"


@pytest.mark.parametrize(
    ("fields", "why"),
    [
        ({"name": "Their Feature"}, "use lowercase letters"),
        ({"name": "quota"}, "the feature 'quota' is defined twice"),
        ({"commands": THEIRS}, "commands must be a sequence of Command"),
        ({"steps": [KIND]}, "steps must be a sequence of StepCode"),
        ({"amend": {"volume-delete": None}}, "amend must be a mapping of Callable"),
        ({"amend": {"volume-burn": plan_of_a_package}}, "'volume-burn', which does not exist"),
        ({"records": [KeySpace("volumes/", model.Volume)]}, "must start with features/theirs/"),
        ({"volfiles": [Volfiles(prefix="v", render=print)]}, "would hide other volfiles"),
        ({"volfiles": [Volfiles(prefix="shd/v", render=print)]}, "would hide other volfiles"),
        ({"health": [HealthCheck(catalog()["NO_QUORUM"], list)]}, "NO_QUORUM is defined twice"),
        ({"options": [Option(name="features.theirs")]}, "needs a name such as user.NAME"),
        ({"options": [Option(name="user.accept")]}, "user.accept is defined twice"),
        ({"gluster_cli": {8: registry.registry().procedures[9]}}, "procedure 8 is defined twice"),
    ],
)
def test_a_broken_feature_is_refused_at_startup(
    fields: dict[str, Any], why: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    install(monkeypatch, Feature(**{"name": "theirs", **fields}))
    with pytest.raises(BadExtension, match=why):
        loaded()


def test_a_feature_may_replace_a_procedure_that_only_refuses(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    ganesha, theirs = 42, registry.registry().procedures[9]
    install(monkeypatch, Feature(name="theirs", gluster_cli={ganesha: theirs}))
    assert loaded().procedures[ganesha] is theirs


def test_an_amendment_may_not_move_the_steps_before_the_commit(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def prepend(view: View, request: Any, plan: Plan) -> Plan:
        step = KIND.at("peer", TheirArguments(path="/b"))
        return msgspec.structs.replace(plan, before=((step,), *plan.before))

    pool = Pool(1)
    pool.volume("v1", "node1:/b/v1", force=True)
    install(monkeypatch, Feature(name="theirs", amend={"volume-start": prepend}))
    with pytest.raises(AssertionError, match="may only append"):
        loaded().commands["volume-start"].plan(
            pool.view(), volume_start.VolumeStart(volume="v1"), pool.ids()
        )
