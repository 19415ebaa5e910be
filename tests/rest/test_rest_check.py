"""Checks over REST: the replies are as described, and bad requests are refused."""

from typing import Any

import pytest
from check_kit import store_check
from rest_kit import OTHER, Rest
from volumes_kit import V1, code_of, good, started

from gd2raft.features.check import records, signatures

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


def checked(rest: Rest) -> str:
    """Store a check that has found the first brick damaged, and return the check's id."""
    volume = rest.api.view().volume("v1")
    return rest.do(lambda: store_check(rest.api, volume, next(iter(volume.bricks()))))


def plan_of(rest: Rest, **body: Any) -> Any:
    return good(rest, "POST", f"{V1}/repair/plan", f"{ROUTE}/repair/plan", body)


def test_the_plan_lists_the_actions_of_the_latest_check_and_changes_nothing(rest: Rest) -> None:
    started(rest)
    empty = plan_of(rest)
    assert (empty["check"], empty["actions"], empty["given-up"], empty["open"]) == ("", [], [], [])
    check, revision = checked(rest), rest.api.revision()
    plan = plan_of(rest)
    (action,) = plan["actions"]
    assert (plan["volume"], plan["check"], plan["given-up"], plan["open"]) == ("v1", check, [], [])
    assert (action["path"], action["action"], action["bricks"]) == ("/file", "data", ["node1:/b1"])
    assert "node1:/b1" in action["text"] and not action["gives-up"]
    assert plan_of(rest, paths=["/other"])["actions"] == []
    assert rest.api.revision() == revision


@pytest.mark.parametrize(
    ("body", "refusal"),
    [
        ({"paths": ["relative"]}, (400, "bad-path")),
        ({"paths": ["/a/../../etc"]}, (400, "bad-path")),
        ({"paths": [f"/{number}" for number in range(201)]}, (400, "bad-path")),
        ({"source": "node1:/b1"}, (400, "bad-path")),
        ({"paths": ["/a"], "source": "node1:/no/brick"}, (404, "brick-not-found")),
        ({"paths": ["/a"], "source": "stranger:/b1"}, (404, "brick-not-found")),
    ],
)
def test_a_plan_for_a_bad_path_or_source_is_refused(
    rest: Rest, body: dict[str, Any], refusal: tuple[int, str]
) -> None:
    started(rest)
    assert code_of(rest, "POST", f"{V1}/repair/plan", body) == refusal


def test_a_repair_with_the_id_of_an_earlier_check_is_refused(rest: Rest) -> None:
    started(rest)
    outdated, latest = checked(rest), checked(rest)
    assert code_of(rest, "POST", f"{V1}/repair", {"check-id": outdated}) == (400, "bad-check")
    report = good(rest, "POST", f"{V1}/repair", f"{ROUTE}/repair", {"check-id": latest}, 202)
    assert report["action"] == "repair"


def test_a_schedule_is_set_shown_and_removed(rest: Rest) -> None:
    started(rest)
    path, route = f"{V1}/check-schedule", f"{ROUTE}/check-schedule"
    assert code_of(rest, "POST", path, {"deep": "yearly"}) == (400, "bad-schedule")
    good(rest, "POST", path, route, {"quick": "daily", "deep": "monthly", "at": "2:30"})
    schedule = good(rest, "GET", path, route)
    assert (schedule["deep"], schedule["at"], schedule["repair"]) == ("monthly", "02:30", False)
    assert rest.ask("DELETE", path).status == 204
    assert code_of(rest, "GET", path) == (404, "schedule-not-found")


def test_signatures_are_evidence_only_until_bitrot_detection_is_turned_off(rest: Rest) -> None:
    started(rest)
    holding = []
    for action in ("enable", "disable", "enable"):
        assert rest.ask("POST", f"{V1}/bitrot/{action}").status == 200
        view = rest.api.view()
        holding += [signatures.hold(view, volume) for volume in view.volumes()]
    assert holding == [True, False, False]


def start_after_a_crash(rest: Rest) -> None:
    assert code_of(rest, "POST", f"{V1}/check", {"automatic": True}) == (400, "bad-check")
    due = records.Due(volume="v1", id="due", cause="crash", since=1.0, crashed=(OTHER,))
    rest.do(lambda: rest.api.put(f"{records.DUE}v1", due))
    report = good(rest, "POST", f"{V1}/check", f"{ROUTE}/check", {"automatic": True}, 202)
    assert (report["result"], report["cause"]) == ("running", "crash")


def test_an_automatic_check_gives_way_to_a_plan_that_was_shown_before_it(rest: Rest) -> None:
    started(rest)
    body = {"check-id": checked(rest)}
    start_after_a_crash(rest)
    report = good(rest, "POST", f"{V1}/repair", f"{ROUTE}/repair", body, 202)
    assert (report["action"], report["cause"], report["due"]) == ("repair", "", "crash")
    assert code_of(rest, "POST", f"{V1}/check", {"automatic": True}) == (409, "check-running")


def test_an_automatic_check_that_was_stopped_is_no_longer_due(rest: Rest) -> None:
    started(rest)
    start_after_a_crash(rest)
    assert good(rest, "POST", f"{V1}/check/stop", f"{ROUTE}/check/stop")["due"] == ""
