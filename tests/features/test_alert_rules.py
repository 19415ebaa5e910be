"""One cause gives one message, and one more when it clears."""

from datetime import UTC, datetime
from typing import Any

import pytest
from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.findings import About, Severity
from gd2raft.core.pool.housekeeping import HOUSEKEEPING
from gd2raft.features.alerts import heartbeat, messages, outbox, records, rules, watch
from gd2raft.features.alerts.records import Incident, Ledger, Message
from gd2raft.features.alerts.stand_in import Standing, chosen
from gd2raft.rest.v1.health import AboutInfo, FindingInfo, Health

pytestmark = pytest.mark.fast


def finding(code: str, cause: str = "", severity: str = "warning", what: str = "x") -> FindingInfo:
    about, level = AboutInfo(kind=About.POOL), Severity(severity)
    advice = {"do": "Fix it: gd2 fix", "command": "gd2 fix"}
    return FindingInfo(
        code=code, id=code, cause=cause, severity=level, what=what, about=about, **advice
    )


BRICK, DEGRADED, HEALING = finding("BRICK"), finding("DEGRADED", "BRICK"), finding("DEGRADED")


class Site:
    """Runs the rules at the real interval of a simulated clock."""

    def __init__(self, severity: str = "warning") -> None:
        self.severity, self.now, self.skew_s = severity, 0.0, 0.0
        self.seen = rules.Sightings(0)
        self.incidents: tuple[Incident, ...] = ()
        self.sent: list[Message] = []

    def run(
        self, minutes: float, *found: FindingInfo, muted: str = "", **options: Any
    ) -> list[str]:
        before = len(self.sent)
        for _ in range(round(minutes * 60 / watch.LOOK_S)):
            self.now += watch.LOOK_S
            self.seen.see(found, {muted}, self.now)
            self.incidents, reports = rules.review(
                self.incidents, self.seen, self.severity, self.now + self.skew_s, **options
            )
            self.sent += [messages.compose(reports, "node1", 0)] if reports else []
        return [each.title.partition(": ")[2] for each in self.sent[before:]]


@pytest.fixture
def site() -> Site:
    """Return a site that has reported a brick."""
    site = Site()
    assert site.run(1, BRICK, DEGRADED) == ["BRICK"]
    return site


def test_a_message_has_the_code_the_consequences_and_the_command(site: Site) -> None:
    assert site.sent[0].body.startswith(
        "BRICK: x\n  As a result:\n    DEGRADED: x\n  What to do: Fix it:\n    gd2 fix\n"
    )


def test_the_heal_after_a_bricks_return_is_no_new_problem(site: Site) -> None:
    assert site.run(5, HEALING) == []
    assert site.run(120) == ["BRICK has cleared"]
    assert site.incidents == ()


def test_nothing_clears_while_a_health_check_fails(site: Site) -> None:
    assert site.run(120, finding("HEALTH_CHECK_FAILED")) == ["HEALTH_CHECK_FAILED"]
    assert "BRICK has cleared" in ", ".join(site.run(120))


def test_a_consequence_that_stays_becomes_a_problem_of_its_own(site: Site) -> None:
    assert site.run(60, HEALING) == ["DEGRADED, BRICK has cleared"]


def test_a_brief_problem_is_reported_only_if_it_keeps_returning() -> None:
    site = Site()
    assert site.run(1 / 3, BRICK) + site.run(5) + site.run(1 / 3, BRICK) + site.run(1 / 3) == []
    assert site.run(1 / 3, BRICK) == ["BRICK"]


def test_a_lasting_problem_is_repeated_daily(site: Site) -> None:
    assert site.run(49 * 60, BRICK) == ["BRICK (reminder)"] * 2


def test_further_crashes_are_reported_at_most_hourly() -> None:
    site = Site()

    def crash() -> FindingInfo:
        return replace(finding("PROCESS_CRASHED"), since=datetime.fromtimestamp(site.now, UTC))

    assert site.run(300, crash()) == ["PROCESS_CRASHED"]
    assert site.run(1, crash()) == ["PROCESS_CRASHED (once more)"]
    assert site.run(30, crash()) == []
    assert site.run(300, crash()) == ["PROCESS_CRASHED (once more)"]


def test_only_a_present_problem_stops_the_heartbeat() -> None:
    def is_well(*found: FindingInfo, muted: tuple[FindingInfo, ...] = ()) -> bool:
        counts = {"peers": 1, "volumes": 1, "started": 1}
        lists = {"findings": list(found), "muted": list(muted), "mutes": []}
        return heartbeat.is_well(Health(healthy=False, upgrade={}, versions={}, **counts, **lists))

    crashed = finding("PROCESS_CRASHED")
    assert is_well(crashed, finding("PLAIN_HTTP", severity="info"))
    assert not is_well(crashed, finding("BRICK_OFFLINE"))
    assert not is_well(crashed, muted=(finding("VOLUME_OFFLINE"),))


