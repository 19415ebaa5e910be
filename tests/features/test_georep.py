"""The parts of geo-replication that need no daemon: tokens, the forced command, lag and failover."""

import io
import pickle
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from urllib.parse import quote_plus

import pytest
from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.plan import Refused
from gd2raft.features.georep import control, keys, link, progress, records, status, unsent, workers
from gd2raft.features.georep.accounts import authorized_keys
from gd2raft.features.georep.failover import Frozen, obstacle
from gd2raft.features.georep.primary_leader import merged_hosts
from gd2raft.features.georep.programs import gate
from gd2raft.features.georep.programs.as_secondary import DataUnpickler
from gd2raft.features.georep.promotion import common_start

ID, PARENT = "77777777-1111-4111-8111-111111111111", "88888888-1111-4111-8111-111111111111"
HOST = records.Host(name="far1", peer_id="1", keys=(keys.public_key("host"),))
INVITATION = records.Invitation(
    secret="once", expires=100.0, entry=records.Host(name="far1", keys=HOST.keys)
)
INVITED = records.Secondary(volume="w", user="geo", invitation=INVITATION)
PRIMARY = records.Primary(volume="v", volume_id=ID, host="near", public_key=keys.public_key("k"))
VOLUME = model.Volume(
    id=PARENT, name="w", state=model.VolumeState.STARTED, username="", password="", subvols=()
)
SESSION = records.Session(
    id="s",
    volume="v",
    user="geo",
    host="far1",
    secondary_volume="w",
    secondary_id=ID,
    state="Started",
    check="passed",
)


def test_a_token_pins_the_host_key_and_a_damaged_one_is_not_repeated() -> None:
    text = keys.token_text(INVITED, INVITATION)
    assert keys.parse_token(text).entry == INVITATION.entry
    for damaged in (text[:-20], text[1:], "", keys.TOKEN_PREFIX + "ä"):
        with pytest.raises(Refused, match=r"^that is not a complete geo-replication token$"):
            keys.parse_token(damaged)


def test_a_token_works_once_and_until_it_expires() -> None:
    message = link.Enrol("once", PRIMARY)
    used = control.check_enrolment(VOLUME, INVITED, message, 99.0)
    assert authorized_keys(Path("/h"), used, 99.0).endswith(f'session" {PRIMARY.public_key}\n')
    assert authorized_keys(Path("/h"), INVITED, 101.0) == ""
    cases = [
        (used, message, 99.0),
        (INVITED, message, 101.0),
        (INVITED, link.Enrol("", PRIMARY), 9),
    ]
    for secondary, attempt, now in cases:
        with pytest.raises(Refused, match="expired or was used"):
            control.check_enrolment(VOLUME, secondary, attempt, now)


def test_a_key_with_a_second_line_or_a_sharded_primary_is_refused() -> None:
    two_lines = replace(PRIMARY, public_key=f"{PRIMARY.public_key}\n{PRIMARY.public_key}")
    with pytest.raises(Refused, match="public key"):
        control.check_enrolment(VOLUME, INVITED, link.Enrol("once", two_lines), 0)
    with pytest.raises(Refused, match="not sharded"):
        control.check_enrolment(VOLUME, INVITED, link.Enrol("once", PRIMARY, sharded=True), 0)


@pytest.mark.parametrize(
    ("command", "reason"),
    [
        ("ls", "only be used for geo-replication"),
        ("gsyncd secondary v far1::other", "only to volume w"),
        ("rsync --server -logDtpr . /home", "only use the secondary volume"),
        ("rsync --server --log-file=x . /proc/1/cwd", "not allowed"),
        ("rsync --server -se.LsfxC . /proc/1/cwd", "not allowed"),
        ("rsync --server -logDtpre.iLsfxC . /proc/1/cwd", "not mounted"),
    ],
)
def test_the_forced_command_refuses_everything_else(command: str, reason: str) -> None:
    with pytest.raises(gate.Denied, match=reason):
        gate.run(command.split(), {"receives": True, "volume": "w", "syncdaemon": ""})


def test_the_secondary_unpickles_only_data() -> None:
    data = (1, "entry_ops", [{"name": b"a", "stat": {"mode": 1}}])
    assert DataUnpickler(io.BytesIO(pickle.dumps(data, 2))).load() == data
    with pytest.raises(pickle.UnpicklingError):
        DataUnpickler(io.BytesIO(pickle.dumps(Path("a"), 2))).load()


