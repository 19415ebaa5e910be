"""Alerts over REST: the replies are as described, and URLs are for no one to read. Nothing is sent."""

import pytest
from rest_kit import Rest
from users_kit import added
from volumes_kit import code_of, good

from gd2raft.core import model
from gd2raft.core.keyspace import hide_secrets
from gd2raft.features.alerts import records

pytestmark = pytest.mark.fast

RECEIVERS, HEARTBEAT = "/v1/alerts/receivers", "/v1/alerts/heartbeat"
URL = "https://example.com/hush"


def test_receivers_get_names_and_no_url_is_shown(rest: Rest) -> None:
    assert code_of(rest, "POST", "/v1/alerts/test", {}) == (404, "no-such-receiver")
    made = [good(rest, "POST", RECEIVERS, RECEIVERS, {"url": f"json://hush/{n}"}) for n in "ab"]
    assert [each["name"] for each in made] == ["json", "json-2"]
    assert code_of(rest, "POST", RECEIVERS, {"url": "json://hush/a"}) == (409, "receiver-exists")
    assert rest.ask("POST", HEARTBEAT, {"url": URL}).status == 204
    assert rest.ask("DELETE", f"{RECEIVERS}/json").status == 204
    listed = good(rest, "GET", "/v1/alerts", "/v1/alerts")
    assert listed == {"receivers": made[1:], "heartbeat": {"enabled": True, "error": ""}}
    assert "hush" not in str([listed, rest.get("/v1/events").json, rest.log.lines])


@pytest.mark.parametrize("path", [RECEIVERS, HEARTBEAT])
@pytest.mark.parametrize("url", ["", "hush", "[hidden]", URL + "\n", URL * 200], ids=len)
def test_a_malformed_url_is_refused_without_being_quoted(rest: Rest, path: str, url: str) -> None:
    answer = rest.ask("POST", path, {"url": url})
    assert answer.error["fields"]["code"] == "bad-url" and "hush" not in str(answer.json)


@pytest.mark.parametrize(("role", "volume"), [("operator", ""), ("admin", "v1")])
def test_only_an_unrestricted_administrator_has_access(rest: Rest, role: str, volume: str) -> None:
    rest.create("v1")
    ask = added(rest, "ann", role, volume)
    routes = [each for each in rest.server.endpoints if each.name.startswith("alert-")]
    assert [ask(each.method, each.path.format(name="a")).status for each in routes] == [403] * 6


def test_an_export_without_secrets_has_no_url() -> None:
    for record in (records.Receiver(name="a", url=URL), records.Heartbeat(url=URL)):
        assert b"hush" not in model.dump(hide_secrets(record, str))
