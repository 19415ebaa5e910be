"""Checks over REST: the replies are as described, and bad requests are refused."""

from __future__ import annotations

from typing import Any

import pytest
from rest_kit import Rest
from volumes_kit import V1, code_of, good, started

pytestmark = pytest.mark.fast

ROUTE = "/v1/volumes/{volume}"


def test_a_check_is_started_shown_and_stopped(rest: Rest) -> None:
    started(rest)
    assert good(rest, "GET", f"{V1}/check", f"{ROUTE}/check")["result"] == "never-checked"
    assert code_of(rest, "POST", f"{V1}/check/stop") == (400, "already-so")
    body = {"deep": True, "paths": ["/a/b", "/a/"]}
    report = good(rest, "POST", f"{V1}/check", f"{ROUTE}/check", body, 202)
    assert (report["result"], report["deep"], report["paths"]) == ("running", True, ["/a"])
    assert code_of(rest, "POST", f"{V1}/repair") == (409, "check-running")
    good(rest, "POST", f"{V1}/check/stop", f"{ROUTE}/check/stop")


def test_a_repair_checks_first_if_no_problem_is_known(rest: Rest) -> None:
    started(rest)
    assert good(rest, "POST", f"{V1}/repair", f"{ROUTE}/repair", {}, 202)["action"] == "check"


@pytest.mark.parametrize(
    ("body", "code"),
    [
        ({"paths": ["relative"]}, "bad-path"),
        ({"paths": ["/a/../../etc"]}, "bad-path"),
        ({"source": "node1:/b"}, "bad-path"),
        ({"paths": ["/a"], "source": "node1:/no/brick"}, "brick-not-found"),
        ({"rate-limit": -1}, "bad-rate"),
        ({"check": "shallow"}, "bad-check"),
    ],
)
def test_a_bad_repair_is_refused(rest: Rest, body: dict[str, Any], code: str) -> None:
    started(rest)
    assert code_of(rest, "POST", f"{V1}/repair", body)[1] == code


def test_a_schedule_is_set_shown_and_removed(rest: Rest) -> None:
    started(rest)
    path, route = f"{V1}/check-schedule", f"{ROUTE}/check-schedule"
    assert code_of(rest, "POST", path, {"deep": "yearly"}) == (400, "bad-schedule")
    good(rest, "POST", path, route, {"quick": "daily", "deep": "monthly", "at": "2:30"})
    schedule = good(rest, "GET", path, route)
    assert (schedule["deep"], schedule["at"], schedule["repair"]) == ("monthly", "02:30", False)
    assert rest.ask("DELETE", path).status == 204
    assert code_of(rest, "GET", path) == (404, "schedule-not-found")
