"""The random administrator's draws, checks and traces, without servers."""

import contextlib
import json
import re
import struct
import subprocess
from pathlib import Path
from typing import Any

import pytest

from bench.admin import events, failures, outcomes, precautions, trace
from bench.admin.draws import bursts, coverage
from bench.admin.draws.access import ABSENT_CLIENT
from bench.admin.draws.dice import Dice, Unfit
from bench.admin.events import JUDGE, Event, Kind, gd2
from bench.admin.outcomes import Outcome
from bench.admin.state import State
from bench.admin.trace import Trace
from bench.admin.writers import Mode, Writers
from bench.common.report import DOCS
from bench.integrity import bricks
from bench.integrity.volume_types import TYPES
from bench.rig.waiting import NotDone
from gd2cli.main import command
from gd2cli.words import parse
from gd2raft.core import model
from gd2raft.core.events import Event as PoolEvent
from gd2raft.core.kv import Versioned
from gd2raft.core.storage.devices import Device
from gd2raft.features.georep.records import Session
from gd2raft.features.snapshot.records import Snapshot

pytestmark = pytest.mark.fast


def volume(name: str = "v1", width: int = 3, sets: int = 1, **fields: Any) -> model.Volume:
    subvols = []
    for first in range(0, width * sets, width):
        bricks = tuple(
            model.Brick(id=f"b{n}", peer_id=f"p{n % 3}", path=f"/var/btrfs/b{n}/brick", index=n)
            for n in range(first, first + width)
        )
        kind = model.SubvolumeType.REPLICATE if width > 1 else model.SubvolumeType.DISTRIBUTE
        subvols.append(model.Subvolume(type=kind, bricks=bricks, replica_count=width))
    fields = {"state": model.VolumeState.STARTED} | fields
    return model.Volume(
        id=name, name=name, username="u", password="p", subvols=tuple(subvols), **fields
    )


def state_of(
    *volumes: model.Volume, peers: int = 4, revision: int = 1, more: dict[str, Any] | None = None
) -> State:
    records: dict[str, Any] = {model.volume_key(each.name): each for each in volumes}
    for number in range(peers):
        name = events.server_name(number)
        records[model.peer_key(f"p{number}")] = model.Peer(
            id=f"p{number}", name=name, hostname=name, addresses=(), client_addresses=()
        )
    records |= more or {}
    return State({k: Versioned(model.dump(r), 1, revision) for k, r in records.items()}, revision)


def pools() -> list[State]:
    """Return states in which each command has something to apply to."""
    first = volume(sets=2)
    device = Device(id="d", peer_id="p0", path="/d", provisioner="loop")
    stopped = volume("v2", 1, state=model.VolumeState.STOPPED)
    options = {"features.quota": "on", "features.shard": "on", "auth.allow": ABSENT_CLIENT}
    found = [state_of(volume(width=2, options=options, capacity=1 << 30), stopped)]
    for number, status in enumerate(("Started", "Paused", "Stopped")):
        snapshot = Snapshot(
            id="s", name="s1", volume_id="s", source=first, created=0, copies={}, active=not number
        )
        session = Session(
            id="g", volume="v1", user="u", host="h", secondary_volume="v101", secondary_id="x",
            state=status,  # type: ignore[arg-type]
        )  # fmt: skip
        more = {snapshot.key: snapshot, session.store_key: session, "devices/d": device}
        more[model.CLUSTER] = model.Cluster(id="c", closed=True, clients=(ABSENT_CLIENT,))
        others = "users/ann volume-tls webhooks/w options/groups/g features/alerts/receivers/chat"
        more |= dict.fromkeys(others.split(), model.GlobalOptions())
        found.append(state_of(first, volume("v2"), volume("v3"), peers=5, more=more))
    return found


def test_every_command_of_gd2_is_drawn_or_left_out_with_a_reason() -> None:
    assert coverage.commands_of_gd2() - coverage.not_drawn() == coverage.drawn()
    assert coverage.not_drawn() <= coverage.commands_of_gd2()


@pytest.mark.parametrize("draw", coverage.DRAWS, ids=lambda draw: draw.invent.__name__)
def test_a_draw_returns_the_commands_that_it_names_in_the_grammar_of_gd2(draw) -> None:
    leaving = volume(sets=2).with_bricks(
        lambda brick: model.Brick(
            id=brick.id, peer_id="p0", path=brick.path, index=brick.index, decommissioned=True
        )
    )
    drawn = set()
    for state in (*pools(), state_of(leaving)):
        dice = Dice(1, state)
        for _ in range(40):
            with contextlib.suppress(Unfit):
                drawn.update(draw.invent(dice))
    assert {event.command for event in drawn} == set(draw.commands)
    for event in drawn:
        found: Any = command()
        for name in event.command.split():
            found = found.get_command(None, name)
        words = [re.sub(r"\{v\d\.\d\}", "peer1:/b", word) for word in event.words]
        parse(found.spec.grammar, words[len(event.command.split()) :])
        assert events.parse(str(event)) == event


