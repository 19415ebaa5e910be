"""SMB shares over REST: the replies are as described, and only administrators change anything."""

import pytest
from rest_kit import Rest
from users_kit import added
from volumes_kit import code_of, good

from gd2raft.features.share.commands.nt_hash import nt_hash

pytestmark = pytest.mark.fast

USERS, GROUPS, SHARES = "/v1/smb/users", "/v1/smb/groups", "/v1/smb/shares"


def test_shares_and_users_are_listed_without_a_password(rest: Rest) -> None:
    share = {"name": "Büro 1", "volume": "v1", "users": ["ann"]}
    assert good(rest, "GET", "/v1/smb", "/v1/smb")["addresses"] == []
    assert code_of(rest, "POST", SHARES, share) == (400, "not-set-up")
    rest.create("v1")
    rest.ask("POST", "/v1/volumes/v1/start")
    setup = rest.ask("POST", "/v1/smb/setup", {"addresses": ["192.0.2.50/24"], "force": True})
    assert setup.status == 204, setup.body
    ann = good(rest, "POST", USERS, USERS, {"name": "ann", "password": "hush"})
    assert rest.ask("POST", f"{USERS}/ann/password", {"password": "hush\n"}).status == 400
    assert good(rest, "GET", USERS, USERS) == [ann]
    made = good(rest, "POST", SHARES, SHARES, share)
    changed = good(rest, "POST", f"{SHARES}/b%C3%BCro%201", f"{SHARES}/{{name}}", {"users": []})
    assert good(rest, "GET", SHARES, SHARES) == [changed] == [made | {"users": []}]
    good(rest, "POST", GROUPS, GROUPS, {"name": "staff"})
    staff = good(rest, "POST", f"{GROUPS}/staff", f"{GROUPS}/{{name}}", {"members": ["ann"]})
    assert good(rest, "GET", GROUPS, GROUPS) == [staff] and staff["members"] == ["ann"]
    shown = str([ann, rest.get("/v1/events").json, rest.log.lines])
    assert "hush" not in shown and nt_hash("hush") not in shown


@pytest.mark.parametrize(("role", "volume"), [("operator", ""), ("admin", "v1")])
def test_only_an_unrestricted_administrator_manages_shares(
    rest: Rest, role: str, volume: str
) -> None:
    rest.create("v1")
    ask = added(rest, "ann", role, volume)
    routes = [each for each in rest.server.endpoints if each.name.startswith("share-")]
    allowed = {r.name for r in routes if ask(r.method, r.path.format(name="a")).status != 403}
    assert len(routes) == 15 and allowed == (set() if volume else {"share-list", "share-status"})
