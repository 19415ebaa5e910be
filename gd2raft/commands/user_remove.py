"""user remove: delete a user, which invalidates the user's secret and sessions."""

from __future__ import annotations

from gd2raft.commands.user_renew import user_named
from gd2raft.core import plan, users
from gd2raft.core.plan import Command, Ids, Plan, Request, Route, View


class UserRemove(Request, frozen=True, kw_only=True):
    name: str


def plan_remove(view: View, request: UserRemove, ids: Ids) -> Plan:
    return Plan(changes=(plan.delete(users.key_of(user_named(view, request.name).name)),))


COMMAND = Command(
    name="user-remove",
    request=UserRemove,
    role="admin",
    plan=plan_remove,
    route=Route("DELETE", "/v1/users/{name}", 204, "none"),
    summary="Remove a user and revoke the user's access.",
)