def test_a_seed_draws_the_same_bursts_with_overlaps_and_all_kinds_of_faults() -> None:
    state = pools()[0]
    first, second, other = (list(bursts.source(n, 300)(lambda: state)) for n in (1, 1, 2))
    assert first == second != other
    flat = [event for group in first for event in group]
    assert {event.kind for event in flat} >= set(Kind) - {Kind.DAMAGE}
    assert any(len(group) == 2 for group in first)
    assert events.grouped(flat) == first
    assert trace.parse(Trace(1, tuple(flat)).lines(), "a test") == Trace(1, tuple(flat))


@pytest.mark.parametrize(
    ("line", "is_loss"),
    [
        ("volume remove-brick v1 replica 2 A force", False),
        ("volume remove-brick v1 A B C start force", False),
        ("volume remove-brick v1 A B C force", True),
        ("volume remove-brick v1 replica 3 A B C force", True),
        ("volume reset-brick v1 A refill accept-loss", True),
        ("georep failover v1 force", True),
    ],
)
def test_the_administrator_never_consents_to_a_loss(line: str, is_loss: bool) -> None:
    assert precautions.gives_up_data(gd2(line), state_of(volume(sets=2))) == is_loss


def test_writers_pause_only_where_the_manual_says_so() -> None:
    lone, replicated = volume("v1", 1, 2), volume("v2")
    state = state_of(lone, replicated)
    power_loss, rebalance = Event(Kind.POWER_LOSS), gd2("volume rebalance v1 start")
    assert precautions.mode_during(power_loss, lone, state) is Mode.PAUSED
    assert precautions.mode_during(power_loss, replicated, state) is Mode.WRITING
    for width in (1, 3):
        careless = volume("v1", width, 2, options={"user.careful-migration": "off"})
        assert precautions.mode_during(rebalance, careless, state) is Mode.PAUSED
        assert precautions.mode_during(rebalance, volume("v1", width, 2), state) is Mode.WRITING
    assert precautions.mode_in(state, lone, {0}) is Mode.PAUSED
    assert precautions.mode_in(state, lone, {3}) is Mode.WRITING


def test_a_warning_among_the_effects_of_a_dry_run_is_noticed() -> None:
    dry_run = outcome(0, {}, ("warning: clients may lose access: volume v1",)).dry_run
    assert precautions.warns_of_outage(dry_run) and not precautions.warns_of_open_files(dry_run)


def outcome(code: int, changes: dict[str, str] | None, effects: tuple[str, ...] = ()) -> Outcome:
    """Without `changes`, the dry run is refused."""
    listed = [{"key": key, "action": action} for key, action in (changes or {}).items()]
    preview = json.dumps({"checked": True, "changes": listed, "effects": effects})
    dry_run = subprocess.CompletedProcess([], int(changes is None), preview, "")
    return Outcome(
        gd2("volume set v1 a b"), dry_run, subprocess.CompletedProcess([], code, "", "no")
    )


UPDATE = {"volumes/v1": "update"}
AUDITED = {f"{model.AUDIT}1.1": PoolEvent(name="VOLUME_SET", at=1.0, user="root")}


@pytest.mark.parametrize(
    ("answer", "options", "fault"),
    [
        (outcome(0, UPDATE, ("a: (default) -> b",)), {"a": "b"}, ""),
        (outcome(1, None), None, ""),
        (outcome(1, None), {"a": "b"}, "it was refused, but has changed options of volumes/v1"),
        (outcome(1, UPDATE), None, "its dry run passed, but it failed"),
        (outcome(7, None), None, "it did not end with an answer"),
        (outcome(0, UPDATE), None, "would update volumes/v1, but that is unchanged"),
        (outcome(0, {}), {"a": "b"}, "did not mention that it changes options of volumes/v1"),
        (outcome(0, {"copies/p0/c": "create"}), None, ""),
        (outcome(0, {"volumes/v2": "create"}), None, "1 fewer of the records volumes/v2"),
        (outcome(0, UPDATE, ("a: (default) -> b",)), {"a": "c"}, "but the value is c"),
    ],
)
def test_a_command_is_compared_with_its_dry_run(
    answer: Outcome, options: dict[str, str] | None, fault: str
) -> None:
    before = state_of(volume())
    after = before
    if options is not None:
        after = state_of(volume(options=options), revision=2, more=AUDITED)
    found = list(outcomes.faults_of_undisturbed(answer, before, after))
    assert len(found) == bool(fault)
    assert all(fault in text for text in found)


