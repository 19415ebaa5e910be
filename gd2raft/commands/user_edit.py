"""user set: change a user's role or volume. The user's secret stays valid."""

from msgspec.structs import replace

from gd2raft.commands import lookup
from gd2raft.commands.user_renew import user_named
from gd2raft.core import plan, users
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View


class UserEdit(Request, frozen=True, kw_only=True):
    """A field that is left out stays unchanged. An empty `volume` grants access to all volumes."""

    name: str
    role: users.Role | None = None
    volume: str | None = None


def plan_edit(view: View, request: UserEdit, ids: Ids) -> Plan:
    user = user_named(view, request.name)
    if request.role is None and request.volume is None:
        raise Refused(
            "no change was specified", hint="specify a role, a volume or both", code="bad-request"
        )
    user = replace(user, role=request.role or user.role)
    if request.volume is not None:
        user = replace(user, volume=request.volume and lookup.volume(view, request.volume).id)
    change = plan.put(view, users.key_of(user.name), user)
    return Plan(changes=(change,), result={"user": user.name})


COMMAND = Command(
    name="user-edit",
    request=UserEdit,
    role="admin",
    plan=plan_edit,
    route=Route("POST", "/v1/users/{name}", 204, "none"),
    summary="Change a user's role, or the volume that the user is restricted to.",
    audited=("volume",),
)
