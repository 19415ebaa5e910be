"""Users with roles: their permissions and their secrets."""

import time

import pytest
from rest_kit import SECRET, Rest
from users_kit import added, asking

from gd2cli.transport.token import bearer, request_hash
from gd2raft.core import users
from gd2raft.core.users import ROLES, USERS, User
from gd2raft.rest.v1.accounts import secret_of

pytestmark = pytest.mark.fast


@pytest.fixture
def pool(rest: Rest) -> Rest:
    assert rest.create("v1").status == rest.create("v2").status == 201
    return rest


def test_every_route_that_changes_something_declares_its_role(rest: Rest) -> None:
    silent = [e.name for e in rest.server.endpoints if e.method != "GET" and e.role is None]
    assert silent == ["log-in"]  # anybody may try


def test_routes_that_delete_detach_or_hand_out_keys_need_an_admin(rest: Rest) -> None:
    takes = {e.name: e.least_role for e in rest.server.endpoints}
    for name in (
        *("volume-delete", "peer-remove", "peer-add", "peers-add", "peer-replace", "device-remove"),
        *("cluster-export", "webhook-list", "user-add", "user-list", "cluster-set"),
    ):
        assert takes[name] == "admin", name
    for name in ("volume-create", "volume-set", "volume-stop", "heal", "rebalance-start"):
        assert takes[name] == "operator", name
    assert takes["volume-get"] == takes["placement"] == "viewer"


@pytest.mark.parametrize("role", ROLES)
def test_a_role_has_exactly_its_permissions(pool: Rest, role: str) -> None:
    ask = added(pool, "ann", role)
    rank = ROLES.index(role)  # type: ignore[arg-type]
    assert ask("GET", "/v1/volumes").status == 200
    changed = ask("POST", "/v1/volumes/v1/options", {"options": {"features.shard": "on"}})
    assert changed.status == (200 if rank >= 1 else 403)
    deleted = ask("DELETE", "/v1/volumes/v2")
    assert deleted.status == (204 if rank >= 2 else 403)
    if rank < 2:
        assert deleted.error["fields"]["role"] == "admin"
        assert "requires the role admin" in deleted.error["message"]
    assert pool.log.lines[-1]["user"] == "ann"


def test_a_user_of_one_volume_sees_and_changes_nothing_else(pool: Rest) -> None:
    ask = added(pool, "bob", "admin", "v1")
    assert [v["name"] for v in ask("GET", "/v1/volumes").json] == ["v1"]
    assert ask("GET", "/v1/volumes/v1").status == 200
    assert ask("GET", "/v1/health").json["volumes"] == 1
    assert {e["volume"] for e in ask("GET", "/v1/events").json} <= {"v1"}
    for method, path, body in (
        ("GET", "/v1/volumes/v2", None),
        ("GET", "/v1/volumes/nothing", None),
        ("GET", "/v1/events?volume=v2", None),
        ("GET", "/v1/peers", None),
        ("GET", "/v1/watch", None),
        ("POST", "/v1/volumes", {"name": "v3", "bricks": ["node1:/etc"]}),
        ("POST", "/v1/volumes/v1/expand", {"bricks": ["node1:/etc"]}),
        ("POST", "/v1/users", {"name": "eve", "role": "admin"}),
    ):
        assert ask(method, path, body).status == 403, path
    assert ask("DELETE", "/v1/volumes/v1").status == 204
    assert pool.create("v1").status == 201
    assert ask("GET", "/v1/volumes/v1").status == 403, "another volume of that name is not theirs"


def test_a_secret_is_revoked_when_it_is_renewed_or_its_user_is_removed(pool: Rest) -> None:
    old = added(pool, "ann", "viewer")
    answer = pool.ask("POST", "/v1/users/ann/renew", {})
    new = asking(pool, "ann", answer.json["secret"])
    assert old("GET", "/v1/volumes").status == 401 and new("GET", "/v1/volumes").status == 200
    assert pool.ask("DELETE", "/v1/users/ann").status == 204
    assert new("GET", "/v1/volumes").status == 401
    again = added(pool, "ann", "viewer")
    assert new("GET", "/v1/volumes").status == 401 and again("GET", "/v1/volumes").status == 200


def test_a_user_cannot_impersonate_another(pool: Rest) -> None:
    secret = pool.ask("POST", "/v1/users", {"name": "ann", "role": "viewer"}).json["secret"]
    added(pool, "bob", "admin")
    assert asking(pool, "bob", secret)("GET", "/v1/volumes").status == 401
    assert asking(pool, "gd2", secret)("GET", "/v1/volumes").status == 401
    assert asking(pool, "ann", SECRET.decode())("GET", "/v1/volumes").status == 401


