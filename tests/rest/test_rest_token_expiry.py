"""Health warns before an API token expires."""

import time

import pytest
from msgspec.structs import replace
from rest_kit import Rest
from users_kit import added

from gd2raft.core.security import api_tokens
from gd2raft.core.security.api_tokens import DAY_S

pytestmark = pytest.mark.fast


def test_a_lasting_token_is_reported_around_its_expiry_until_it_is_revoked(rest: Rest) -> None:
    def reported() -> list[str]:
        found = rest.get("/v1/health").json["findings"]
        return [each["what"] for each in found if each["code"] == "TOKEN_EXPIRES"]

    def aged(lifetime_days: int, left_days: int) -> list[str]:
        expires = time.time() + left_days * DAY_S
        record = replace(token, expires=expires, created=expires - lifetime_days * DAY_S)
        rest.do(lambda: rest.api.put(api_tokens.key_of(token.id), record))
        return reported()

    added(rest, "ann", "viewer")
    rest.ask("POST", "/v1/tokens", {"user": "ann"})
    (token,) = api_tokens.all_tokens(rest.api.view())
    assert aged(90, 22) == aged(14, 13) == aged(1, -1) == aged(90, -31) == []
    assert aged(90, 20) == [f"API token {token.id} expires in 20 days"]
    assert aged(90, -3) == [f"API token {token.id} expired 3 days ago"]
    rest.ask("DELETE", f"/v1/tokens/{token.id}")
    assert reported() == []
