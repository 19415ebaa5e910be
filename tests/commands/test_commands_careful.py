"""Which jobs are prepared, and which volumes our own mover may work on."""

import pytest
from moves_kit import bricks, ended, job, kinds, now, started
from msgspec.structs import replace
from pool_kit import Pool, peer_id

from gd2raft.commands.step_kinds import BRICK_EMPTIED
from gd2raft.core import model
from gd2raft.core.options import name_search
from gd2raft.core.plan import Refused
from gd2raft.core.pool.feature_levels import OLDEST_LEVEL
from gd2raft.core.volumes import careful_migration, jobs
from gd2raft.gluster.rebalance import results

pytestmark = pytest.mark.fast

CAREFUL = "user.careful-migration"


@pytest.fixture
def pool() -> Pool:
    return Pool(4)


def test_clients_cache_no_lookups_only_while_a_job_is_being_prepared(pool: Pool) -> None:
    started(pool, *bricks(1, 2, 3))
    pool.do("remove-brick-start", volume="v", bricks=bricks(2))
    assert jobs.preparer(pool.view(), job(pool)) == peer_id(2)
    online = [peer_id(number) for number in (1, 2, 3)]
    assert jobs.for_clients(pool.view(), now(pool), online).options[jobs.CACHE_TIMEOUT] == "0"
    assert jobs.CACHE_TIMEOUT not in jobs.for_clients(pool.view(), now(pool), online[1:]).options
    pool.do("remove-brick-stop", volume="v")
    assert jobs.CACHE_TIMEOUT not in jobs.for_clients(pool.view(), now(pool), online).options


def test_an_unclear_choice_of_the_mover_is_refused(pool: Pool) -> None:
    started(pool, *bricks(1, 2))
    with pytest.raises(Refused, match="not a valid boolean"):
        pool.plan("volume-set", volume="v", options={CAREFUL: "onn"})


def test_our_mover_never_meets_a_feature_that_it_cannot_handle(pool: Pool) -> None:
    started(pool, *bricks(1, 2, 3, 4), replica=2)
    pool.do("volume-set", volume="v", options={CAREFUL: "on"})
    pool.do("volume-set", volume="v", options={"features.worm": "on"})
    with pytest.raises(Refused, match="worm on"):
        pool.plan("rebalance-start", volume="v")
    pool.do("volume-set", volume="v", options={"features.worm": "disable"})
    pool.do("rebalance-start", volume="v")
    assert job(pool).careful
    with pytest.raises(Refused, match="files are being moved"):
        pool.plan("volume-set", volume="v", options={"features.worm": "on", CAREFUL: "off"})


def test_turning_our_mover_on_during_a_job_says_that_it_is_too_late(pool: Pool) -> None:
    started(pool, *bricks(1, 2, 3, 4), replica=2)
    pool.do("rebalance-start", volume="v")
    assert not careful_migration.too_late(pool.view(), "v")
    pool.do("volume-set", volume="v", options={CAREFUL: "on"})
    assert "start it again" in careful_migration.too_late(pool.view(), "v")[0]


def test_no_file_moves_while_a_volume_compresses_its_traffic(pool: Pool) -> None:
    started(pool, *bricks(1, 2, 3))
    pool.do("volume-set", volume="v", options={"network.compression": "enable"})
    with pytest.raises(Refused, match="destroys the files"):
        pool.plan("rebalance-start", volume="v", option="force")
    with pytest.raises(Refused, match="destroys the files"):
        pool.plan("remove-brick-start", volume="v", bricks=bricks(2))
    pool.plan("rebalance-start", volume="v", option="fix-layout")
    pool.do("volume-set", volume="v", options={"network.compression": "off"})
    pool.do("rebalance-start", volume="v")
    with pytest.raises(Refused, match="destroys the files"):
        pool.plan("volume-set", volume="v", options={"network.compression": "on"})


@pytest.mark.parametrize(
    ("options", "takes_over", "says"),
    [
        ({}, True, "the careful mover was used"),
        ({CAREFUL: "off"}, False, f"gd2 volume set v {CAREFUL} on"),
        ({"features.worm": "on"}, False, "with features.worm on"),
    ],
)
def test_endangered_files_go_to_our_mover_or_stay(pool, options, takes_over, says) -> None:
    started(pool, *bricks(1, 2, 3, 4), replica=2)
    volume = replace(now(pool), options=options)
    pool.do("rebalance-start", volume="v")
    decision, note = careful_migration.for_endangered_files(volume, job(pool), 3)
    assert decision is takes_over and says in note and "3 files" in note