def test_the_state_does_not_reveal_a_secret(pool: Rest) -> None:
    secret = pool.ask("POST", "/v1/users", {"name": "ann", "role": "viewer"}).json["secret"]
    kept = b"".join(item.value for _, item in pool.api.state.list(""))
    assert b"ann" in kept and secret.encode() not in kept
    assert "secret" not in pool.get("/v1/users").json[0]
    assert secret not in str(pool.log.lines)


@pytest.mark.parametrize("name", ["gd2", "anonymous", "", "a b", "../x", "é", "x" * 65])
def test_a_name_that_logs_or_tokens_reserve_is_refused(pool: Rest, name: str) -> None:
    answer = pool.ask("POST", "/v1/users", {"name": name, "role": "viewer"})
    assert answer.status == 400 and answer.error["fields"]["code"] == "bad-name"


def test_the_dashboard_knows_its_users_permissions(pool: Rest) -> None:
    body = {"name": "ann", "role": "operator", "volume": "v1"}
    secret = pool.ask("POST", "/v1/users", body).json["secret"]
    wish = {"user": "ann", "secret": secret}
    answer = pool.ask("POST", "/ui/session", wish, token=None)
    cookie = {"Cookie": answer.headers["set-cookie"].partition(";")[0]}
    session = pool.get("/ui/session", token=None, headers=cookie).json
    assert (session["user"], session["role"], session["volume"]) == ("ann", "operator", "v1")
    refused = pool.ask("DELETE", "/v1/volumes/v1", token=None, headers=cookie)
    assert refused.status == 403
    assert pool.ask("DELETE", "/ui/session", token=None, headers=cookie).status == 204
    pool.ask("POST", "/v1/users/ann/renew", {})
    assert pool.get("/v1/volumes/v1", token=None, headers=cookie).status == 401


def signed(name: str, secret: str, ago_s: int = 0) -> str:
    """Sign a request as gd2 does."""
    return bearer(name, secret.encode(), "GET", "/v1/volumes", int(time.time()) - ago_s)


def test_a_users_key_survives_a_change_of_the_pools_secret_but_keys_derived_from_it_do_not(
    rest: Rest, monkeypatch: pytest.MonkeyPatch
) -> None:
    ann, bob = (
        rest.ask("POST", "/v1/users", {"name": name, "role": "viewer"}).json["secret"]
        for name in ("ann", "bob")
    )
    record = users.find(rest.api.view(), "ann")
    assert record is not None
    assert asking(rest, "ann", record.public_key)("GET", "/v1/volumes").status == 401
    monkeypatch.setattr(rest.api, "secret", lambda: b"0" * 64)
    assert rest.get("/v1/volumes", token=signed("ann", ann)).status == 200
    assert rest.ask("POST", "/ui/session", {"user": "ann", "secret": ann}, token=None).status == 200
    assert (
        "no longer sign with HS256"
        in asking(rest, "ann", ann)("GET", "/v1/volumes").error["message"]
    )
    for token in (
        signed("ann", bob),
        signed("gd2", ann),
        signed("ann", ann, 400),
        signed("ann", ann, -400),
        signed("ann", ann)[:-9],
    ):
        assert rest.get("/v1/volumes", token=token).status == 401


def test_a_user_without_a_public_key_keeps_working(rest: Rest) -> None:
    """Release 0.2.0 stored such users."""
    user = User(name="ann", role="viewer", salt="salt")
    rest.do(lambda: rest.api.put(USERS + user.name, user))
    secret = secret_of(rest.api.secret(), user).decode()
    assert len(secret) == 64 and rest.get("/v1/volumes", token=signed("ann", secret)).status == 200


def test_a_bound_token_is_valid_only_for_its_own_request(pool: Rest) -> None:
    path, body = "/v1/volumes/v1/options", b'{"options": {"features.shard": "on"}}'
    token = bearer("gd2", SECRET, "POST", path, int(time.time()), rsh=request_hash("", "k", body))

    def sent(target: str, data: bytes, key: str) -> int:
        return pool.ask("POST", target, data, token=token, headers={"Idempotency-Key": key}).status

    assert sent(path, body.replace(b"shard", b"worm"), "k") == 401
    assert sent(path, body, "again") == sent(f"{path}?timeout=1", body, "k") == 401
    assert "different body" in pool.log.lines[-1]["refused"]
    assert sent(path, body, "k") == 200
