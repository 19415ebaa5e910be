"""API tokens: what they may do, and everything that revokes them."""

from types import SimpleNamespace

import pytest
from rest_kit import Rest

from gd2raft.core import model
from gd2raft.core.security import api_tokens
from gd2raft.rest.v1 import accounts

pytestmark = pytest.mark.fast

THROUGH_A_PROXY = {"X-Forwarded-Proto": "http"}


@pytest.fixture(autouse=True)
def planning_time(monkeypatch: pytest.MonkeyPatch) -> None:
    """Commands are planned at the time 0 here, so the daemon's clock starts there too."""
    monkeypatch.setattr(accounts, "time", SimpleNamespace(time=lambda: 0.0))


def issued(rest: Rest, role: str = "viewer", volume: str = "", **more: object) -> dict[str, str]:
    rest.ask("POST", "/v1/users", {"name": "ann", "role": role, "volume": volume})
    answer = rest.ask("POST", "/v1/tokens", {"user": "ann", **more})
    assert answer.status == 201, answer.body
    return answer.json


def test_a_token_has_the_permissions_of_its_user(rest: Rest) -> None:
    assert rest.create("v1").status == rest.create("v2").status == 201
    token = issued(rest, "operator", "v1")["token"]
    who = rest.get("/v1/whoami", token=token).json
    assert who == {"name": "ann", "role": "operator", "volume": "v1"}
    assert [v["name"] for v in rest.get("/v1/volumes", token=token).json] == ["v1"]
    assert rest.ask("POST", "/v1/volumes/v1/start", {}, token=token).status == 200
    assert rest.ask("POST", "/v1/tokens", {"user": "ann"}, token=token).status == 403


def test_a_token_is_neither_stored_nor_listed_nor_logged(rest: Rest) -> None:
    made = issued(rest, description="backups")
    token = made.pop("token")
    assert rest.get("/v1/volumes", token=token).status == 200
    assert rest.get("/v1/tokens").json == [made]
    stored = b"".join(item.value for _, item in rest.api.state.list(""))
    assert token[-32:] not in stored.decode() + str(rest.log.lines)
    for wrong in (token[:-1], token + "0", api_tokens.PREFIX + api_tokens.digest_of(token)):
        assert rest.get("/v1/volumes", token=wrong).status == 401


@pytest.mark.parametrize(
    "route", ["DELETE /v1/tokens/{id}", "DELETE /v1/users/ann", "POST /v1/users/ann/renew"]
)
def test_a_token_stops_working_when_it_or_its_user_is_revoked(rest: Rest, route: str) -> None:
    made = issued(rest)
    method, path = route.format(**made).split()
    assert rest.ask(method, path, {} if method == "POST" else None).status < 300
    assert not rest.api.state.list(api_tokens.TOKENS)
    issued(rest)
    assert "does not know" in rest.get("/v1/volumes", token=made["token"]).error["message"]


def test_an_expired_token_says_so(rest: Rest, monkeypatch: pytest.MonkeyPatch) -> None:
    made = issued(rest, lifetime=60)
    record = api_tokens.find(rest.api.view(), made["id"])
    assert record.expires - record.created == 60
    monkeypatch.setattr(accounts.time, "time", lambda: record.expires - 1)
    assert rest.get("/v1/volumes", token=made["token"]).status == 200
    monkeypatch.setattr(accounts.time, "time", lambda: record.expires)
    assert "has expired" in rest.get("/v1/volumes", token=made["token"]).error["message"]


def test_a_token_is_neither_issued_nor_accepted_where_others_can_read_it(rest: Rest) -> None:
    token = issued(rest)["token"]
    for answer in (
        rest.get("/v1/volumes", token=token, headers=THROUGH_A_PROXY),
        rest.ask("POST", "/v1/tokens", {"user": "ann"}, headers=THROUGH_A_PROXY),
    ):
        assert (answer.status, answer.error["fields"]["code"]) == (403, "needs-https")


@pytest.mark.parametrize(
    ("body", "status"),
    [
        ({"user": "gd2"}, 400),
        ({"user": "bob"}, 404),
        ({"user": "ann", "lifetime": 0}, 400),
        ({"user": "ann", "lifetime": 10**12}, 400),
        ({"user": "ann", "digest": "0" * 64}, 400),
    ],
)
def test_a_bad_request_creates_no_token(rest: Rest, body: dict, status: int) -> None:
    rest.ask("POST", "/v1/users", {"name": "ann", "role": "viewer"})
    assert rest.ask("POST", "/v1/tokens", body).status == status
    assert rest.get("/v1/tokens").json == []


def test_metrics_can_require_a_user_of_the_whole_pool(rest: Rest) -> None:
    assert rest.get("/metrics", token=None).status == 200
    options = model.GlobalOptions(options={"rest.metrics": "token"})
    rest.do(lambda: rest.api.put(model.GLOBAL_OPTIONS, options))
    assert rest.get("/metrics", token=None).status == 401
    assert rest.get("/metrics", token=issued(rest)["token"]).status == 200
    rest.ask("DELETE", "/v1/users/ann")
    rest.create("v1")
    assert rest.get("/metrics", token=issued(rest, volume="v1")["token"]).status == 403


def test_the_root_redirects_to_the_dashboard(rest: Rest) -> None:
    answer = rest.get("/", token=None)
    assert (answer.status, answer.headers["location"]) == (302, "/ui")
