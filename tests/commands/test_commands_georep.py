"""The plans of geo-replication, and what it adds to other commands."""

import asyncio
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from pool_kit import Pool

from gd2raft.core import model
from gd2raft.core.plan import Refused
from gd2raft.features.georep import ended_sessions, records
from gd2raft.features.georep.programs.changelog_files import day_of

FAR = "77777777-1111-4111-8111-111111111111"
HOST = {"name": "far1", "peer_id": FAR, "keys": ["ssh-ed25519 " + "A" * 68]}
ENROLLED = {"volume": "w", "volume_id": FAR, "user": "geo", "port": 22, "hosts": [HOST]}
ONLY: dict[str, Any] = {"volume": "v1", "secondary": "-"}


@pytest.fixture
def pool() -> Pool:
    made = Pool()
    made.do("volume-create", name="v1", bricks=["node1:/b", "node2:/b"], replica=2, force=True)
    made.do("volume-start", volume="v1")
    return made


def accept(pool: Pool, **more: Any) -> None:
    pool.do("georep-accept", volume="v1", token="", key="k", enrolled=ENROLLED, **more)


def session(pool: Pool) -> records.Session:
    (found,) = records.sessions(pool.view())
    return found


def volume(pool: Pool) -> model.Volume:
    found = pool.view().volume("v1")
    assert found is not None
    return found


def test_a_session_enables_short_changelogs_and_a_reset_keeps_them(pool: Pool) -> None:
    accept(pool)
    pool.do("volume-reset", volume="v1", all=True, force=True)
    assert all(records.is_on(volume(pool), name) for name in records.JOURNAL_OPTIONS)
    assert records.rollover_s(volume(pool)) == 3


@pytest.mark.parametrize(
    ("command", "fields", "reason"),
    [
        ("volume-set", {"options": {"changelog.changelog": "disable"}}, "would miss changes"),
        ("volume-set", {"options": {"changelog.rollover-time": "1"}}, "that short"),
        ("volume-reset", {"options": [records.INDEXING], "force": True}, "would miss changes"),
        ("volume-stop", {}, "is being replicated"),
        ("georep-delete", ONLY, "it is started"),
        ("georep-resume", ONLY, "it is started"),
        ("georep-config", {**ONLY, "options": {"sync-job": "1"}}, "no setting"),
        ("georep-config", {**ONLY, "options": {"sync_jobs": "0"}}, "not a valid value"),
        ("georep-config", {**ONLY, "options": {"rsync-options": "a\nb = c"}}, "not a valid"),
        ("georep-config", {**ONLY, "options": {"secondary-access-mount": "off"}}, "empty files"),
        ("georep-config", {**ONLY, "options": {"ssh-options": "-v"}}, "pinned keys"),
    ],
)
def test_commands_that_would_break_a_running_session_are_refused(
    pool: Pool, command: str, fields: dict[str, Any], reason: str
) -> None:
    accept(pool)
    with pytest.raises(Refused, match=reason):
        pool.plan(command, **{"volume": "v1", **fields})


@pytest.mark.parametrize("host", ["-oProxyCommand=x", "a b", "a\nb", "a,b", "fe80::1", ""])
def test_a_host_that_gsyncd_would_misread_is_refused(pool: Pool, host: str) -> None:
    hosts = [{"host": host}]
    with pytest.raises(Refused, match=r"host name|IPv6"):
        pool.plan("georep-create", volume="v1", secondary=FAR, remotevol="w", remotehosts=hosts)


def test_only_reset_sync_time_makes_the_next_session_copy_everything(pool: Pool) -> None:
    for reset in (True, False):
        accept(pool, start=False)
        pool.do("georep-delete", **ONLY, reset_sync_time=reset)
        accept(pool, start=False)
        assert (session(pool).position is not None) == reset
        pool.do("georep-delete", **ONLY)


def test_an_older_brick_stands_in_for_a_replaced_one(pool: Pool) -> None:
    accept(pool)
    source = {"src_peerid": "node1", "src_brickpath": "/b"}
    pool.do("volume-replace-brick", volume="v1", **source, dst_peerid="node3", dst_brickpath="/b")
    new, older = volume(pool).bricks()
    assert session(pool).stand_ins == (records.StandIn(new=new.id, older=older.id),)


def test_an_older_brick_stands_in_for_a_refilled_one(pool: Pool) -> None:
    accept(pool)
    pool.do("volume-reset-brick-refill", volume="v1", peerid="node1", path="/b")
    new, older = volume(pool).bricks()
    assert session(pool).stand_ins == (records.StandIn(new=new.id, older=older.id),)


def test_cancelling_a_failover_makes_the_primary_writable_again(pool: Pool) -> None:
    accept(pool)
    pool.do("georep-failover", volume="v1", entry=HOST)
    assert records.is_on(volume(pool), records.READ_ONLY)
    with pytest.raises(Refused, match="in progress"):
        pool.plan("georep-stop", **ONLY)
    pool.do("georep-failover-cancel", volume="v1")
    assert not records.is_on(volume(pool), records.READ_ONLY)
    assert (session(pool).state, records.secondaries(pool.view())) == ("Started", [])


