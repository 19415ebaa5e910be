"""user remove: delete a user, which invalidates the user's secret, sessions and API tokens."""

from gd2raft.commands.user_renew import user_named
from gd2raft.core import plan, users
from gd2raft.core.plan import Command, Ids, Plan, Request, Route, View
from gd2raft.core.security import api_tokens


class UserRemove(Request, frozen=True, kw_only=True):
    name: str


def plan_remove(view: View, request: UserRemove, ids: Ids) -> Plan:
    name = user_named(view, request.name).name
    return Plan(changes=(plan.delete(users.key_of(name)), *api_tokens.revoke_all(view, name)))


COMMAND = Command(
    name="user-remove",
    request=UserRemove,
    role="admin",
    plan=plan_remove,
    route=Route("DELETE", "/v1/users/{name}", 204, "none"),
    summary="Remove a user and revoke the user's access.",
)