def test_endangered_files_are_not_handed_back_to_our_mover(pool: Pool) -> None:
    started(pool, *bricks(1, 2, 3, 4), replica=2)
    pool.do("rebalance-start", volume="v")
    handed_over = replace(job(pool), handed_over=True)
    assert not careful_migration.for_endangered_files(now(pool), handed_over, 1)[0]


@pytest.mark.parametrize(
    ("options", "careful", "hands_over"),
    [
        ({}, True, True),
        ({CAREFUL: "on"}, True, False),
        ({CAREFUL: "off"}, False, False),
        ({"cluster.force-migration": "off"}, True, True),
        ({"cluster.rebal-throttle": "lazy"}, False, False),
        ({"features.worm": "on"}, False, False),
    ],
)
def test_our_mover_goes_first_only_where_it_may(pool: Pool, options, careful, hands_over) -> None:
    started(pool, *bricks(1, 2, 3, 4), replica=2)
    pool.do("volume-set", volume="v", options={"user.note": "x", **options})
    pool.do("remove-brick-start", volume="v", bricks=bricks(3, 4))
    assert (job(pool).careful, job(pool).hands_over) == (careful, hands_over)
    assert not careful_migration.too_late(pool.view(), "v")


@pytest.mark.parametrize(
    ("command", "fields"),
    [
        ("volume-expand", {"bricks": bricks(4)}),
        ("remove-brick-commit", {"bricks": bricks(3), "force": True}),
    ],
)
def test_the_locks_last_from_a_job_until_the_bricks_change(pool: Pool, command, fields) -> None:
    started(pool, *bricks(1, 2))
    pool.do("volume-expand", volume="v", bricks=bricks(3))
    assert not now(pool).client_locks
    pool.do("rebalance-start", volume="v")
    pool.do("volume-refresh-layouts", volume="v")
    assert now(pool).client_locks
    ended(pool)
    pool.do(command, volume="v", **fields)
    assert not now(pool).client_locks


def test_a_volume_without_redundancy_gets_its_locks_with_its_layouts(pool: Pool) -> None:
    started(pool, *bricks(1, 2))
    pool.do("rebalance-start", volume="v", option="fix-layout")
    ended(pool)
    assert not careful_migration.awaits_client_locks(now(pool), job(pool))
    pool.do("remove-brick-start", volume="v", bricks=bricks(2))
    assert not now(pool).client_locks, "the start gives mounts no graph of its own"
    assert careful_migration.awaits_client_locks(now(pool), job(pool))
    pool.do("volume-refresh-layouts", volume="v")
    assert now(pool).client_locks
    assert not careful_migration.awaits_client_locks(now(pool), job(pool))


def test_a_pool_with_an_old_daemon_keeps_its_graphs_and_glusterfs(pool: Pool) -> None:
    pool.store(model.CLUSTER, model.Cluster(id="pool", feature_level=OLDEST_LEVEL))
    started(pool, *bricks(1, 2))
    with pytest.raises(Refused, match="needs an upgraded pool"):
        pool.plan("volume-set", volume="v", options={CAREFUL: "on"})
    assert "root.inherit" not in kinds(pool.plan("volume-expand", volume="v", bricks=bricks(3)))
    pool.do("volume-expand", volume="v", bricks=bricks(3))
    pool.do("rebalance-start", volume="v")
    assert not job(pool).careful and not now(pool).client_locks


@pytest.mark.parametrize("accept_loss", [False, True])
def test_a_hand_over_needs_the_consent_of_the_start(pool: Pool, accept_loss: bool) -> None:
    started(pool, *bricks(1, 2))
    pool.do("remove-brick-start", volume="v", bricks=bricks(2), accept_loss=accept_loss)
    left = jobs.Progress(status=jobs.Status.COMPLETED, failures=1)
    whose = pool.view(), job(pool).id, peer_id(2)
    assert results.needs_consent(*whose, left) is not accept_loss
    assert not results.needs_consent(*whose, replace(left, failures=0))
    pool.commit(results.commit_of(*whose, left, "it is mounted"))
    assert job(pool).careful and not job(pool).widened
    assert jobs.results(pool.view(), job(pool))[peer_id(2)].note == "it is mounted"


def lookup_optimize(pool: Pool) -> str:
    return jobs.for_clients(pool.view(), now(pool)).options.get(name_search.LOOKUP_OPTIMIZE, "on")


