"""The REST representation of API tokens, and the route that lists them."""

import secrets
import time
from datetime import UTC, datetime

from gd2raft.core import model
from gd2raft.core.plan import NotFound
from gd2raft.core.security import api_tokens
from gd2raft.rest.backend import Done
from gd2raft.rest.call import Call
from gd2raft.rest.pages import paged
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import PAGED, Routes
from gd2raft.rest.schemas import Shape
from gd2raft.rest.v1.accounts import check_private

ROUTES = Routes()


class ApiTokenInfo(Shape, frozen=True, kw_only=True, omit_defaults=True):
    """An API token. `token` is returned only when it is created."""

    id: str
    user: str
    description: str
    created: datetime
    expires: datetime
    expired: bool
    token: str = ""


def token_info(record: api_tokens.ApiToken, token: str = "") -> ApiTokenInfo:
    return ApiTokenInfo(
        id=record.id,
        user=record.user,
        description=record.description,
        created=datetime.fromtimestamp(record.created, UTC),
        expires=datetime.fromtimestamp(record.expires, UTC),
        expired=time.time() >= record.expires,
        token=token,
    )


def make_token(call: Call) -> dict[str, str]:
    """Generate a token, which stays in `call`, and return the request field with its digest."""
    check_private(call)
    call.new_secret = api_tokens.PREFIX + secrets.token_hex(32)
    return {"digest": api_tokens.digest_of(call.new_secret)}


def with_token(call: Call, view: model.View, done: Done) -> tuple[ApiTokenInfo, str, int]:
    """Build the response to the command that created a token."""
    if (record := api_tokens.matching(view, call.new_secret)) is None:
        raise NotFound(
            "the token was created, but it was sent in an earlier response and is not stored",
            hint=f"run `gd2 token revoke {done.result.get('token')}`, and create another token",
            code="gone-since",
            http=410,
        )
    return token_info(record, call.new_secret), record.id, 0


@ROUTES.read("GET /v1/tokens", "token-list", list[ApiTokenInfo], role="admin", parameters=PAGED)
async def list_tokens(call: Call) -> Reply:
    """List the API tokens, without the tokens themselves."""
    view = call.view()
    current = (each for each in api_tokens.all_tokens(view) if api_tokens.owner(view, each))
    page, headers = paged(call, current, lambda each: each.id)
    return Reply(body=[token_info(each) for each in page], headers=headers)
