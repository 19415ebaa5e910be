"""gd2 health: findings, what to do about them, mutes and the exit code."""

import json
import re

import pytest
from cli_kit import (
    PEER_2,
)


def finding(code, what, **more):
    return {
        "code": code, "what": what, "do": f"fix {code}", "severity": "warning", "since": None,
        "about": {"kind": "peer", "name": "node2", "peer-id": PEER_2, "volume": ""}, **more,
    }  # fmt: skip


def health_of(*findings, muted=()):
    return {
        "healthy": not findings, "peers": 2, "volumes": 1, "started": 1,
        "findings": list(findings), "muted": list(muted), "mutes": [], "upgrade": {}, "versions": {},
    }  # fmt: skip


def test_health_shows_each_problem_with_its_age_and_one_remedy_per_code(gd2, peer):
    found = [
        finding("VOLUME_OFFLINE", "volume v1", severity="error", since="2020-01-01T00:00:00Z"),
        *(finding("BRICK_OFFLINE", f"brick node{i}:/b") for i in (1, 2)),
    ]
    peer.answers["GET /v1/health"] = (200, health_of(*found))
    result = gd2("health", peers=peer)
    assert result.code == 0
    assert result.out.startswith("not healthy, 3 problems found: 2 peers, 1 volume (1 started)\n")
    assert re.search(r"^VOLUME_OFFLINE \(for \d+ d\): volume v1$", result.out, re.MULTILINE)
    assert result.out.count("What to do: fix BRICK_OFFLINE") == 1
    assert json.loads(gd2("health", "--json", peers=peer).out) == health_of(*found)


def test_health_names_the_first_commands_to_type_once_each(gd2, peer):
    found = [finding("BRICK_OFFLINE", "a brick", command=f"start {v}") for v in "aabcd"]
    peer.answers["GET /v1/health"] = (200, health_of(*found))
    assert gd2("health", peers=peer).out.endswith(
        "  What to do: fix BRICK_OFFLINE\n    start a\n    start b\n    start c\n    start d\n"
    )


@pytest.mark.parametrize("healthy", [False, True])
def test_json_has_the_findings_and_notices_that_do_not_fit_a_screen(gd2, peer, healthy):
    found = [finding("SOME", f"number {i}") for i in range(32)]
    peer.answers["GET /v1/health"] = (200, health_of(*found) | {"healthy": healthy})
    result = gd2("health", peers=peer)
    assert "... and 27 more (--json shows all)" in (result.err if healthy else result.out)
    assert json.loads(gd2("health", "--json", peers=peer).out)["findings"] == found


def test_notices_of_a_healthy_pool_go_to_standard_error(gd2, peer):
    notice = finding("PLAIN_HTTP", "it is open", severity="info")
    peer.answers["GET /v1/health"] = (200, health_of(notice) | {"healthy": True})
    assert not gd2("health", "--check", peers=peer).err
    result = gd2("health", peers=peer)
    assert (result.code, result.out) == (0, "healthy: 2 peers, 1 volume (1 started)\n")
    assert result.err == "notice PLAIN_HTTP: it is open\n  fix PLAIN_HTTP\n"
    assert not gd2("health", "--json", peers=peer).err


def test_an_unhealthy_pool_counts_problems_and_notices_separately(gd2, peer):
    found = [finding("DISK_FULL", "node1"), finding("PLAIN_HTTP", "it is open", severity="info")]
    peer.answers["GET /v1/health"] = (200, health_of(*found))
    result = gd2("health", peers=peer)
    assert result.out.startswith("not healthy, 1 problem and 1 notice found:")
    assert re.search(r"^notice PLAIN_HTTP: it is open", result.out, re.MULTILINE)


def test_check_reports_health_through_the_exit_code(gd2, peer):
    peer.answers["GET /v1/health"] = (200, health_of(finding("DISK_FULL", "node1")))
    assert gd2("health", "--check", peers=peer).code == 1
    peer.answers["GET /v1/health"] = (200, health_of())
    assert gd2("health", "--check", peers=peer).code == 0


def test_a_healthy_pool_prints_one_line_and_mutes_print_another(gd2, peer):
    peer.answers["GET /v1/health"] = (200, health_of())
    assert gd2("health", peers=peer).out == "healthy: 2 peers, 1 volume (1 started)\n"
    muted = [finding("PEER_OFFLINE", "peer node2")]
    peer.answers["GET /v1/health"] = (200, health_of(muted=muted))
    assert gd2("health", peers=peer).out.endswith("(1 started)\nmuted: PEER_OFFLINE\n")