def test_a_clock_that_is_set_back_does_not_silence_reminders(site: Site) -> None:
    site.skew_s = -365 * 86400
    assert site.run(25 * 60, BRICK) == ["BRICK (reminder)"] * 2


def test_a_flapping_problem_stays_open_until_it_has_been_absent_for_an_hour(site: Site) -> None:
    sent = [title for _ in range(30) for title in site.run(5) + site.run(5, BRICK)]
    assert sent + site.run(59) == ["BRICK has cleared", "BRICK (again)"]
    assert site.run(2) == ["BRICK has cleared"]


def test_a_more_severe_consequence_is_reported_once(site: Site) -> None:
    offline = finding("OFFLINE", "BRICK", "error")
    assert site.run(5, BRICK, offline) == ["BRICK (now worse)"]
    assert site.run(5, BRICK) + site.run(5, BRICK, offline) == []


def test_the_most_severe_consequence_decides_who_is_notified() -> None:
    site = Site("error")
    assert site.run(5, BRICK, DEGRADED) == []
    assert site.run(5, BRICK, finding("OFFLINE", "BRICK", "error")) == ["BRICK"]


def test_a_muted_problem_is_neither_repeated_nor_cleared(site: Site) -> None:
    assert site.run(25 * 60, muted="BRICK") == []


def test_a_problem_that_gets_a_deeper_cause_has_not_cleared(site: Site) -> None:
    assert site.run(60, finding("DISK"), finding("BRICK", "DISK")) == ["DISK"]


def test_a_new_leader_neither_repeats_a_problem_nor_clears_it_early(site: Site) -> None:
    site.seen = rules.Sightings(site.now)
    assert site.run(1 / 3) + site.run(10, BRICK) == []
    assert site.run(1) == ["BRICK has cleared"]


def test_a_stand_in_reports_only_what_the_leader_does_not() -> None:
    site = Site()
    assert site.run(5, BRICK, finding("QUORUM"), reported_elsewhere={"BRICK"}) == ["QUORUM"]
    assert site.run(5, BRICK, accepts_new=False) == ["QUORUM has cleared"]


def test_one_peer_stands_in_and_keeps_that_task() -> None:
    assert chosen({"b": Standing(), "a": Standing()}) == "a"
    assert chosen({"b": Standing(reporting=True), "a": Standing()}) == "b"
    assert chosen({"b": Standing(), "a": Standing(has_receivers=False)}) == "b"
    assert chosen({"b": Standing(has_leader=True), "a": Standing()}) is None


def test_a_flood_gives_one_message_fits_a_record_and_leaves_room_for_an_error() -> None:
    site = Site()
    flood = [finding(f"{n:012}", what="é" * 300) for n in range(400)]
    flood += [finding(f"c{n:011}", f"{n % 400:012}") for n in range(8000)]
    assert len(site.run(2, *flood)) == 1
    assert site.run(1, *flood, finding("QUORUM", severity="error")) == ["QUORUM"]
    ledger = Ledger(incidents=site.incidents, outbox=(site.sent[0],) * watch.OUTBOX_MAX)
    assert len(model.dump(ledger)) < 200_000


def test_a_file_name_cannot_add_a_line() -> None:
    site = Site()
    site.run(1, finding("FILE", what="a\n    gd2 volume delete v\x1b\udcff"))
    assert site.sent[0].body.splitlines()[0] == "FILE: a?    gd2 volume delete v??"


def test_a_peer_that_only_sent_alerts_has_not_forked_the_history() -> None:
    own = {each.prefix for each in records.KEY_SPACES if each.prefix.startswith(HOUSEKEEPING)}
    assert own == {records.LEDGERS, records.MISSED_BEAT}


def test_a_message_is_given_up_only_an_hour_after_a_newer_one_was_accepted() -> None:
    old, new = Message(title="t", body="old"), Message(title="t", body="new")
    ledger = outbox.after_attempt(Ledger(outbox=(old, new)), old, "refused", set(), 1e6)
    assert ledger.outbox == (old, new) and not outbox.reaches_someone(ledger)
    ledger = outbox.after_attempt(ledger, new, "", set(), 2e6)
    assert ledger.failing_since == 1e6 and outbox.reaches_someone(ledger)
    assert outbox.after_attempt(ledger, *ledger.outbox, "refused", set(), 2e6 + 3599) == ledger
    assert outbox.after_attempt(ledger, *ledger.outbox, "refused", set(), 2e6 + 3600) == Ledger()


def test_a_zone_with_thousands_of_volumes_gives_one_message_and_one_all_clear() -> None:
    site = Site()
    names = [f"v{number}" for number in range(rules.CONSEQUENCES_MAX + 100)]
    degraded = [replace(finding("DEGRADED", "ZONE"), id=name) for name in names]
    assert site.run(2, finding("ZONE"), *degraded) == ["ZONE"]
    assert site.run(3, *(replace(each, cause="") for each in degraded[-50:])) == []
    assert site.run(2) == ["ZONE has cleared"]
