"""Decides whether an authenticated user may make a request.

A route declares whether it changes anything, from which its role follows (rest/routes.py). A user who is
restricted to one volume may call only routes of that volume, and may give only inputs that stay
within it (core/security/inputs.py). These checks run before the handler, so they also cover dry
runs and the routes of extensions.
"""

from collections.abc import Iterable, Mapping
from typing import Any

import msgspec

from gd2raft.core import model, users
from gd2raft.core.options.ineffective_options import MULTIPLEX
from gd2raft.core.options.option_values import truth
from gd2raft.core.plan import Command
from gd2raft.core.security.inputs import NAMED, Declaration, Input, Reach, inputs_of
from gd2raft.core.security.option_reach import reach_of_option
from gd2raft.core.users import EVERYTHING, Role
from gd2raft.queries import built_in
from gd2raft.rest import body
from gd2raft.rest.call import Call
from gd2raft.rest.routes import VOLUME, Endpoint
from gd2raft.rest.v1.accounts import Forbidden, is_public

SHARING_S = 5.0
CHANGE_ROLE = "an admin can change a user's role with `gd2 user set`"


async def authorize(call: Call, endpoint: Endpoint) -> None:
    """Raise Forbidden unless the user may make this request.

    For a user who is restricted to one volume, routes that can filter by volume return only that
    volume's items.
    """
    if call.access == EVERYTHING or is_public(call, endpoint):
        return
    if call.access.volume and not is_open_to_restricted(endpoint):
        raise _needs_whole_pool(call, endpoint)  # First, because a higher role would not help.
    role = _check_role(call, endpoint)
    if call.access.volume:
        _check_volume(call, endpoint, role)
        await _check_inputs(call, endpoint, role)
        if endpoint.scope == "process":
            await check_own_processes(call, endpoint.name, role)


async def check_own_processes(call: Call, what: str, role: Role) -> None:
    """Refuse a restricted user if a brick of their volume may share its process with another volume.

    Such a volume starts in its own processes, but its bricks may be older than the user.
    """
    view = call.api.view()
    volume = users.volume_of(view, call.access.volume) if call.access.volume else None
    if volume is None or volume.state is not model.VolumeState.STARTED:
        return
    found = await built_in.PROCESS_SHARING.send(call, volume, {}, timeout_s=SHARING_S)
    why, hint = f"{what} {NAMED['process']}", _who_can(role)
    if any(each["shared"] for each in found.values.values()):
        why += f", which also serves another volume, and {_restriction(call)}"
        hint += "; a volume with a restricted operator gets its own processes at its next start"
        raise _forbidden(call, role, why, hint)
    if found.failures and truth(view.global_options().get(MULTIPLEX, "off")):
        why += ", and a peer did not report whether that process serves another volume"
        raise _forbidden(call, role, why, hint)


def is_open_to_restricted(endpoint: Endpoint) -> bool:
    """Return whether a user who is restricted to one volume can call the route at all."""
    names_volume = endpoint.scope != "pool" and "volume" in endpoint.path_fields
    return names_volume or endpoint.scope in ("any", "snapshot") or VOLUME in endpoint.parameters


def url_inputs(endpoint: Endpoint) -> dict[str, Declaration | None]:
    """Return the declaration of each path field and query parameter that takes free text."""
    in_request = {each.name: each.declaration for each in _inputs_of_body(endpoint)}
    in_path = {
        name: endpoint.path_reach.get(name) or in_request.get(name)
        for name in endpoint.path_fields
        if name != "volume" and name not in endpoint.path_values
    }
    texts = (p for p in endpoint.parameters if p.type == "string" and "enum" not in p.bounds)
    return in_path | {parameter.name: parameter.reach for parameter in texts}


def body_inputs(endpoint: Endpoint) -> list[Input]:
    """Return the inputs that a client can give in the body."""
    excluded = {*endpoint.not_in_body, *endpoint.path_fields}
    return [each for each in _inputs_of_body(endpoint) if excluded.isdisjoint(each.at[:1])]


def _inputs_of_body(endpoint: Endpoint) -> tuple[Input, ...]:
    type_ = endpoint.request or endpoint.plain_body
    return inputs_of(type_) if type_ else ()


def _check_role(call: Call, endpoint: Endpoint) -> Role:
    """Return the role that the request requires, or raise Forbidden if the user lacks it."""
    role, why = endpoint.least_role, "it"
    if role == "viewer" and endpoint.changes_if and (change := endpoint.changes_if(call)):
        role, why = "operator", f"it {change}, so it"
    if not call.access.includes(role):
        raise _forbidden(call, role, f"{why} requires the role {role}")
    return role


def _check_volume(call: Call, endpoint: Endpoint, role: Role) -> None:
    volume = users.volume_of(call.api.view(), call.access.volume)
    name = volume.name if volume is not None else ""
    asked = [call.fields["volume"]] if "volume" in call.fields else []
    if VOLUME in endpoint.parameters:
        asked.append(call.query.setdefault("volume", name))
    if not all(each and each in (name, call.access.volume) for each in asked):
        raise _forbidden(call, role, _restriction(call), _who_can(role))
    if endpoint.scope == "snapshot" and not _has_snapshot(call, name):
        why = f"{_restriction(call)}, which has no snapshot {call.fields['snapshot'][:300]}"
        raise _forbidden(call, role, why, "`gd2 snapshot list` shows the names of its snapshots")


