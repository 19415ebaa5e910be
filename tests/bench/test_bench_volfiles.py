"""`bench volfiles`: cases follow from their seeds, and differences are found and readable.

A few real cases are compared with glusterd.
"""

from pathlib import Path

import pytest
from searches import LONG

from bench.rig import ours, theirs
from bench.rig.namespaces import why_not
from bench.volfiles import run
from bench.volfiles.cases import BRICKS, HOSTS, VOLUME, Case, VolumeState
from bench.volfiles.compare import (
    Before,
    asked_xlators,
    file_differences,
    intended,
    kept_by_reset,
    seen_differences,
    volfile_differences,
    volfiles_meant_to_differ,
)
from bench.volfiles.volfile_sides import Ours, Outcome, Theirs
from gd2volgen.tables import option_table

VOLFILE = "volume a\n    type storage/posix\n    option x 1\nend-volume\nvolume b\n    type debug/io-stats\n    subvolumes a\nend-volume\n"


@pytest.mark.fast
def test_a_case_is_determined_by_its_seed() -> None:
    seen = VolumeState(
        "Created", "distribute", ("10.77.0.1:/run/b/VOL_1", "10.77.0.2:/run/b/VOL_2")
    )
    first, again, other = (
        [case.next(seen) for _ in range(4)]
        for case in (Case(seed, option_table()) for seed in (7, 7, 8))
    )
    assert first == again != other


@pytest.mark.fast
def test_a_changed_option_a_missing_block_and_a_missing_file_are_reported() -> None:
    assert list(file_differences(VOLFILE, VOLFILE)) == []
    assert list(file_differences(VOLFILE, VOLFILE.replace("x 1", "x 2"))) == [
        "a (storage/posix): x = '2', glusterd '1'"
    ]
    assert "ours also has []" in next(file_differences(VOLFILE, VOLFILE.split("volume b")[0]))
    assert list(volfile_differences({"v.vol": VOLFILE}, {})) == ["v.vol: ours makes no such file"]
    assert list(seen_differences(VolumeState("Started"), VolumeState("Stopped"))) == [
        "info: state is 'Stopped', glusterd 'Started'"
    ]


@pytest.mark.fast
def test_only_listed_differences_are_accepted() -> None:
    yes, no = (
        Outcome(True, ""),
        Outcome(False, '{"message":"option a.b: it is wrong","code":"bad-option"}'),
    )
    assert intended(("reset", "v", "x.y"), yes, Outcome(False, '"not-set"'), Before()) is None
    assert (
        intended(("set", "v", "x.y", "1"), yes, Outcome(False, "the disk is full"), Before())
        is None
    )
    assert intended(("start", "v"), no, yes, Before()) is None
    for name, is_ours in (("rest.metrics", True), ("rest.plain-http", True), ("auth.x", False)):
        unknown = Outcome(False, f"volume set: option : {name} does not exist")
        assert bool(intended(("set", "all", name, "on"), unknown, yes, Before())) == is_ours
    dead = Outcome(
        False,
        "volume-start is committed, but its effect isn't complete yet: /b does not come online",
    )
    refused = Outcome(False, "Commit failed on localhost")
    assert intended(("start", "v"), refused, dead, Before()) is None
    level = ("set", "v", "diagnostics.client-log-level")
    assert intended((*level, "trace"), no, yes, Before()) is not None
    assert intended((*level, "TRACE"), no, yes, Before()) is None


@pytest.mark.fast
def test_an_invalid_value_may_differ_only_where_no_xlator_validates_it_in_glusterd() -> None:
    command, yes = ("set", "v", "performance.nl-cache-timeout", "7x"), Outcome(True, "")
    no = Outcome(
        False,
        '{"message":"option performance.nl-cache-timeout: \'7x\' is not a valid time","code":"bad-option"}',
    )
    assert intended(command, yes, no, Before(frozenset({"protocol/client"}))) is not None
    assert (
        intended(command, yes, no, Before(frozenset({"protocol/client", "performance/nl-cache"})))
        is None
    )


@pytest.mark.fast
def test_glusterd_validates_with_brick_and_client_xlators_but_not_with_leftover_daemons() -> None:
    files = {"v.h.b.vol": VOLFILE, "v.tcp-fuse.vol": VOLFILE.replace("posix", "client")}
    left = {
        "quotad.vol": VOLFILE.replace("posix", "quota"),
        "bitd-server.vol": VOLFILE.replace("posix", "bit-rot"),
    }
    assert asked_xlators(files | left) == {"storage/posix", "storage/client", "debug/io-stats"}


