"""GET /v1/health, and codes that are muted."""

import pytest
from rest_kit import OTHER, PEER, Rest

from gd2raft.core import model
from gd2raft.core.findings import ASKED_MAX, catalog
from gd2raft.core.monitoring.conditions import MACHINE, POOL, Condition, Conditions, key_of
from gd2raft.core.monitoring.report.brief import EXAMPLES_MAX
from gd2raft.core.pool import new_pool
from gd2raft.core.volumes.brick_facts import BrickFacts
from gd2raft.rest.backend import PeerReports


def health(rest: Rest) -> dict:
    closed = new_pool.records(rest.api.view().cluster().id, model.OP_VERSION)[model.CLUSTER]
    rest.do(lambda: rest.api.put(model.CLUSTER, closed))
    answer = rest.get("/v1/health")
    assert answer.status == 200, answer.body
    # Every pool of two has this notice.
    findings = [f for f in answer.json["findings"] if f["code"] != "TWO_SERVERS"]
    return answer.json | {"findings": findings}


def offline(rest: Rest) -> None:
    """Create a started volume whose only brick is not running."""
    brick = rest.create().json["subvols"][0]["bricks"][0]
    assert rest.ask("POST", "/v1/volumes/v1/start").status == 200
    down = Condition(
        code="BRICK_OFFLINE", name=brick["path"], volume="v1", brick=brick["id"], why="exited"
    )
    rest.do(lambda: rest.api.put(key_of(PEER), Conditions(found=(down,))))


def test_a_pool_without_problems_is_healthy_and_has_its_counts(rest: Rest):
    assert health(rest) == {
        "healthy": True, "peers": 2, "volumes": 0, "started": 0, "findings": [], "acknowledged": [], "muted": [], "mutes": [],
        "upgrade": {}, "versions": {"node1": "", "node2": ""}, "volume-states": {},
    }  # fmt: skip


def test_a_finding_has_a_subject_a_severity_and_a_remedy(rest: Rest):
    rest.api.pids = {PEER: 1}
    (found,) = health(rest)["findings"]
    assert found == {
        "code": "PEER_OFFLINE",
        "severity": "warning",
        "what": f"peer node2 ({OTHER}) is offline",
        "do": catalog()["PEER_OFFLINE"].do.removesuffix(".")
        + " with the command below. If node2 is lost for good, install a new machine with the disks "
        "that still work, and run `gd2 peer replace node2 NEWHOST`. To continue without it, run "
        "`gd2 peer detach node2 force`.",
        "about": {"kind": "peer", "name": "node2", "peer-id": OTHER, "volume": ""},
        "since": health(rest)["findings"][0]["since"],
        "since-exact": False,
        "command": "ssh node2 systemctl restart gd2raft",
        "id": health(rest)["findings"][0]["id"],
        "cause": "",
        "volumes": [],
    }


def test_a_muted_code_does_not_count_until_it_is_unmuted(rest: Rest):
    rest.api.pids = {PEER: 1}
    assert rest.ask("POST", "/v1/health/mutes/PEER_OFFLINE").status == 204
    report = health(rest)
    assert report["healthy"] and not report["findings"]
    assert [f["code"] for f in report["muted"]] == ["PEER_OFFLINE"]
    assert report["mutes"] == [{"code": "PEER_OFFLINE", "until": None}]
    assert rest.ask("DELETE", "/v1/health/mutes/PEER_OFFLINE").status == 204
    assert not health(rest)["healthy"]
    assert rest.ask("DELETE", "/v1/health/mutes/PEER_OFFLINE").status == 404


def test_an_acknowledgement_covers_only_the_notices_that_it_names(rest: Rest):
    def notices(where: str) -> list[str]:
        return [f["what"] for f in rest.get("/v1/health").json[where] if f["code"] == code]

    code = "PASSWORD_IN_CLEAR"
    for name in "a", "b":
        assert rest.create(name, options={"auth.allow": "10.*"}).status == 201
        assert rest.ask("POST", f"/v1/volumes/{name}/start").status == 200
    first, second = notices("findings")
    assert rest.ask("POST", f"/v1/health/mutes/{code}", {"notices": [first]}).status == 204
    assert [*map(notices, ("acknowledged", "findings", "muted"))] == [[first], [second], []]
    assert rest.ask("DELETE", f"/v1/health/mutes/{code}").status == 204
    assert notices("findings") == [first, second]
    assert rest.ask("POST", "/v1/health/mutes/PEER_OFFLINE", {"notices": [first]}).status == 400


def test_a_mute_expires(rest: Rest):
    # the plans of these tests are made at the epoch
    assert rest.ask("POST", "/v1/health/mutes/PEER_OFFLINE", {"seconds": 60}).status == 204
    assert health(rest)["mutes"] == []


def test_a_volume_that_clients_cannot_use_is_never_healthy(rest: Rest):
    offline(rest)
    for code in ("VOLUME_OFFLINE", "BRICK_OFFLINE"):
        assert rest.ask("POST", f"/v1/health/mutes/{code}").status == 204
    report = health(rest)
    assert (report["healthy"], report["findings"], len(report["muted"])) == (False, [], 2)


def test_a_reset_brick_is_offline_before_its_peer_reports_it(rest: Rest):
    brick = rest.create().json["subvols"][0]["bricks"][0]["id"]
    assert rest.ask("POST", "/v1/volumes/v1/start").status == 200
    rest.api.facts = {brick: BrickFacts(online=True)}
    assert health(rest)["healthy"]
    reset = {"peerid": PEER, "path": "/bricks/v1"}
    assert rest.ask("POST", "/v1/volumes/v1/resetbrick/start", reset).status == 200
    report = health(rest)
    assert not report["healthy"]
    assert "BRICK_OFFLINE" in [f["code"] for f in report["findings"]]