def test_a_code_is_muted_for_a_while_and_unmuted(gd2, peer):
    peer.answers["POST /v1/health/mutes/PEER_OFFLINE"] = (204, None)
    peer.answers["DELETE /v1/health/mutes/PEER_OFFLINE"] = (204, None)
    assert "for 2h" in gd2("health", "mute", "peer_offline", "for", "2h", peers=peer).out
    assert peer.seen[-1].body == {"seconds": 7200}
    assert gd2("health", "unmute", "PEER_OFFLINE", peers=peer).code == 0
    for wrong in ("mute", "mute X for 2", "mute X for 0s", "silence X", "mute X for 2h 3h"):
        assert gd2("health", *wrong.split(), peers=peer).code == 2, wrong


def stopped_brick():
    command = "gd2 volume start vms force"
    cause = finding(
        "BRICK_OFFLINE", "volume vms: brick node2:/b is offline: " + "for a long reason " * 9,
        id="a", do=f"Start the brick again: {command}", command=command,
    )  # fmt: skip
    return [
        finding("VOLUME_OFFLINE", "volume vms is down", severity="error", id="b", cause="a"),
        finding("CLOCK_SKEW", "a clock is wrong", severity="info", id="c"),
        cause,
        finding("HEAL_PENDING", "files need healing", severity="info", id="d", cause="a"),
    ]


def test_one_cause_is_one_entry_with_its_consequences_and_only_its_own_advice(gd2, peer):
    peer.answers["GET /v1/health"] = (200, health_of(*stopped_brick()))
    verdict, entry, notice = gd2("health", peers=peer).out.split("\n\n")
    assert verdict.startswith("not healthy, 1 problem and 1 notice found:")
    assert entry.startswith("BRICK_OFFLINE: volume vms: brick node2:/b is offline")
    assert entry.splitlines()[-5:] == [
        "  As a result:",
        "    VOLUME_OFFLINE: volume vms is down",
        "    HEAL_PENDING: files need healing",
        "  What to do: Start the brick again:",
        "    gd2 volume start vms force",
    ]
    assert max(map(len, entry.splitlines())) <= 100
    assert notice.startswith("notice CLOCK_SKEW")


def test_status_counts_one_cause_once(gd2, peer):
    peer.answers["GET /v1/health"] = (200, health_of(*stopped_brick()))
    lines = gd2("status", peers=peer).out.splitlines()
    assert lines[0].startswith("Health:  1 problem ")
    assert "    As a result: VOLUME_OFFLINE, HEAL_PENDING" in lines
    assert max(map(len, lines)) <= 100


def test_a_finding_whose_cause_is_not_listed_is_an_entry_of_its_own(gd2, peer):
    peer.answers["GET /v1/health"] = (200, health_of(stopped_brick()[0]))
    assert "What to do: fix VOLUME_OFFLINE" in gd2("health", peers=peer).out


def test_health_with_a_code_explains_it_and_suggests_one_for_a_typo(gd2, peer):
    code = {"code": "PLAIN_HTTP", "severity": "info", "means": "It is plain.", "do": "Use HTTPS."}
    peer.answers["GET /v1/health/codes"] = (200, [code])
    result = gd2("health", "plain_http", peers=peer)
    assert result.code == 0
    assert result.out == "PLAIN_HTTP (notice)\n  It is plain.\n  What to do: Use HTTPS.\n"
    assert json.loads(gd2("health", "PLAIN_HTTP", "--json", peers=peer).out) == code
    typo = gd2("health", "PLAIN_HTP", peers=peer)
    assert typo.code == 2 and "did you mean 'PLAIN_HTTP'?" in typo.err


@pytest.mark.parametrize("severity", ["warning", "info"])
def test_a_brief_answer_gives_the_same_text_as_the_whole_one(gd2, peer, severity):
    def about(code, number, **more):
        volume = {"kind": "volume", "name": f"v{number}"}
        return finding(code, f"volume v{number} is so", about=volume, severity=severity, **more)

    def text(shown):
        found = [finding("ZONE_OFFLINE", "zone z", id="z")]
        for code, cause in (("VOLUME_DEGRADED", "z"), ("NEVER_CHECKED", "")):
            found += [about(code, number, cause=cause) for number in range(shown)]
            found[-1]["omitted"] = 40 - shown
        peer.answers["GET /v1/health"] = (200, health_of(*found))
        return gd2("health", peers=peer).out

    assert text(25) == text(40)
    assert "and 37 more" in text(25)