@pytest.mark.parametrize("pattern", name_search.HASH_PATTERNS)
@pytest.mark.parametrize(("count", "served"), [(1, "on"), (2, "off")])
def test_clients_search_all_sets_once_a_hash_pattern_has_changed(pool, pattern, count, served):
    started(pool, *bricks(*range(1, count + 1)))
    pool.do("volume-set", volume="v", options={pattern: "(.*)[.]tmp"})
    assert lookup_optimize(pool) == served
    pool.store(model.volume_key("v"), replace(now(pool), rehashed=False))
    assert lookup_optimize(pool) == "on"
    pool.do("volume-reset", volume="v", options=[pattern])
    assert lookup_optimize(pool) == served


@pytest.mark.parametrize("option", [{CAREFUL: "off"}, {"cluster.rebal-throttle": "lazy"}])
def test_choosing_glusterfs_during_a_default_job_says_that_it_is_too_late(pool, option) -> None:
    started(pool, *bricks(1, 2, 3, 4), replica=2)
    pool.do("rebalance-start", volume="v")
    pool.do("volume-set", volume="v", options=option)
    (warning,) = careful_migration.too_late(pool.view(), "v")
    assert next(iter(option)) in warning and "start it again" in warning


@pytest.mark.parametrize(
    ("result", "unprepared", "is_handed_over"),
    [
        (jobs.Progress(status=jobs.Status.COMPLETED, skipped=3, failures=1), False, False),
        (jobs.Progress(status=jobs.Status.COMPLETED), True, True),
        (jobs.Progress(status=jobs.Status.FAILED), False, True),
        (jobs.Progress(status=jobs.Status.STOPPED), True, False),
    ],
)
def test_a_rebalance_is_handed_over_only_if_our_worker_has_failed(
    pool: Pool, result, unprepared, is_handed_over
) -> None:
    started(pool, *bricks(1, 2, 3, 4), replica=2)
    pool.do("rebalance-start", volume="v")
    rebalance = replace(job(pool), unprepared=unprepared)
    parts = dict.fromkeys(rebalance.peers, result)
    assert jobs.must_hand_over(rebalance, parts) is is_handed_over


def test_only_the_inspection_decides_the_commit_of_a_shrink_that_was_handed_over(
    pool: Pool,
) -> None:
    started(pool, *bricks(1, 2, 3, 4), replica=2)
    pool.do("remove-brick-start", volume="v", bricks=bricks(3, 4))
    pool.store(jobs.job_key(job(pool).id), replace(job(pool), handed_over=True))
    ended(pool, jobs.Status.FAILED)
    with pytest.raises(Refused, match="has failed"):
        pool.plan("remove-brick-commit", volume="v", bricks=bricks(3, 4))
    ended(pool, failures=1)
    steps = kinds(pool.plan("remove-brick-commit", volume="v", bricks=bricks(3, 4)))
    assert BRICK_EMPTIED.name in steps[: steps.index("!")]


def test_our_mover_can_be_chosen_before_a_volume_has_a_second_set(pool: Pool) -> None:
    started(pool, *bricks(1, 2), replica=2)
    pool.do("volume-set", volume="v", options={CAREFUL: "on"})
    assert (
        careful_migration.chosen_movers(pool.view(), now(pool)) is careful_migration.Movers.CAREFUL
    )


@pytest.mark.parametrize(
    ("option", "value", "served"),
    [(name_search.LOOKUP_OPTIMIZE, "on", "off"), (name_search.LOOKUP_UNHASHED, "auto", "on")],
)
def test_after_a_job_clients_search_all_sets_whatever_the_options_say(
    pool: Pool, option: str, value: str, served: str
) -> None:
    started(pool, *bricks(1, 2, 3))
    options = {option: value}
    pool.do("volume-set", volume="v", options=options)
    assert jobs.for_clients(pool.view(), now(pool)).options[option] == value
    assert not careful_migration.ignored_lookup_options(pool.view(), "v", options)
    pool.do("rebalance-start", volume="v")
    assert jobs.for_clients(pool.view(), now(pool)).options[option] == served
    assert careful_migration.ignored_lookup_options(pool.view(), "v", options)
    assert not careful_migration.ignored_lookup_options(pool.view(), "v", {option: served})


def test_files_that_our_mover_skips_on_the_remaining_sets_do_not_prevent_a_commit(
    pool: Pool,
) -> None:
    started(pool, *bricks(1, 2, 3, 4), replica=2)
    pool.do("volume-set", volume="v", options={CAREFUL: "on"})
    pool.do("remove-brick-start", volume="v", bricks=bricks(3, 4))
    ended(pool, failures=1)
    with pytest.raises(Refused, match="failed to move"):
        pool.plan("remove-brick-commit", volume="v", bricks=bricks(3, 4))
    ended(pool, skipped=1)
    assert pool.plan("remove-brick-commit", volume="v", bricks=bricks(3, 4)).changes
