"""The REST routes that report on geo-replication, and the replies of its commands."""

import asyncio
from typing import Any

from gd2raft.commands import lookup
from gd2raft.core import model
from gd2raft.core.plan import View
from gd2raft.core.security.inputs import VolumeText
from gd2raft.core.transactions.request_context import RequestContext
from gd2raft.features.georep import keys, records, schemas, status, unsent
from gd2raft.features.georep.commands import common
from gd2raft.features.georep.commands.common import SESSION_PATH, VOLUME_PATH
from gd2raft.features.georep.commands.lifecycle import CONFIG, GeorepConfig
from gd2raft.features.georep.commands.settings import Settings
from gd2raft.features.georep.schemas import GeorepOption, GeorepRole, GeorepSession, GeorepToken
from gd2raft.rest.backend import Done
from gd2raft.rest.body import decode_as
from gd2raft.rest.call import Call
from gd2raft.rest.command_routes import COMMAND_ERRORS, ReplyKind
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import READ, VOLUME, Routes

ROUTES = Routes(parameters=READ, errors=(400, 404), path_reach={"secondary": "volume"})


def _view(call: Call) -> View:
    return View(call.view().reader)


def _session(call: Call) -> records.Session:
    return common.session_of(_view(call), call.fields["volume"], call.fields["secondary"])


async def _with_status(call: Call, session: records.Session) -> GeorepSession:
    found = await status.gather(call, call.view(), session)
    return schemas.session_info(call.view(), session, found)


@ROUTES.read(
    "GET /v1/geo-replication", "georep-list", list[GeorepSession], parameters=(*READ, VOLUME)
)
async def list_sessions(call: Call) -> Reply:
    """List the geo-replication sessions, with the state and lag of each brick."""
    name = (
        common.volume_of(_view(call), call.query["volume"]).name if "volume" in call.query else ""
    )
    sessions = records.sessions(call.view(), name)
    return Reply(body=await asyncio.gather(*(_with_status(call, each) for each in sessions)))


@ROUTES.read(f"GET {SESSION_PATH}", "georep-status", GeorepSession)
async def get_session(call: Call) -> Reply:
    """Show a geo-replication session, with the state and lag of each brick."""
    return Reply(body=await _with_status(call, _session(call)))


@ROUTES.read(f"GET {SESSION_PATH}/unsent", "georep-unsent", unsent.Unsent)
async def get_unsent(call: Call) -> Reply:
    """List the changes that have not reached the secondary."""
    session = _session(call)
    volume = lookup.volume(_view(call), session.volume)
    return Reply(body=await unsent.gather(call, call.view(), volume, session))


@ROUTES.read(f"GET {SESSION_PATH}/config", "georep-config-get", list[GeorepOption])
async def get_config(call: Call) -> Reply:
    """List the settings of a geo-replication session."""
    return Reply(body=schemas.options_info(_session(call)))


@ROUTES.change(
    f"POST {SESSION_PATH}/config",
    "georep-config-set",
    list[GeorepOption],
    plain_body=Settings,
    parameters=(),
    errors=COMMAND_ERRORS,
    role="admin",
)
async def set_config(call: Call) -> Reply:
    """Change settings of a session. As in GlusterD2, the body maps names to values."""
    return await _configure(call, options=decode_as(dict[str, str], await call.body()))


@ROUTES.change(
    f"DELETE {SESSION_PATH}/config",
    "georep-config-reset",
    list[GeorepOption],
    plain_body=list[VolumeText],
    parameters=(),
    errors=COMMAND_ERRORS,
    role="admin",
)
async def reset_config(call: Call) -> Reply:
    """Restore settings of a session to their defaults. As in GlusterD2, the body lists their names."""
    return await _configure(call, reset=decode_as(list[str], await call.body()))


async def _configure(call: Call, **fields: Any) -> Reply:
    request = GeorepConfig(
        volume=call.fields["volume"], secondary=call.fields["secondary"], **fields
    )
    context = RequestContext(
        request_id=call.request_id,
        user=call.user,
        address=call.address,
        timeout_s=call.timeout_s(),
        received=call.received,
    )
    done = await call.api.run(CONFIG.name, request, context)
    await call.reach(done.revision)
    return Reply(body=schemas.options_info(_session(call)), warnings=done.warnings)


@ROUTES.read("GET /v1/geo-replication-roles", "georep-roles", list[GeorepRole])
async def list_roles(call: Call) -> Reply:
    """List the volumes that are a primary or a secondary."""
    view = call.view()
    names = {s.volume for s in records.sessions(view)} | {
        s.volume for s in records.secondaries(view)
    }
    return Reply(body=[schemas.role_info(view, name) for name in sorted(names)])


@ROUTES.read(f"GET {VOLUME_PATH}", "georep-role", GeorepRole)
async def get_role(call: Call) -> Reply:
    """Show whether a volume is a primary or a secondary, and how far a failover has come."""
    volume = lookup.volume(_view(call), call.fields["volume"])
    return Reply(body=schemas.role_info(call.view(), volume.name))


def _session_reply(call: Call, view: model.View, done: Done) -> tuple[GeorepSession, str, int]:
    session = common.session_of(View(view.reader), done.result["volume"], done.result["secondary"])
    return schemas.session_info(view, session), "", 0


def _role_reply(call: Call, view: model.View, done: Done) -> tuple[GeorepRole, str, int]:
    return schemas.role_info(view, done.result["volume"]), "", 0


def _token_reply(call: Call, view: model.View, done: Done) -> tuple[GeorepToken, str, int]:
    name, token, expires = done.result["volume"], "", 0.0
    if (secondary := records.secondary(view, name)) and (invitation := secondary.invitation):
        token, expires = keys.token_text(secondary, invitation), invitation.expires
    return GeorepToken(volume=name, token=token, expires=schemas.timestamp(expires)), "", 0


REPLIES = {
    "georep-session": ReplyKind(GeorepSession, _session_reply),
    "georep-role": ReplyKind(GeorepRole, _role_reply),
    "georep-token": ReplyKind(GeorepToken, _token_reply),
}
