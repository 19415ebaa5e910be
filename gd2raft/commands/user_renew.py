"""user renew: issue a new secret for a user and invalidate the old one and all API tokens."""

from typing import Annotated

import msgspec

from gd2raft.core import plan, users
from gd2raft.core.plan import Command, Ids, NotFound, Plan, Request, Route, View
from gd2raft.core.security import api_tokens
from gd2raft.core.transactions.requests import ADDED, FOUND


class UserRenew(Request, frozen=True, kw_only=True):
    name: str
    public_key: Annotated[str, ADDED, FOUND] = ""
    wrapped: Annotated[str, ADDED, FOUND] = ""


def user_named(view: View, name: str) -> users.User:
    """Return the user with this name, or raise NotFound."""
    if (user := users.find(view, name)) is None:
        raise NotFound(
            f"there is no user {name[:80]}",
            hint="`gd2 user list` shows the users",
            code="no-such-user",
        )
    return user


def plan_renew(view: View, request: UserRenew, ids: Ids) -> Plan:
    user = msgspec.structs.replace(
        user_named(view, request.name),
        salt=ids.uuid(),
        public_key=request.public_key,
        wrapped=request.wrapped,
    )
    change = plan.put(view, users.key_of(user.name), user)
    return Plan(
        changes=(change, *api_tokens.revoke_all(view, user.name)), result={"user": user.name}
    )


COMMAND = Command(
    name="user-renew",
    request=UserRenew,
    role="admin",
    plan=plan_renew,
    route=Route("POST", "/v1/users/{name}/renew", 200, "user", internal=("public_key", "wrapped")),
    summary="Issue a new secret for a user and revoke the old one and the user's API tokens. "
    "The secret is returned only in this response.",
)