@pytest.mark.fast
def test_only_a_reset_of_all_options_must_keep_sharding_and_the_limits_on_access() -> None:
    kept = {"features.shard": "on", "auth.allow": "10.0.0.1"}
    before = VolumeState("Created", "distribute", options=kept | {"performance.io-cache": "on"})
    assert kept_by_reset(("reset", "v", "force"), before) == kept
    assert kept_by_reset(("reset", "v", "auth.allow"), before) == {}


@pytest.mark.fast
def test_rdma_has_its_own_entry_among_the_invalid_values() -> None:
    no = Outcome(
        False,
        '{"message":"option config.transport: \'tcp,rdma\' is not valid, allowed are tcp","code":"bad-option"}',
    )
    meant = intended(("set", "v", "config.transport", "tcp,rdma"), Outcome(True, ""), no, Before())
    assert meant is not None and meant.parts and "rdma" in meant.why


@pytest.mark.fast
@pytest.mark.parametrize("name", ["features.limit-usage", "limit-usage"])
def test_hidden_state_in_glusterd_ends_a_case_whichever_option_gd2raft_refused_first(
    name: str,
) -> None:
    no = Outcome(
        False,
        '{"message":"option performance.nl-cache-timeout: \'7x\' is not a valid time","code":"bad-option"}',
    )
    meant = intended(
        ("set", "v", "performance.nl-cache-timeout", "7x", name, "text"),
        Outcome(True, ""),
        no,
        Before(),
    )
    assert meant is not None and meant.parts and "limit-usage" in meant.why


@pytest.mark.fast
def test_a_forced_removal_may_differ_only_beside_a_pending_removal() -> None:
    yes, no = Outcome(True, ""), Outcome(False, '{"code":"remove-brick-pending"}')
    assert intended(("remove-brick", "v", "h:/b", "force"), yes, no, Before()) is not None
    assert intended(("remove-brick", "v", "h:/b", "start"), yes, no, Before()) is None
    assert (
        intended(
            ("remove-brick", "v", "h:/b", "force"),
            yes,
            Outcome(False, '{"code":"not-decommissioned"}'),
            Before(),
        )
        is None
    )


@pytest.mark.fast
def test_only_memory_accounting_may_make_a_start_fail_in_glusterd_alone() -> None:
    yes, no = (
        Outcome(True, ""),
        Outcome(False, "volume start: v: failed: Commit failed on localhost."),
    )
    assert (
        intended(("start", "v"), no, yes, Before(options={"config.memory-accounting": "Enable"}))
        is not None
    )
    assert (
        intended(("start", "v"), no, yes, Before(options={"config.memory-accounting": "off"}))
        is None
    )
    assert intended(("start", "v"), no, yes, Before()) is None


@pytest.mark.fast
def test_volfiles_may_differ_only_with_two_debug_xlators_or_after_a_failed_glusterd_commit() -> (
    None
):
    yes, no, late = (
        Outcome(True, ""),
        Outcome(False, "no such option"),
        Outcome(False, "Commit failed on localhost."),
    )
    one, two = (
        {"debug.trace": "posix", name: "locks"} for name in ("features.shard", "debug.delay-gen")
    )
    assert volfiles_meant_to_differ(VolumeState("Created", options=one), yes, yes) is None
    assert volfiles_meant_to_differ(VolumeState("Created", options=two), yes, yes) is not None
    assert volfiles_meant_to_differ(VolumeState("Created"), late, no) is not None
    assert (
        volfiles_meant_to_differ(VolumeState("Created"), no, no)
        is volfiles_meant_to_differ(VolumeState("Created"), late, yes)
        is None
    )


@pytest.mark.real
@pytest.mark.timeout(300)
@pytest.mark.skipif(
    bool(why_not() or theirs.why_not() or ours.why_not()),
    reason="needs root, glusterd and this package installed",
)
@pytest.mark.usefixtures("forked_daemons")
def test_some_random_volumes_are_equal_on_both_sides(tmp_path: Path) -> None:
    tally, cases = run.Tally(), range(110, 114 if LONG else 111)
    with ours.Gd2raft(3, tmp_path) as our, theirs.RealGlusterd(3, tmp_path, hooks=False) as their:
        pair = run.Pair(Theirs(their), Ours(our), tally)
        only_glusterd_takes = [
            ("create", VOLUME, f"{HOSTS[0]}:{BRICKS}/{VOLUME}_0", "force"),
            ("set", VOLUME, "disperse.eager-lock", "maybe"),
            ("set", VOLUME, "performance.io-cache", "on"),
        ]
        assert pair.live(only_glusterd_takes) == run.Life(only_glusterd_takes, [])
        (why,) = tally.deviations
        assert why.startswith("a value of the wrong type")
        run.run_cases(pair, cases, shrink=False)
    assert (tally.cases, tally.different) == (len(cases), []) and tally.parted <= 1
