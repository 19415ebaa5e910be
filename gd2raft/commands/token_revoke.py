"""token revoke: delete an API token, so that no peer accepts it any longer."""

from gd2raft.core import plan
from gd2raft.core.plan import Command, Ids, NotFound, Plan, Request, Route, View
from gd2raft.core.security import api_tokens


class TokenRevoke(Request, frozen=True, kw_only=True):
    id: str


def plan_revoke(view: View, request: TokenRevoke, ids: Ids) -> Plan:
    if api_tokens.find(view, request.id) is None:
        # The message must not repeat the id, because the client may have sent the token itself.
        raise NotFound(
            "there is no API token with this id",
            hint="`gd2 token list` shows the ids",
            code="no-such-token",
        )
    return Plan(changes=(plan.delete(api_tokens.key_of(request.id)),))


COMMAND = Command(
    name="token-revoke",
    request=TokenRevoke,
    role="admin",
    plan=plan_revoke,
    route=Route("DELETE", "/v1/tokens/{id}", 204, "none"),
    summary="Revoke an API token.",
    audited=("id",),
)
