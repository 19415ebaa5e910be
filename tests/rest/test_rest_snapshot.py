"""Snapshots over REST: the replies are as described, and have GlusterD2's fields."""

import pytest
from rest_kit import PEER, Rest
from volumes_kit import V1, bricks_of, code_of, good, started

from gd2raft.queries.kind import Answered

pytestmark = pytest.mark.fast

ALL, S1, ONE = "/v1/snapshots", "/v1/snapshots/s1", "/v1/snapshots/{snapshot}"
CREATE = {"volname": "v1", "snapname": "s1", "description": "first"}


def test_a_snapshot_is_created_served_cloned_restored_and_deleted(rest: Rest) -> None:
    started(rest)
    made = good(rest, "POST", ALL, ALL, CREATE, 201)
    assert (made["parentname"], made["snapinfo"]["name"]) == ("v1", "s1")
    assert good(rest, "GET", f"{ALL}?volume=v1", ALL) == [{"parentname": "v1", "snaps": [made]}]
    assert good(rest, "GET", f"{ALL}/{made['id']}", ONE) == made
    assert rest.get(V1).json["snap-list"] == ["s1"]
    active = good(rest, "POST", f"{S1}/activate", f"{ONE}/activate")
    assert (active["active"], active["snapinfo"]["state"]) == (True, "Started")
    assert code_of(rest, "POST", f"{S1}/activate") == (400, "already-so")
    assert good(rest, "POST", f"{S1}/deactivate", f"{ONE}/deactivate") == made
    assert good(rest, "POST", f"{S1}/clone", f"{ONE}/clone", {"clonename": "c"}, 201)["name"] == "c"

    rest.ask("POST", f"{V1}/options", {"options": {"performance.io-cache": "on"}})
    rest.ask("POST", f"{V1}/stop")
    preview = good(rest, "GET", f"{S1}/restore", f"{ONE}/restore")
    assert preview["options"] == [
        {"name": "performance.io-cache", "current": "on", "restored": None}
    ]
    assert (
        "performance.io-cache"
        not in good(rest, "POST", f"{S1}/restore", f"{ONE}/restore")["options"]
    )
    assert rest.ask("DELETE", S1).status == 204
    assert code_of(rest, "GET", S1) == (404, "snapshot-not-found")


def test_the_status_distinguishes_an_offline_brick_from_an_unresponsive_peer(rest: Rest) -> None:
    body = {"name": "v1", "bricks": ["node1:/b", "node2:/b"], "force": True}
    bricks = bricks_of(rest.ask("POST", "/v1/volumes", body).json)
    rest.ask("POST", f"{V1}/start")
    rest.ask("POST", ALL, CREATE)
    own = {brick["id"]: {"size": 64 << 20} for brick in bricks if brick["peer-id"] == PEER}
    rest.api.answers[PEER] = Answered(value=own)
    rows = good(rest, "GET", f"{S1}/status", f"{ONE}/status")["snapbrickstatus"]
    wanted = [(True, "64.00m") if brick["id"] in own else (False, "") for brick in bricks]
    assert [(row["brick"]["known"], row["lvs-data"]["lvsize"]) for row in rows] == wanted
    assert len(set(wanted)) == 2


@pytest.mark.parametrize("field", ["survey", "suffix", "periods"])
def test_a_client_cannot_supply_what_the_daemon_discovers(rest: Rest, field: str) -> None:
    started(rest)
    assert "cannot be set" in rest.ask("POST", ALL, {**CREATE, field: {}}).error["message"]


def test_settings_and_schedules_keep_the_fields_that_are_left_out(rest: Rest) -> None:
    started(rest)
    config = f"{ALL}/config"
    good(rest, "POST", config, config, {"auto-delete": True})
    good(rest, "POST", config, config, {"volume": "v1", "snap-max-hard-limit": 50})
    found = good(rest, "GET", config, config)
    assert (found["auto-delete"], found["volumes"][0]["effective-soft-limit"]) == (True, 45)

    path, route = f"{V1}/snapshot-schedule", "/v1/volumes/{volume}/snapshot-schedule"
    assert code_of(rest, "GET", path) == (404, "schedule-not-found")
    good(rest, "POST", path, route, {"hourly": 24, "at": "2:30"})
    good(rest, "POST", path, route, {"daily": 7})
    schedule = good(rest, "GET", path, route)
    assert (schedule["hourly"], schedule["daily"], schedule["at"]) == (24, 7, "02:30")
    assert good(rest, "GET", "/v1/snapshot-schedules", "/v1/snapshot-schedules") == [schedule]
    assert rest.ask("DELETE", path).status == 204
    assert code_of(rest, "DELETE", path) == (404, "schedule-not-found")