def test_unsent_changelogs_are_found_across_days_and_old_ones_are_removed(tmp_path: Path) -> None:
    for day, moment in (("01", 100), ("01", 86399), ("02", 86402), ("03", 172900)):
        (directory := tmp_path / progress.CHANGELOGS / "1970/01" / day).mkdir(
            parents=True, exist_ok=True
        )
        (directory / f"CHANGELOG.{moment}").touch()
    assert [n for n, _ in progress.unsent(str(tmp_path), 99)] == [86399, 86402, 172900]
    progress.remove_changelogs(str(tmp_path), 86401)
    assert [n for n, _ in progress.unsent(str(tmp_path), 1)] == [86402, 172900]


def test_a_changelog_names_its_changes() -> None:
    fields = [
        f"E{ID}",
        "23",
        "33188",
        "0",
        "0",
        f"{PARENT}/a b",
        f"D{ID}",
        f"E{ID}",
        "5",
        f"{PARENT}/c",
    ]
    found = list(unsent.parse(b"header\n" + "\0".join(fields).encode() + b"\0"))
    assert found == [("created", PARENT, "a b"), ("changed", ID, ""), ("deleted", PARENT, "c")]


def one_set(*reports: dict[str, Any]) -> status.SessionStatus:
    bricks = (model.Brick(id=str(n), peer_id="p", path="/b", index=n) for n in range(len(reports)))
    pairs = zip(bricks, reports, strict=True)
    return status.SessionStatus(
        SESSION, [[status.BrickStatus(b, b.id, status.Report(**r)) for b, r in pairs]]
    )


def test_an_offline_brick_is_a_problem_only_if_no_other_brick_replicates_its_set() -> None:
    assert one_set({}, {"status": "Active", "lag_s": 300}).problems() == []
    assert [p.code for p in one_set({}, {"status": "Active", "lag_s": 301}).problems()] == [
        status.LAGGING
    ]
    assert [p.code for p in one_set({}, {}).problems()] == [status.FAULTY]
    assert one_set({}, {}).lag_s is None


@pytest.mark.parametrize(("state", "verb"), [("Paused", "resume"), ("Stopped", "start")])
def test_the_lag_of_an_idle_session_names_the_command_that_continues_it(state, verb) -> None:
    sets = one_set({"status": state, "lag_s": 301}).sets
    (problem,) = status.SessionStatus(replace(SESSION, state=state), sets).problems()
    assert problem.do == f"run `gd2 georep {verb} {SESSION.volume} {SESSION.target}`"


def test_a_planned_failover_waits_for_two_more_rollovers_and_for_no_lag() -> None:
    frozen, switch = Frozen.__new__(Frozen), records.Switch(phase="draining", began=1.0)

    def waits(latest: int, lag_s: int, skipped: int = 0, searched: int = 105) -> bool:
        report = {"status": "Active", "journal_latest": latest, "lag_s": lag_s, "skipped": skipped}
        return bool(obstacle(one_set(report | {"complete_until": searched}), switch, frozen, 3))

    assert [waits(100, 0), waits(103, 0), waits(106, 2), waits(106, 0, 1)] == [True] * 4
    assert waits(106, 0, searched=99)
    assert not waits(106, 0)


def test_a_promoted_volume_starts_where_every_brick_has_changelogs() -> None:
    early, late = progress.Journal(10, 19), progress.Journal(20, 20)
    assert common_start([early, late], 15) == common_start([early, progress.Journal()], 15) == 0
    assert common_start([replace(early, latest=22), late], 15) == 20


def test_an_offline_host_keeps_its_pinned_keys_and_a_removed_one_is_dropped() -> None:
    second, third = replace(HOST, peer_id="2"), replace(HOST, peer_id="3")
    assert merged_hosts((HOST, second), (third, replace(HOST, keys=()))) == (HOST, third)


def test_a_passive_brick_reports_no_lag_for_sent_changes_after_its_worker_fails(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    brick = str(tmp_path)
    day = tmp_path / progress.CHANGELOGS / "1970/01/01"
    day.mkdir(parents=True)
    (day / "CHANGELOG.1003").touch()  # The active brick closed the same changes at 1001.
    monkeypatch.setattr(workers, "read_mark", lambda *_: 1000)
    monitor: Any = SimpleNamespace(
        directory=tmp_path, conf=tmp_path, xattr_prefix="", verified_at=0
    )
    launch: Any = SimpleNamespace(position=None, rollover_s=3, has_copies=False)
    assert workers.observe(monitor, launch, brick).oldest == 1003
    (tmp_path / f"passive_{quote_plus(brick)}").touch()
    assert workers.observe(monitor, launch, brick).oldest == 0