class _Snapshot(model.Record, frozen=True, kw_only=True):
    """The fields by which a request names a snapshot."""

    id: str
    name: str


def _has_snapshot(call: Call, volume: str) -> bool:
    """Return whether the path names a snapshot of the volume. A name takes precedence over an id."""
    reader, given = call.api.view().reader, call.fields["snapshot"]
    own = model.read_all(reader, f"{model.SNAPSHOTS}{volume}/", _Snapshot)
    if any(snapshot.name == given for snapshot in own):
        return True
    is_a_name = any(key.rpartition("/")[2] == given for key, _ in reader.list(model.SNAPSHOTS))
    return not is_a_name and any(snapshot.id == given for snapshot in own)


def check_reserved(call: Call, command: Command[Any], request: object) -> None:
    """Refuse a restricted operator a request that would lift a limit on their own volume."""
    if command.reserved is None or not call.access.volume:
        return
    if what := command.reserved(call.api.view(), request):
        _check_admin(call, f"it {what}")


def _check_admin(call: Call, why: str) -> None:
    """Refuse a restricted user who is not an admin."""
    if not call.access.includes("admin"):
        raise _forbidden(call, "admin", f"{why}, and {_restriction(call)}", "ask an admin")


def _needs_whole_pool(call: Call, endpoint: Endpoint) -> Forbidden:
    """Return the refusal of a route that no restricted user can call, even for their own volume."""
    role = endpoint.least_role
    reach = (
        "uses disks, hosts or settings that all volumes share"
        if endpoint.changes or (endpoint.changes is None and endpoint.method != "GET")
        else "shows information about the whole pool"
    )
    why = f"{endpoint.name} {reach}, and {_restriction(call)}"
    return _forbidden(call, role, why, _who_can(role))


def _restriction(call: Call) -> str:
    volume = users.volume_of(call.api.view(), call.access.volume)
    name = f"volume {volume.name}" if volume else "a volume that no longer exists"
    return f"this user is restricted to {name}"


def _who_can(role: Role) -> str:
    """Name who can make the request. Lifting the restriction is not advised, as it grants much more."""
    return f"ask a user who has at least the role {role} and is not restricted to a volume"


async def _check_inputs(call: Call, endpoint: Endpoint, role: Role) -> None:
    given: list[tuple[str, Declaration | None, Any]] = [
        (name, declaration, value)
        for name, declaration in url_inputs(endpoint).items()
        if (value := call.fields.get(name) or call.query.get(name))
    ]
    if endpoint.request or endpoint.plain_body:
        sent = await _decoded_body(call, endpoint)
        given += [(i.name, i.declaration, v) for i in body_inputs(endpoint) for v in i.values(sent)]
    elif endpoint.changes is None and (await call.body(any_type=True)).strip() not in (b"", b"{}"):
        given.append(("body", None, None))  # An extension's handler may read it in any way.
    for name, declaration, value in given:
        for what, reach in await _reached(call, name, declaration, value):
            if reach == "process":
                await check_own_processes(call, what, role)
            elif reach == "limit":
                _check_admin(call, f"{what[:200]} {NAMED[reach]}")
            elif reach != "volume":
                why = f"{what[:200]} {NAMED[reach]}, and this user is restricted to one volume"
                hint = "omit it, or ask a user without a volume restriction to make this request"
                raise _forbidden(call, role, why, hint)


async def _decoded_body(call: Call, endpoint: Endpoint) -> Any:
    if endpoint.request:
        return body.decode_object(await call.body())
    return msgspec.to_builtins(body.decode_as(endpoint.plain_body, await call.body()))


async def _reached(
    call: Call, name: str, declaration: Declaration | None, value: Any
) -> Iterable[tuple[str, Reach | None]]:
    """Return what one input names, each with its reach. The handler refuses a malformed value."""
    if declaration == "option-group":
        options = await _options_of_group(call, value) if isinstance(value, str) else ()
        return ((f"{each} in the group {value}", reach_of_option(each)) for each in options)
    if callable(declaration):
        return ((key, declaration(key)) for key in value) if isinstance(value, Mapping) else ()
    return [(f"the request's {name}", declaration)]


async def _options_of_group(call: Call, name: str) -> list[str]:
    """Return the options of every group with this name, whichever of them the command applies."""
    await call.api.linearizable(call.limits.catch_up_s)
    stored = model.read(call.api.view().reader, model.option_group_key(name), model.OptionGroup)
    return [
        *(await call.api.option_group_files()).get(name, ()),
        *call.api.option_table.groups.get(name, ()),
        *(stored.options if stored else ()),
    ]


def _forbidden(call: Call, role: Role, why: str, hint: str = CHANGE_ROLE) -> Forbidden:
    return Forbidden(
        f"user {call.user} may not do this: {why}",
        hint=hint,
        fields={"role": role, "user": call.user},
    )