def test_a_volume_on_offline_peers_is_not_called_healthy(rest: Rest):
    offline(rest)
    rest.api.pids = {}
    assert rest.ask("POST", "/v1/health/mutes/PEER_OFFLINE").status == 204
    report = health(rest)
    assert (report["healthy"], [f["code"] for f in report["findings"]]) == (
        False,
        ["VOLUME_UNKNOWN"],
    )


def test_a_peer_that_is_not_queried_is_judged_by_its_stored_findings(rest: Rest):
    wrote = Condition(code="TLS_UNUSABLE", name=MACHINE, why="no key", since=60.0)
    rest.do(lambda: rest.api.put(key_of(OTHER), Conditions(found=(wrote,))))
    assert health(rest)["healthy"], "it is asked, and says that all is well by now"
    rest.api.pids |= {str(number): 0 for number in range(ASKED_MAX)}
    (found,) = health(rest)["findings"]
    assert (found["what"], found["since"]) == ("no key", "1970-01-01T00:01:00Z")


def test_an_unknown_code_cannot_be_muted(rest: Rest):
    answer = rest.ask("POST", "/v1/health/mutes/NO_SUCH")
    assert (answer.status, answer.error["fields"]["code"]) == (404, "no-such-code")
    assert rest.ask("POST", "/v1/health/mutes/NO_QUORUM", {"seconds": -1}).status == 400


def test_a_consequence_names_its_cause_unless_only_the_cause_is_muted(rest: Rest):
    offline(rest)
    volume, brick = health(rest)["findings"]
    assert (volume["code"], volume["cause"], brick["cause"]) == ("VOLUME_OFFLINE", brick["id"], "")
    assert "`gd2 volume start v1 force`" in brick["do"]
    assert rest.ask("POST", "/v1/health/mutes/BRICK_OFFLINE").status == 204
    assert [f["cause"] for f in health(rest)["findings"]] == [""]
    assert health(rest)["volume-states"] == {"v1": {"state": "unavailable", "remark": ""}}


def test_health_waits_for_the_report_of_a_peer_that_has_just_returned(rest: Rest, monkeypatch):
    crashed = {"code": "CHECK_PENDING", "peer": OTHER, "what": "it has crashed"}
    slow = PeerReports(full_disks=frozenset(), notices=[], silent=frozenset({OTHER}))
    answers = [slow, slow, PeerReports(full_disks=frozenset(), notices=[crashed])]

    async def peer_reports() -> PeerReports:
        return answers.pop(0)

    monkeypatch.setattr(rest.api, "peer_reports", peer_reports)
    assert health(rest)["healthy"], "another peer that is slow delays nothing"
    was_offline = Conditions(found=(Condition(code="PEER_OFFLINE", name=OTHER),))
    rest.do(lambda: rest.api.put(key_of(POOL), was_offline))
    assert [each["code"] for each in health(rest)["findings"]] == ["CHECK_PENDING"]


def test_a_notice_with_the_code_of_a_newer_daemon_is_left_out(rest: Rest):
    rest.api.noticed = [
        {"code": code, "peer": OTHER, "what": "?"} for code in ("OF_TOMORROW", "LOG_LOST")
    ]
    assert [each["code"] for each in health(rest)["findings"]] == ["LOG_LOST"]


async def broken(*_, **__):
    raise KeyError("bug")


@pytest.mark.parametrize("observation", ["peer_reports", "probe_network", "survey_links"])
def test_an_observation_that_raises_is_reported_beside_the_findings(rest, monkeypatch, observation):
    offline(rest)
    monkeypatch.setattr(rest.api, observation, broken)
    codes = {each["code"] for each in health(rest)["findings"]}
    assert {"BRICK_OFFLINE", "HEALTH_CHECK_FAILED"} <= codes


def test_a_volume_is_unknown_without_the_notices_of_its_peers(rest: Rest, monkeypatch):
    rest.create()
    assert rest.ask("POST", "/v1/volumes/v1/start").status == 200
    monkeypatch.setattr(rest.api, "peer_reports", broken)
    report = health(rest)
    assert not report["healthy"]
    assert report["volume-states"]["v1"]["state"] == "unknown"


def test_no_peer_is_given_up_after_the_test_of_links_has_raised(rest: Rest, monkeypatch):
    rest.api.pids = {PEER: 1}
    monkeypatch.setattr(rest.api, "survey_links", broken)
    (found,) = (each for each in health(rest)["findings"] if each["code"] == "PEER_OFFLINE")
    assert "gd2 peer detach" not in found["do"]


def test_a_brief_answer_counts_the_similar_findings_that_it_omits(rest: Rest):
    found = tuple(
        Condition(code="HEAL_PENDING", name=f"/b{number}", volume="v1", brick=f"b{number}")
        for number in range(EXAMPLES_MAX + 5)
    )
    offline(rest)
    rest.do(lambda: rest.api.put(key_of(OTHER), Conditions(found=found)))
    whole = rest.get("/v1/health").json
    brief = rest.ask("GET", "/v1/health", headers={"X-Gluster-Brief": "true"}).json
    assert not any("omitted" in each for each in whole["findings"])
    omitted = [each.pop("omitted") for each in brief["findings"] if "omitted" in each]
    assert omitted == [5] == [len(whole["findings"]) - len(brief["findings"])]
    assert all(each in whole["findings"] for each in brief["findings"])
    assert brief | {"findings": []} == whole | {"findings": []}
