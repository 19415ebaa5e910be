"""Routes generated from the commands' declarations. A new command needs no change here."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple
from urllib.parse import quote

from gd2raft.commands import lookup
from gd2raft.core import model
from gd2raft.core.kv import Expect
from gd2raft.core.plan import BadExtension, Command, CommandError, Moved, NotFound, Refused
from gd2raft.core.storage import devices as device_records
from gd2raft.core.transactions import walks
from gd2raft.core.transactions.request_context import RequestContext
from gd2raft.core.volumes import jobs as records
from gd2raft.rest import body, consent, schemas
from gd2raft.rest.backend import Done
from gd2raft.rest.call import REVISION_MAX, Call
from gd2raft.rest.dry_run import DRY_RUN, is_dry_run
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import TIMEOUT, WAIT, Endpoint, fields_of
from gd2raft.rest.v1 import accounts, devices, jobs, options, permissions, tokens, transactions

COMMAND_ERRORS = (400, 403, 404, 409, 412, 422, 500, 503, 504)


class Gone(CommandError):
    """The command succeeded, but its object no longer exists.

    This happens when a stored result is replayed, or when another request deleted the object
    immediately.
    """

    http = 410
    code = "gone-since"


class ReplyKind(NamedTuple):
    """Defines what a command answers when its route names this kind of reply."""

    body: Any
    """The type of the body, for the API description."""
    make: Callable[[Call, model.View, Done], tuple[Any, str, int]] | None
    """Builds the reply from `Done.result` and the state after the command. Returns the body, the
    name for the Location header of a 201 reply, and the revision for the ETag (0 for none).
    """
    fill: Callable[[Call], Mapping[str, str]] | None = None
    """Returns the request's internal fields, for a reply that contains a newly generated secret."""


def endpoint_of(command: Command[Any], replies: Mapping[str, ReplyKind]) -> Endpoint:
    route = command.route
    if route.reply not in replies:
        raise BadExtension(
            f"command {command.name!r}: its route has the reply type {route.reply!r}, which is "
            f"not one of {', '.join(replies)}"
        )
    in_path = {name: encoded_name(command, name) for name in fields_of(route.path)}
    internal = tuple(encoded_name(command, name) for name in route.internal)

    async def handle(call: Call) -> Reply:
        return await run(call, command, replies[route.reply], in_path, internal)

    return Endpoint(
        name=command.name,
        method=route.method,
        path=route.path,
        handler=handle,
        summary=command.summary,
        status=route.status,
        reply=replies[route.reply].body,
        request=command.request,
        not_in_body=(*in_path.values(), *internal),
        statuses=tuple({200, 202} - {route.status}) if route.reply == "job" else (),
        parameters=(TIMEOUT, WAIT, DRY_RUN) if route.reply == "job" else (TIMEOUT, DRY_RUN),
        errors=COMMAND_ERRORS,
        etag=route.reply in ("volume", "peer"),
        if_match=thing_of(in_path),
        command=command.name,
        changes=True,
        role=command.role,
        scope=command.scope,
    )


def encoded_name(command: Command[Any], field: str) -> str:
    """Return the JSON name of a request field. Raise BadExtension if there is no such field."""
    names: tuple[str, ...] = command.request.__struct_encode_fields__
    for name, encoded in zip(command.request.__struct_fields__, names, strict=True):
        if field in (name, encoded):
            return encoded
    raise BadExtension(
        f"command {command.name!r}: its route refers to {field!r}, but its request has no such "
        "field; add the field to the request class, or change the route"
    )


