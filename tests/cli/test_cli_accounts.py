"""`gd2 usage` and `gd2 audit`, errors as JSON, and notices that several volumes share."""

import csv
import json

import pytest
from cli_kit import error, free_port

from gd2cli.output.health_text import entries_of, full_lines
from gd2cli.output.tables import Paint

pytestmark = pytest.mark.fast
ENTRY = {
    "timestamp": "2027-01-09T09:12:40.5Z", "user": "ann", "address": "10.0.0.9", "peer": "node1",
    "name": "VOLUME_SET", "volume": "v", "text": "options were set (a=2)", "previous": "a=1",
    "accepted": [], "error": "", "request-id": "r",
}  # fmt: skip


def test_the_audit_shows_the_origin_and_the_old_value(gd2, peer) -> None:
    peer.answers["GET /v1/audit"] = (200, [ENTRY | {"address": "127.0.0.1"}, ENTRY])
    _, older, newer = gd2("audit", "user", "ann", peers=peer).out.splitlines()
    assert older.endswith("ann   10.0.0.9  options were set (a=2); before: a=1")
    assert "node1" in newer


def test_no_field_of_the_csv_begins_like_a_formula(gd2, peer) -> None:
    texts = ["=1+1", "+1", "-1", "@SUM(A1)", " =1", "\t=1", "\r=1", 'a","=1', "a\n=1", "a;=1"]
    peer.answers["GET /v1/audit"] = (200, [ENTRY | {"request-id": text} for text in texts])
    lines = gd2("audit", "--csv", peers=peer).out.splitlines()
    assert len(lines) == len(texts) + 1
    for delimiter in ",;":
        cells = [cell for row in csv.reader(lines, delimiter=delimiter) for cell in row]
        assert not [cell for cell in cells if cell.lstrip().startswith(tuple("=+-@"))]


def test_usage_does_not_show_an_unknown_figure_as_zero(gd2, peer) -> None:
    volume = {
        "name": "v", "size": {"capacity": 100, "used": 10, "free": 90}, "complete": False,
        "quota": None, "growth-per-day": None, "snapshots": 2, "held-by-snapshots": None,
        "snapshots-measured": None, "last-good-snapshot": None, "last-good-check": None,
        "problems": 3,
    }  # fmt: skip
    peer.answers["GET /v1/usage"] = (200, [volume])
    _, row, note = gd2("usage", peers=peer).out.splitlines()
    assert " ".join(row.split()).endswith("10% unknown - all damaged 3 problems")
    assert "figures of v are too low" in note


def test_with_json_a_script_can_tell_errors_apart(gd2, peer, tmp_path) -> None:
    def failure(*words: str, **more: object) -> tuple[int, str]:
        result = gd2(*words, **more)
        found = json.loads(result.err)["error"]
        assert found["exit-code"] == result.code and found["message"]
        return result.code, found["code"]

    start = ("volume", "start", "v", "--json")
    for status, code in {400: "already-so", 403: "role-needed"}.items():
        peer.answers["POST /v1/volumes/v/start"] = (status, error("no", code=code))
        assert failure(*start, peers=peer) == (1, code)
    nobody = ("--endpoints", f"http://127.0.0.1:{free_port()}")
    assert failure(*start, *nobody) == (1, "no-peer-answered")
    assert failure("volume", "start", "-o", "json", peers=peer) == (2, "usage")
    assert failure("--json", "nonsense") == (2, "usage")
    check = ("diff", "-f", str(file := tmp_path / "pool.yaml"), "--check", "--json")
    assert failure(*check, peers=peer) == (1, "unreadable-file")
    file.write_text("volumes: {v: {state: started}}")
    action = {"command": "c", "at": [], "destructive": "", "note": "", "effects": []}
    action |= {"arguments": [], "warnings": [], "harms": []}
    peer.answers["POST /v1/pool-file/plan"] = (200, {"id": "p", "actions": [action]})
    assert failure(*check, peers=peer) == (1, "drift")


def test_a_notice_that_is_the_same_for_several_volumes_is_printed_once() -> None:
    def lines(**texts: str) -> list[str]:
        notice = {"code": "CODE", "severity": "info", "do": "Do it."}
        findings = [
            notice | {"what": f"volume {name} {text}", "about": {"name": name}}
            for name, text in texts.items()
        ]
        return list(full_lines(entries_of(findings)[0], Paint(False)))

    same = ["notice CODE: volume a is open", "  The same applies to b, c.", "  Do it."]
    assert lines(a="is open", b="is open", c="is open") == same
    assert lines(a="is open", b="is old")[1] == "notice CODE: volume b is old"
