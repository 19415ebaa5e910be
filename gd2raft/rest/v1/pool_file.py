"""The routes behind `gd2 spec`, `gd2 diff` and `gd2 apply`. None of them changes anything.

A plan is a list of ordinary requests, which the client sends one after the other. Roles, events,
hooks and undo therefore work exactly as they do for single commands.
"""

import hashlib
from typing import Any

import msgspec

from gd2raft import late_imports
from gd2raft.beside_loop import beside_loop
from gd2raft.core.plan import Command, CommandError, Request
from gd2raft.core.pool_file import Action, Drift, Invalid, Location
from gd2raft.core.transactions import requests
from gd2raft.rest import consent
from gd2raft.rest.backend import Simulation
from gd2raft.rest.call import Call
from gd2raft.rest.command_routes import THINGS, encoded_name, thing_of
from gd2raft.rest.reply import Late, Reply
from gd2raft.rest.routes import READ, Routes, fields_of
from gd2raft.rest.schemas import Shape
from gd2raft.rest.v1.accounts import Forbidden
lazy from gd2raft.pool_file.document import Document
lazy from gd2raft.pool_file.schema import json_schema

ROUTES = Routes(scope="pool", parameters=READ)
PLAN_ID_CHARS = 12


class PlanRequest(Request, frozen=True, kw_only=True):
    """`file` is the content of a pool file. GET /v1/pool-file/schema describes it."""

    file: dict[str, Any]


class PlannedAction(Shape, frozen=True, kw_only=True):
    """One request of a plan.

    `arguments` is the equivalent `gd2` command, and `at` is the path of the value in the file that
    calls for it. `destructive` says what the action deletes, shrinks or replaces. Send `body` to
    `path`, whose segments follow /v1/, with `if-match` as that header unless it is empty. If
    `after-job-of` names a volume, first wait for that volume's job to finish. `harms` and `accept`
    are those of a dry run.
    """

    arguments: list[str]
    at: list[str | int]
    effects: list[str]
    destructive: str
    method: str
    path: list[str]
    body: dict[str, Any]
    if_match: str
    after_job_of: str
    harms: list[str]
    accept: list[str]


class PlanDrift(Shape, frozen=True, kw_only=True):
    """A difference between the pool and the value at `at` that no action of the plan removes."""

    at: list[str | int]
    message: str
    hint: str


class PoolPlan(Shape, frozen=True, kw_only=True):
    """`id` changes if the actions change, or if an object that they affect has changed.

    After the actions, the pool matches the file unless there are `drifts`.
    """

    id: str
    actions: list[PlannedAction]
    drifts: list[PlanDrift]


async def _document(simulation: Simulation) -> Document:
    await late_imports.load("gd2raft.pool_file.document", "gd2raft.pool_file.schema")
    return Document(simulation.sections)


@ROUTES.read("GET /v1/pool-file", "pool-file-get", dict[str, Any])
async def export(call: Call) -> Reply:
    """Describe the pool as a pool file, without secrets."""
    simulation = call.api.simulation()
    call.view()  # The reply is labelled with the revision at which the simulation starts.
    document = await _document(simulation)
    return Reply(body=await beside_loop(document.export, simulation.view, call.access))


@ROUTES.read("GET /v1/pool-file/schema", "pool-file-schema", dict[str, Any], scope="any")
async def schema(call: Call) -> Reply:
    """Return the JSON Schema of the pool file, including the sections of installed features."""
    document = await _document(call.api.simulation())
    return Reply(body=json_schema(document.type))


@ROUTES.read(
    "POST /v1/pool-file/plan",
    "pool-file-plan",
    PoolPlan,
    role="operator",
    request=PlanRequest,
    slow=True,
    errors=(400, 403, 404, 409, 422, 500, 503),
)
async def plan(call: Call) -> Reply:
    """Check a pool file, and return the requests that would make the pool match it.

    The field `at` of an error holds the path of the offending value as a JSON list.
    """
    request = await call.parsed(PlanRequest)
    await call.api.linearizable(call.limits.catch_up_s)
    simulation = call.api.simulation()
    document = await _document(simulation)
    actions = []
    drifts = []
    try:
        wanted = await beside_loop(document.parse, request.file)
        await simulation.look_up(document.hosts(wanted))
        planned = document.actions(simulation.view, wanted, call.access)
        while (each := await beside_loop(next, planned, None)) is not None:
            if call.is_abandoned:  # A large plan keeps all its peers busy for minutes.
                raise Late(
                    "the client closed its connection before the plan was complete",
                    hint="keep the connection open in both directions until the reply arrives",
                )
            if isinstance(each, Drift):
                drifts.append(PlanDrift(at=list(each.at), message=each.message, hint=each.hint))
            else:
                actions.append(await _simulate(call, simulation, each))
    except Invalid as error:
        raise _located(error, error.at) from None
    basis = ([each.arguments for each in actions], sorted(simulation.state.replaced.items()))
    digest = hashlib.sha256(msgspec.json.encode((call.api.cluster_id(), basis))).hexdigest()
    return Reply(body=PoolPlan(id=digest[:PLAN_ID_CHARS], actions=actions, drifts=drifts))


async def _simulate(call: Call, simulation: Simulation, action: Action) -> PlannedAction:
    command = simulation.command_of(action.request)
    try:
        if not call.access.includes(role := command.role or "admin"):
            raise Forbidden(
                f"user {call.user} may not run `gd2 {' '.join(action.arguments[:2])}`: it requires "
                f"the role {role}",
                hint="use an account with that role",
                fields={"role": role, "user": call.user},
            )
        in_path, body = _split(command, action.request)
        # A job changes its volume's record when it gives the clients their new graph.
        if_match = "" if action.after_job_of else _etag(simulation, in_path)
        request, accepted = consent.translated(call, command, action.simulate_as or action.request)
        # `warn` comes from a script that runs the plan without looking at its harms.
        will_ask = call.headers.get(consent.OPEN_FILES) != "warn"
        preview = await simulation.run(command.name, request, accepted, will_ask=will_ask)
    except CommandError as error:
        raise _located(error, action.at) from None
    segments = command.route.path.split("/")[2:]
    return PlannedAction(
        arguments=list(action.arguments),
        at=list(action.at),
        effects=[*preview.effects, *filter(None, [action.note])],
        destructive=action.destructive,
        method=command.route.method,
        path=[in_path[part[1:-1]] if part.startswith("{") else part for part in segments],
        body=body,
        if_match=if_match,
        after_job_of=action.after_job_of,
        harms=preview.harms,
        accept=preview.accept,
    )


def _split(command: Command[Any], request: Request) -> tuple[dict[str, str], dict[str, Any]]:
    """Return the fields of the route's path, and the body."""
    body = msgspec.json.decode(requests.encoded(request))
    for name in command.route.internal:
        body.pop(encoded_name(command, name), None)
    fields = fields_of(command.route.path)
    return {name: str(body.pop(encoded_name(command, name))) for name in fields}, body


def _etag(simulation: Simulation, in_path: dict[str, str]) -> str:
    """Return the ETag of the action's volume or peer, unless an earlier action changes it."""
    if not (field := thing_of(in_path)):
        return ""
    revision = simulation.state.real_revision(THINGS[field](simulation.view, in_path[field]))
    return f'"{revision}"' if revision else ""


def _located(error: CommandError, at: Location) -> CommandError:
    error.fields["at"] = msgspec.json.encode(at).decode()
    return error