async def run(
    call: Call,
    command: Command[Any],
    reply: ReplyKind,
    in_path: Mapping[str, str],
    internal: tuple[str, ...],
) -> Reply:
    given = body.decode_object(await call.body())
    for name in (*in_path.values(), *internal):
        if name in given:
            where = (
                "is part of the path" if name in in_path.values() else "cannot be set by clients"
            )
            raise body.BadBody(
                f"unable to use the request: field {name!r} {where}", fields={"field": name}
            )
    given.update({in_path[name]: value for name, value in call.fields.items()})
    if reply.fill is not None:
        given |= reply.fill(call)
    request, accepted = consent.translated(call, command, body.to_request(command.request, given))
    permissions.check_reserved(call, command, request)
    context = RequestContext(
        request_id=call.request_id,
        user=call.user,
        address=call.address,
        timeout_s=call.timeout_s(),
        received=call.received,
        idempotency_key=call.idempotency_key() if call.method in ("POST", "DELETE") else "",
        expect=await expected(call),
        shows_warnings=call.shows_warnings,
        consent=accepted,
        shows_progress=_is_set(call, "X-Gluster-Progress"),
    )
    if is_dry_run(call):
        await call.api.linearizable(call.limits.catch_up_s)
        simulation = call.api.simulation()
        will_ask = consent.will_ask(call)
        return Reply(body=await simulation.run(command.name, request, accepted, will_ask=will_ask))
    try:
        done = await call.api.run(command.name, request, context)
    except CommandError as error:
        consent.as_question(call, error)
        if not (context.shows_progress and walks.is_unfinished(error)):
            raise
        return Reply(status=202, body=error.fields, headers={"X-Gluster-Progress": "true"})
    await call.reach(done.revision)
    if command.route.reply == "job":
        return await reply_with_job(call, command, done)
    return reply_to(call, command, reply, done)


def _is_set(call: Call, header: str) -> bool:
    if (text := call.headers.get(header, "false")) not in ("true", "false"):
        raise Refused(f"{header} {text[:40]!r} is neither true nor false", code="bad-header")
    return text == "true"


async def reply_with_job(call: Call, command: Command[Any], done: Done) -> Reply:
    """Build the reply for a command that starts a job.

    The status is 200 if the job has finished. While the job runs, the status is 202 if the client
    passed ?wait=, and otherwise the status that the route declares.
    """
    try:
        job = await jobs.ended(call, str(done.result.get("job", "")))
    except NotFound:
        raise Gone(
            f"the command succeeded at revision {done.revision}, but its job no longer exists; "
            "another request has since replaced or removed it"
        ) from None
    info = jobs.stored(call.view(), job)
    going = info.status is records.Status.RUNNING
    status = 202 if going and "wait" in call.query else command.route.status if going else 200
    return Reply(
        status=status, body=info, headers={"Location": f"/v1/jobs/{job.id}"}, warnings=done.warnings
    )


def reply_to(call: Call, command: Command[Any], reply: ReplyKind, done: Done) -> Reply:
    route = command.route
    view = call.view()
    thing, identity, etag = reply.make(call, view, done) if reply.make else (None, "", 0)
    headers = {"ETag": f'"{etag}"'} if etag else {}
    if route.status == 201 and identity:
        headers["Location"] = f"{call.raw_path}/{quote(identity, safe='')}"
    return Reply(status=route.status, body=thing, headers=headers, warnings=done.warnings)


# Reply builders. Each returns (body, name for the Location header, revision for the ETag).


def _still[T](found: T | None, what: str, done: Done) -> T:
    if found is None:
        raise Gone(
            f"the command succeeded at revision {done.revision}, but {what} no longer exists; "
            "another request has since removed it"
        )
    return found


def _volume(call: Call, view: model.View, done: Done) -> tuple[Any, str, int]:
    name = str(done.result.get("volume", ""))
    volume = _still(view.volume(name), f"volume {name}", done)
    return schemas.volume_info(view, volume), name, modified(view, model.volume_key(name))


def _peer(call: Call, view: model.View, done: Done) -> tuple[Any, str, int]:
    peer_id = str(done.result.get("peer", ""))
    info = schemas.peer_info(_still(view.peer(peer_id), f"peer {peer_id}", done), call.api.online())
    return info, peer_id, modified(view, model.peer_key(peer_id))


def _peers(call: Call, view: model.View, done: Done) -> tuple[Any, str, int]:
    """Describe the peers in the command's result that still exist."""
    online = call.api.online()
    found = [peer for peer in map(view.peer, done.result.get("peers", ())) if peer is not None]
    return [schemas.peer_info(peer, online) for peer in found], "", 0


def _device(call: Call, view: model.View, done: Done) -> tuple[Any, str, int]:
    device_id = str(done.result.get("device", ""))
    device = _still(device_records.find(view, device_id), f"device {device_id}", done)
    return devices.device_info(view, device), device_id, 0