def test_deleting_the_volume_leaves_no_record(pool: Pool) -> None:
    accept(pool)
    pool.do("volume-stop", volume="v1", force=True)
    pool.do("volume-delete", volume="v1")
    assert pool.list(records.PREFIX) == []


@pytest.mark.parametrize("fields", [{"options": {records.SHARD: "on"}}, {"group": "virt"}])
def test_sharding_cannot_be_enabled_during_a_session_to_an_old_secondary(
    pool: Pool, fields: dict[str, Any]
) -> None:
    accept(pool)
    with pytest.raises(Refused, match="arrives empty"):
        pool.plan("volume-set", volume="v1", **fields)


@pytest.mark.parametrize(("receiver", "reason"), [("", "arrives empty"), ("plain", "cut off")])
def test_a_sharded_volume_needs_a_sharded_secondary_with_a_receiver(
    pool: Pool, receiver: str, reason: str
) -> None:
    pool.do("volume-set", volume="v1", options={records.SHARD: "on"})
    fields: dict[str, Any] = {"volume": "v1", "token": "", "key": "k"}
    with pytest.raises(Refused, match=reason):
        pool.plan("georep-accept", **fields, enrolled=ENROLLED | {"receiver": receiver})
    pool.do("georep-accept", **fields, enrolled=ENROLLED | {"receiver": "sharded"})


def accept_with_receiver(pool: Pool) -> records.SiteCheck:
    pool.do(
        "georep-accept", volume="v1", token="", key="k", enrolled=ENROLLED | {"receiver": "plain"}
    )
    known = records.site_check(pool.view(), session(pool))
    assert known is not None
    return known


def test_a_new_session_has_a_schedule_and_repairs_only_what_an_earlier_one_may_have_left(
    pool: Pool,
) -> None:
    assert not accept_with_receiver(pool).owes_repair
    schedule = records.schedule(pool.view(), session(pool))
    assert schedule is not None and (schedule.deep, schedule.repair) == ("weekly", True)
    pool.do("georep-schedule", **ONLY)
    assert records.schedule(pool.view(), session(pool)) is None
    pool.do("georep-stop", **ONLY)
    pool.do("georep-delete", **ONLY)
    assert accept_with_receiver(pool).owes_repair


def test_a_check_needs_a_running_session_and_runs_once_at_a_time(pool: Pool) -> None:
    accept(pool)
    with pytest.raises(Refused, match="has not confirmed"):
        pool.plan("georep-check", **ONLY)
    accept_with_receiver(pool)
    pool.do("georep-check", **ONLY)
    with pytest.raises(Refused, match="already running"):
        pool.plan("georep-repair", **ONLY)
    pool.do("georep-check-stop", **ONLY)
    pool.do("georep-pause", **ONLY)
    with pytest.raises(Refused, match="is paused"):
        pool.plan("georep-check", **ONLY)


@pytest.mark.parametrize(("days", "deleted"), [(29, False), (31, True)])
def test_changelogs_expire_after_a_delete_and_only_then_a_new_session_resyncs(
    pool: Pool, tmp_path: Path, days: int, deleted: bool
) -> None:
    accept(pool)
    pool.do("georep-stop", **ONLY)
    pool.do("georep-delete", **ONLY)
    (ended,) = model.read_all(pool.view().reader, records.ENDED, records.Ended)
    old, recent = (day_of(str(tmp_path), ended.at + n * 86400) for n in (-400, 5))
    for day in (old, recent):
        day.mkdir(parents=True)
    context = SimpleNamespace(
        peer_id=pool.initiator,
        view=pool.view,
        started_volumes=lambda: [volume(pool)],
        bricks=lambda _: [SimpleNamespace(path=str(tmp_path))],
        store=SimpleNamespace(
            commit=lambda commit, **_: asyncio.sleep(0, pool.commit(commit)),
            linearizable=lambda **_: asyncio.sleep(0),
        ),
    )
    asyncio.run(
        ended_sessions.clean(
            context,
            ended_sessions.volumes(context, context.started_volumes()[0].name),
            ended.at + days * 86400,
        )
    )
    assert (old.exists(), recent.exists()) == (not deleted, True)
    accept(pool)
    assert bool(session(pool).position) == deleted
    assert pool.list(records.ENDED) == []


@pytest.mark.parametrize("replica", [0, 2])
@pytest.mark.parametrize(
    "option",
    [{"performance.enable-least-priority": "off"}, {"performance.least-prio-threads": "4"}],
)
def test_only_a_redundant_secondary_may_serve_workers_in_parallel(
    pool: Pool, replica: int, option: dict[str, str]
) -> None:
    pool.do("volume-create", name="w", bricks=["node1:/w", "node2:/w"], replica=replica, force=True)
    pool.do("volume-start", volume="w")
    pool.do("volume-set", volume="w", options=option)
    pool.do("georep-invite", volume="w", entry=HOST)
    assert (option.items() <= pool.view().volume("w").options.items()) == bool(replica)
    if not replica:
        with pytest.raises(Refused, match="hard-linked"):
            pool.do("volume-set", volume="w", options=option)
        pool.do("georep-revoke", volume="w")
    pool.do("volume-set", volume="w", options=option)