def test_a_change_must_be_in_the_audit_trail() -> None:
    after = state_of(volume(options={"a": "b"}), revision=2)
    found = outcomes.faults_of_undisturbed(outcome(0, UPDATE), state_of(volume()), after)
    assert list(found) == ["it is not in the audit trail, but has changed volumes/v1"]


@pytest.mark.root
def test_a_copy_must_have_what_was_synced_before_it_and_can_be_written_to(tmp_path: Path) -> None:
    def writers(root: Path, seed: str) -> Writers:
        return Writers(str(root), seed, str(tmp_path / "journal"), TYPES["replica3"])

    def copy(name: str) -> Path:
        subprocess.run(["cp", "-a", root, tmp_path / name], check=True)
        return tmp_path / name

    root = tmp_path / "volume"
    root.mkdir()
    first = writers(root, "first")
    first.populate()
    early = copy("early")
    first.work(30)
    mark = first.mark()
    first.work(5)
    timely = copy("timely")
    first.work(5)
    recording = first.record_since(mark)
    first.work(30)
    first.pause()
    assert first.inspect(str(early), recording)[1]
    assert first.inspect(str(root), recording)[1]
    found, faults = first.inspect(str(timely), recording)
    assert not faults
    second = writers(timely, "second")
    second.adopt(found)
    second.work(60)
    second.pause()
    assert not second.totals().errors
    assert not second.inspect(str(timely))[1]
    (timely / "top-3/file").unlink()
    assert second.inspect(str(timely))[1] == ["'top-3/file' is missing"]


def test_a_trace_is_cut_down_to_the_events_that_matter() -> None:
    needed = [gd2("volume create v1"), gd2("snapshot create s1 v1"), gd2("snapshot clone v2 s1")]
    whole = []
    for number, event in enumerate(needed):
        noise = [gd2(f"volume set {name} a {number}") for name in ("v1", "v3", "v4")]
        whole += [*noise, gd2("cluster rekey", number), event, JUDGE]
    replays = []

    def still_fails(shorter: list[Event]) -> bool:
        replays.append(shorter)
        return all(event in shorter for event in needed)

    assert trace.cut(whole, "v2", still_fails, 100) == needed
    replays.clear()
    shorter = trace.cut(whole, "v2", still_fails, 2)
    assert len(replays) == 2
    assert set(needed) < set(shorter)
    assert not any(event.names() & {"v3", "v4"} for event in shorter)


@pytest.mark.parametrize(
    "text",
    [
        *("", "seed x", "seed 1\npeer9 judge", "seed 1\npeer1 fly", "seed 1\npeer1 gd2"),
        *("seed 1\nx", "seed 1\npeer1 damage v1", "seed 1\npeer1 revive & inf"),
    ],
)
def test_a_wrong_trace_is_refused_with_its_line(text: str) -> None:
    with pytest.raises(NotDone, match=r"line \d of the file|the file is empty"):
        trace.parse(text.splitlines(), "the file")


def test_a_trace_that_was_saved_on_windows_is_read(tmp_path: Path) -> None:
    (tmp_path / "trace").write_bytes(b"\xef\xbb\xbfseed 1\r\n  # A comment\r\npeer1 judge\r\n")
    assert trace.load(tmp_path / "trace") == Trace(1, (events.JUDGE,))


def test_copies_whose_times_differ_by_whole_seconds_are_found() -> None:
    def brick(written_s: int) -> bricks.Brick:
        times = b"\1" + struct.pack(">7Q", 0, 99, 1, written_s, 0, written_s, 0)
        return bricks.Brick("", {"f": bricks.Copy(None, "", None, times)}, {}, set())

    assert bricks.with_split_times([brick(5), brick(6)]) == {"f"}
    assert not bricks.with_split_times([brick(5), brick(5)])


@pytest.mark.parametrize("place", sorted(set(failures.EXCUSES.values())))
def test_each_excuse_links_to_a_heading_of_the_manual(place: str) -> None:
    page, anchor = place.split("#")
    headings = re.findall(r"^#+ (.*)", (DOCS / page).read_text(), re.MULTILINE)
    assert anchor in [re.sub(r"[^\w -]", "", each).lower().replace(" ", "-") for each in headings]