def _options(call: Call, view: model.View, done: Done) -> tuple[Any, str, int]:
    return options.global_options(call.api.option_table, view), "", 0


def _transaction(call: Call, view: model.View, done: Done) -> tuple[Any, str, int]:
    return transactions.one_transaction(view, str(done.result.get("transaction", ""))), "", 0


def _voters(call: Call, view: model.View, done: Done) -> tuple[Any, str, int]:
    return schemas.voters_info(view, call.api.cluster_status()), "", 0


REPLIES = {
    "volume": ReplyKind(schemas.VolumeInfo, _volume),
    "job": ReplyKind(jobs.JobInfo, None),  # Built by reply_with_job.
    "peer": ReplyKind(schemas.PeerInfo, _peer),
    "peers": ReplyKind(list[schemas.PeerInfo], _peers),
    "options": ReplyKind(list[schemas.GlobalOptionInfo], _options),
    "transaction": ReplyKind(transactions.TransactionInfo, _transaction),
    "voters": ReplyKind(schemas.VotersInfo, _voters),
    "device": ReplyKind(devices.DeviceInfo, _device),
    "user": ReplyKind(accounts.UserInfo, accounts.with_secret, accounts.make_secret),
    "token": ReplyKind(tokens.ApiTokenInfo, tokens.with_token, tokens.make_token),
    "none": ReplyKind(None, None),
}
"""The built-in values of `Route.reply`."""


# If-Match


THINGS: dict[str, Callable[[model.View, str], str]] = {
    "volume": lambda view, name: model.volume_key(lookup.volume(view, name).name),
    "peer": lambda view, text: model.peer_key(lookup.peer(view, text).id),
}
"""Maps a path field to a function that returns the key of the record that the ETag refers to."""


def thing_of(fields: Iterable[str]) -> str:
    """Return the path field that names the object of If-Match, or "" if there is none.

    A device is identified by two fields and has no ETag.
    """
    return "" if "device" in fields else next((name for name in fields if name in THINGS), "")


async def expected(call: Call) -> tuple[Expect, ...]:
    """Translate If-Match into the revisions that the command must find.

    Waits for revisions that this peer does not have yet. Raises Moved if the condition can no
    longer be met. With an Idempotency-Key that decision is left to the leader, because an earlier
    attempt of the same request may have made the change.
    """
    header = call.headers.get("If-Match")
    if header is None:
        return ()
    field = thing_of(call.fields)
    if not field:
        raise Refused(
            "this route does not support If-Match",
            hint="remove the header; it applies only to requests for one volume or one peer",
            code="bad-header",
        )
    wanted = parse_etags(header)
    if wanted:
        await call.reach(min(wanted))
    view = call.view()
    key = THINGS[field](view, call.fields[field])
    revision = modified(view, key)
    if wanted and revision not in wanted and call.idempotency_key():
        return (Expect(key, wanted[0]),)
    if wanted and revision not in wanted:
        raise Moved(
            f"{field} {call.fields[field][:200]} was last changed at revision {revision}, which "
            f"does not match If-Match {header[:100]}",
            hint="read it again, and repeat the request with the new ETag if it still applies",
            fields={"etag": f'"{revision}"'},
        )
    return (Expect(key, revision),) if wanted else ()


def parse_etags(header: str) -> list[int]:
    """Return the revisions in a list of ETags, or [] for `*`.

    >>> parse_etags('"12", "13"'), parse_etags("*")
    ([12, 13], [])
    """
    if header.strip() == "*":
        return []
    found = []
    for part in header.split(","):
        text = part.strip().removeprefix('"').removesuffix('"')
        if not (
            text.isascii() and text.isdigit() and len(text) <= 19 and int(text) <= REVISION_MAX
        ):
            raise Refused(
                f"If-Match {header[:100]!r} is not an ETag of this server",
                hint='pass the ETag header of an earlier response, such as "123"',
                code="bad-header",
            )
        found.append(int(text))
    return found


def modified(view: model.View, key: str) -> int:
    item = view.reader.get(key)
    return item.modified if item is not None else 0
