"""Crashes are counted until a whole day has none, and only deliberate kills are tolerated."""

from pathlib import Path
from types import SimpleNamespace
from typing import cast

import pytest
from pool_kit import Pool, peer_id

from gd2raft.core import model
from gd2raft.core.findings import Finding, Severity
from gd2raft.core.monitoring import conditions, health_checks
from gd2raft.core.monitoring.conditions import Condition, Conditions
from gd2raft.core.monitoring.observations import PoolObservation
from gd2raft.core.monitoring.report import mutes
from gd2raft.observe.bricks import crash_watch
from gd2raft.process import crashes
from gd2raft.process.command_line import CommandLine
from gd2raft.process.handle import Handle
from gd2raft.process.specs import Crash

pytestmark = pytest.mark.fast

HOUR_S = 3600.0
TRACE = "signal received: 11\ntime of crash: \n1970-01-02 00:00:00 +0000\n---------\n"
SHUTDOWN = "0-: received signum (15), shutting down\n"


class Peer:
    def __init__(self) -> None:
        self.pool = Pool()
        self.volumes = {"shd/a": "", "shd/b": ""}
        self.stored: list[Condition] = []

    def look(self, hour: float, *new: Crash) -> list[Finding]:
        now = hour * HOUR_S
        self.stored = crash_watch.updated(self.stored, new, self.volumes, now)
        self.pool.store(conditions.key_of(peer_id(1)), Conditions(found=tuple(self.stored)))
        seen = PoolObservation(quorum=True, leader=peer_id(1), voters=1, online=self.pool.online)
        found = health_checks.findings(model.View(self.pool.state), seen)
        return [each for each in found if each.code.name == "PROCESS_CRASHED"]


def crash(hour: float, key: str = "shd/a", *, pid: int = 7, is_proven: bool = True) -> Crash:
    return Crash(key, hour * HOUR_S, pid, f"cause {hour}", "/log/shd.log", is_proven)


def test_crashes_that_are_hours_apart_are_counted_until_a_day_has_none() -> None:
    peer = Peer()
    for hour in (1, 9, 30):
        (found,) = peer.look(hour, crash(hour))
    assert found.what == (
        "shd/a on peer node1 has crashed 3 times since 1970-01-01 01:00:00 UTC, last at "
        "1970-01-02 06:00:00 UTC (cause 30); see /log/shd.log"
    )
    assert peer.look(53.9) == [found] and found.severity is Severity.WARNING
    assert peer.look(54.1) == [] and peer.stored == []
    assert "once" in peer.look(60, crash(60))[0].what


def test_only_the_third_kill_is_a_warning() -> None:
    peer = Peer()
    found = [peer.look(hour, crash(hour, is_proven=False))[0] for hour in (1, 2, 3)]
    assert [each.severity for each in found] == [Severity.INFO, Severity.INFO, Severity.WARNING]


def test_a_shared_process_gives_one_finding_which_ends_with_its_services() -> None:
    peer = Peer()
    (found,) = peer.look(1, crash(1), crash(1, "shd/b"))
    assert found.what.startswith("the shared process of shd/a")
    peer.volumes = {}
    assert len(crash_watch.updated(peer.stored, [], {}, HOUR_S, awaited={"shd/a"})) == 1
    assert peer.look(1) == []


def test_a_crash_in_the_log_is_not_counted_twice() -> None:
    peer = Peer()
    peer.look(1, crash(1))
    assert "once" in peer.look(2, crash(0.999, pid=0))[0].what
    assert "2 times" in peer.look(2, crash(1.5, pid=0))[0].what


@pytest.mark.parametrize(("started", "count"), [("00:00:00.3", "2 times"), ("00:00:00.1", "once")])
def test_two_crashes_within_a_second_are_told_apart(tmp_path: Path, started, count) -> None:
    log = tmp_path / "shd.log"
    log.write_text(f"Started running\n[1970-01-02 {started} +0000] I Pid of the process\n{TRACE}")
    peer = Peer()
    peer.look(24, crash(24 + 0.2 / HOUR_S))
    (found,) = peer.look(24, crashes.in_log("shd/a", str(log), log.stat().st_size))
    assert f"has crashed {count}" in found.what


@pytest.mark.parametrize(
    ("shutdown_at", "ending", "is_crash"),
    [
        ("01 23:00:00", "", True),
        ("01 23:59:59", "", False),
        ("01 23:00:00", "Started running\n", False),
        ("01 23:00:00", f"[1970-01-02 01:00:00.0 +0000] W {SHUTDOWN}", False),
    ],
)
def test_the_shutdown_of_an_earlier_run_does_not_hide_a_crash_that_no_daemon_saw(
    tmp_path: Path, shutdown_at: str, ending: str, is_crash: bool
) -> None:
    log = tmp_path / "shd.log"
    log.write_text(f"[1970-01-{shutdown_at}.0 +0000] W {SHUTDOWN}{TRACE}{ending}")
    assert bool(crashes.in_log("shd/a", str(log), log.stat().st_size)) is is_crash


def test_an_acknowledgement_lasts_until_the_next_crash() -> None:
    peer = Peer()
    (found,) = peer.look(1, crash(1))
    mute = mutes.Mute(code=found.code.name, since=0, notices=(mutes.digest_of(found.what),))
    peer.pool.store(mutes.key_of(found.code.name), mute)
    assert mutes.acknowledged(model.View(peer.pool.state), peer.look(20), 0) == {found}
    assert not mutes.acknowledged(model.View(peer.pool.state), peer.look(21, crash(21)), 0)


@pytest.mark.parametrize(
    ("code", "log", "memory_kills", "ran_s", "is_proven"),
    [
        (-11, TRACE, 0, 0, True),
        (None, TRACE, 0, 0, True),
        (None, "", 0, 0, False),
        (None, SHUTDOWN + TRACE, 0, 99, False),
        (None, f"{TRACE}Started running\n", 0, 0, False),
        (-11, SHUTDOWN + TRACE, 0, 99, None),
        (-9, "", 0, 0, False),
        (-9, "", 1, 0, True),
        (None, "", 1, 0, True),
        (1, "", 0, 99, False),
        (1, "", 0, 1, None),
    ],
)
def test_an_exit_is_a_proven_crash_only_with_a_fatal_signal_or_a_lack_of_memory(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    code: int | None,
    log: str,
    memory_kills: int,
    ran_s: float,
    is_proven: bool | None,
) -> None:
    (tmp_path / "vmstat").write_text(f"pgfault 5\noom_kill {memory_kills}\n")
    monkeypatch.setattr(crashes, "VMSTAT", tmp_path / "vmstat")
    earlier_run = TRACE + SHUTDOWN  # A quiet log has no line between two runs.
    (tmp_path / "log").write_text(earlier_run + log)
    line = CommandLine(log_file=str(tmp_path / "log"))
    process = SimpleNamespace(
        line=line,
        exit_code=code,
        pid=7,
        ended=True,
        hang="",
        has_crashed=False,
        was_killed_by_us=False,
    )
    found = crashes.of_exit("key", cast(Handle, process), ran_s, 0, len(earlier_run))
    assert (found and found.is_proven) is is_proven
    process.was_killed_by_us = True
    assert crashes.of_exit("key", cast(Handle, process), ran_s, 0, len(earlier_run)) is None
