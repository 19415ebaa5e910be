"""Options whose valid values depend on the volume's bricks. A refusal names the valid values."""

from typing import Any

import msgspec
import pytest
from pool_kit import Pool

from gd2raft.commands import option_checks
from gd2raft.commands.option_checks import check_family
from gd2raft.core import model
from gd2raft.core.options import option_conflicts
from gd2raft.core.plan import Refused

pytestmark = pytest.mark.fast

KINDS: dict[str, tuple[int, dict[str, Any]]] = {
    "dist3": (3, {}),
    "rep3": (3, {"replica": 3}),
    "distrep": (6, {"replica": 3}),
    "disp": (6, {"disperse": 6, "redundancy": 2}),
    "distdisp": (6, {"disperse": 3, "redundancy": 1}),
}
"""The bricks, and the arguments in glusterd's syntax."""


def volume(kind: str) -> model.Volume:
    bricks, words = KINDS[kind]
    fields = {
        "disperse_redundancy" if name == "redundancy" else name: value
        for name, value in words.items()
    }
    return Pool().volume(
        "v", *(f"node{1 + i % 3}:/b/{i}" for i in range(bricks)), force=True, **fields
    )


def check(kind: str, **options: str) -> None:
    names = {"read": option_checks.READ_SUBVOLUME, "spread": option_checks.DIRECTORY_SPREAD}
    names |= {"quorum": option_checks.DISPERSE_QUORUM, "timeout": option_checks.HEAL_TIMEOUT}
    option_checks.check(volume(kind), {names[short]: value for short, value in options.items()})


ACCEPTED = [
    ("dist3", "read", "v-client-0"),
    ("rep3", "read", "v-client-2"),
    ("dist3", "spread", "1"),
    ("dist3", "spread", "3"),
    ("distrep", "spread", "2"),
    ("rep3", "spread", "1"),
    ("distdisp", "spread", "2"),
    ("disp", "quorum", "4"),
    ("disp", "quorum", "6"),
    ("distdisp", "quorum", "2"),
    ("distdisp", "quorum", "3"),
    ("rep3", "quorum", "100"),  # meaningless there, and so harmless
    ("disp", "timeout", "60"),
    ("rep3", "timeout", "5"),
    ("dist3", "timeout", "5"),
]

REFUSED = [
    ("dist3", "read", "v-client-3", "v-client-0, v-client-1, v-client-2"),
    ("rep3", "read", "w-client-0", "v-client-0"),
    ("rep3", "read", "v-replicate-0", "v-client-0"),
    ("rep3", "read", "", "v-client-0"),
    ("rep3", "read", "v-client-00", "v-client-0"),
    ("dist3", "spread", "4", "the 3 subvolumes"),
    ("rep3", "spread", "2", "the 1 subvolumes"),
    ("distrep", "spread", "3", "the 2 subvolumes"),
    ("disp", "spread", "2", "the 1 subvolumes"),
    ("disp", "quorum", "3", "4 to 6"),
    ("disp", "quorum", "7", "4 to 6"),
    ("disp", "quorum", "0", "4 to 6"),
    ("distdisp", "quorum", "1", "2 to 3"),
    ("disp", "timeout", "59", "60 or more"),
    ("distdisp", "timeout", "5", "60 or more"),
]


@pytest.mark.parametrize(("kind", "option", "value"), ACCEPTED)
def test_a_value_that_the_bricks_allow_is_accepted(kind: str, option: str, value: str) -> None:
    check(kind, **{option: value})


@pytest.mark.parametrize(("kind", "option", "value", "says"), REFUSED)
def test_a_value_that_the_bricks_do_not_allow_is_refused_with_the_valid_ones(
    kind: str, option: str, value: str, says: str
) -> None:
    with pytest.raises(Refused) as caught:
        check(kind, **{option: value})
    assert caught.value.code == "bad-option" and caught.value.http == 400
    assert says in f"{caught.value.message} {caught.value.hint}" and (
        not value or value in caught.value.message
    )


def test_one_bad_option_among_several_is_enough_for_a_refusal() -> None:
    check("disp", quorum="5", timeout="60", spread="1")
    with pytest.raises(Refused, match="heal-timeout"):
        check("disp", quorum="5", timeout="10", spread="1")


def test_unchanged_options_and_non_numeric_values_are_not_checked_here() -> None:
    option_checks.check(volume("disp"), {"performance.io-cache": "on"})
    # The option table refuses these earlier.
    check("disp", quorum="many", spread="all", timeout="soon")


def test_only_the_first_bricks_of_a_large_volume_are_listed() -> None:
    big = Pool().volume("v", *(f"node{1 + i % 3}:/b/{i}" for i in range(9)), force=True)
    with pytest.raises(Refused) as caught:
        option_checks.check(big, {option_checks.READ_SUBVOLUME: "x" * 5000})
    assert caught.value.hint.endswith("v-client-5, ...") and len(caught.value.message) < 500


def test_a_replaced_bricks_xlator_keeps_its_number() -> None:
    """After a remove-brick the numbers have a gap, so the name matters and not the brick count."""
    grown = volume("dist3")
    first, *others = (
        grown.subvols[0].bricks if len(grown.subvols) == 1 else [s.bricks[0] for s in grown.subvols]
    )
    assert first.index == 0
    smaller = msgspec.structs.replace(
        grown, subvols=(msgspec.structs.replace(grown.subvols[0], bricks=tuple(others)),)
    )
    option_checks.check(smaller, {option_checks.READ_SUBVOLUME: "v-client-2"})
    with pytest.raises(Refused):
        option_checks.check(smaller, {option_checks.READ_SUBVOLUME: "v-client-0"})
    with pytest.raises(Refused):
        option_checks.check(smaller, {option_checks.DIRECTORY_SPREAD: "3"})


def test_volume_set_runs_these_checks_and_ignores_options_that_are_already_set() -> None:
    pool = Pool()
    pool.volume("v", *(f"node{1 + i % 3}:/b/{i}" for i in range(3)), force=True)
    with pytest.raises(Refused, match="subvols-per-directory"):
        pool.plan("volume-set", volume="v", options={"cluster.subvols-per-directory": "4"})
    assert (
        pool.do(
            "volume-set", None, volume="v", options={"cluster.subvols-per-directory": "3"}
        ).outcome
        == "done"
    )


def replicated(bricks: int = 3, **options: str) -> Pool:
    pool = Pool()
    places = (f"node{1 + i % 3}:/b/{i}" for i in range(bricks))
    pool.volume("v", *places, force=True, replica=3, options=options)
    return pool


@pytest.mark.parametrize(
    ("words", "says"),
    [
        ("storage.linux-aio on", "writes fail"),
        ("server.allow-insecure off client.bind-insecure on", "off too"),
        ("performance.aggregate-size 2GB", "window-size"),
        ("performance.io-cache on performance.cache-size 1MB", "4MB"),
        (
            "performance.io-cache on cache-min-file-size 2KB cache-max-file-size 1KB",
            "max-file-size",
        ),
        ("cluster.read-subvolume v-client-0", "read-subvolume-index"),
        ("cluster.read-subvolume-index 3", "at most 2"),
        ("cluster.data-self-heal open", "allowed are"),
        ("server.gid-timeout -1", "out of range"),
        ("storage.owner-uid 4294967294", "2147483647"),
        ("storage.reserve 100%", "100 bytes"),
        ("auth.allow volume", "keyword"),
        (r"cluster.extra-hash-regex ^(.+)\.tmp$", "[.]"),
    ],
)
def test_values_that_glusterd_accepts_but_that_break_glusterfs_are_refused(
    words: str, says: str
) -> None:
    options = dict(zip(words.split()[::2], words.split()[1::2], strict=True))
    with pytest.raises(Refused) as caught:
        replicated(6).plan("volume-set", volume="v", options=options)
    assert says in f"{caught.value.message} {caught.value.hint}"
    with pytest.raises(Refused):
        replicated(6, **options)


def test_a_value_is_stored_so_that_glusterfs_reads_it_as_intended() -> None:
    given = {"server.tcp-user-timeout": "2min", "allow-insecure": "off"}
    stored = Pool().volume("v", "node1:/b/1", force=True, options=given).options
    assert (stored["server.tcp-user-timeout"], stored["client.bind-insecure"]) == ("120", "off")


@pytest.mark.parametrize(
    ("words", "name", "stored"),
    [
        ("client.keepalive-time 30s", "client.keepalive-time", "30"),
        ("features.timeout 1.5m", "features.timeout", "90"),
        ("client.tcp-user-timeout -1", "client.tcp-user-timeout", "-1"),
        ("config.transport TCP", "config.transport", "tcp"),
        ("storage.reserve 1e9", "storage.reserve", "1000000000"),
        ("server.gid-timeout 4294967295", "server.gid-timeout", "4294967295"),
        ("aggregate-size 8MB", option_conflicts.WINDOW, "8MB"),
        ("performance.io-cache on cache-min-file-size 1KB", option_conflicts.MAX_FILE, "8191PB"),
    ],
)
def test_meaningful_values_that_glusterd_accepts_are_made_to_work(
    words: str, name: str, stored: str
) -> None:
    options = dict(zip(words.split()[::2], words.split()[1::2], strict=True))
    assert Pool().volume("v", "node1:/b/1", force=True, options=options).options[name] == stored


def test_a_reset_creates_no_conflict_and_an_existing_conflict_blocks_nothing() -> None:
    pool = replicated(**{"server.allow-insecure": "off"})
    with pytest.raises(Refused, match="no client can mount"):
        pool.plan("volume-reset", volume="v", options=["client.bind-insecure"])
    old = {"storage.linux-aio": "on"}
    option_checks.check_usable(pool.view(), old, old | {"user.a": "b"})


def test_sharding_orders_writes_unless_the_administrator_has_decided() -> None:
    sharded, ordered = {"features.shard": "enable"}, "performance.strict-write-ordering"
    assert option_conflicts.implied(sharded, {}) == {ordered: "on"}
    assert option_conflicts.implied(sharded, {ordered: "off"}) == {}
    assert option_conflicts.implied({"features.shard": "off"}, sharded) == {}
    assert option_conflicts.implied({"user.a": "b"}, sharded) == {}


def test_compression_needs_ordered_writes_and_glusterfs_10() -> None:
    given = {"network.compression": "on"}
    stored = given | option_conflicts.implied(given, {})
    assert "hang" in next(option_conflicts.conflicts(given, 100000))
    assert not list(option_conflicts.conflicts(stored, 100000))
    assert "corrupts" in next(option_conflicts.conflicts(stored, 110000))


@pytest.mark.parametrize(
    ("name", "value"),
    [("quorum-count", "3"), ("read-subvolume", "v-client-2"), ("read-subvolume-index", "2")],
)
def test_a_brick_that_an_option_needs_can_be_removed_once_the_option_is_reset(
    name: str, value: str
) -> None:
    pool = replicated(**{"cluster.quorum-type": "fixed", f"cluster.{name}": value})
    request = {"volume": "v", "bricks": ["node3:/b/2"], "replica": 2, "force": True}
    with pytest.raises(Refused) as caught:
        pool.plan("remove-brick-commit", **request)
    pool.do("volume-reset", None, volume="v", options=[caught.value.hint.split()[-1]])
    pool.plan("remove-brick-commit", **request)


def test_ipv6_requires_peers_that_have_it() -> None:
    peer, six = Pool().view().peers()[0], {"transport.address-family": "inet6"}
    check_family(six, [msgspec.structs.replace(peer, own_names=("10.0.0.1", "fd00::1"))])
    with pytest.raises(Refused, match="no IPv6 address"):
        check_family(six, [msgspec.structs.replace(peer, own_names=("10.0.0.1",))])


@pytest.mark.parametrize(
    ("switch", "name", "value"),
    [
        ("write-behind", "performance.write-behind-window-size", "0B"),
        ("write-behind", "performance.write-behind-window-size", "256KB"),
        ("read-ahead", "performance.read-ahead-page-count", "17"),
        ("io-cache", "performance.cache-refresh-timeout", "61"),
        ("readdir-ahead", "performance.rda-request-size", "1KB"),
        ("stat-prefetch", "performance.md-cache-timeout", "601"),
        ("features.shard", "features.shard-block-size", "1MB"),
    ],
)
def test_a_range_applies_only_while_the_xlator_is_on(switch: str, name: str, value: str) -> None:
    """glusterd 10.3 accepts each value while the xlator is off, and refuses to turn it on."""
    pool = Pool()
    pool.volume("v", "node1:/b/1", force=True, options={switch: "on"})
    with pytest.raises(Refused, match="out of range"):
        pool.do("volume-set", None, volume="v", options={name: value})
    pool.do("volume-set", None, volume="v", options={name: value, switch: "off"})
    stored = pool.view().volume("v")
    assert stored is not None and stored.options[name] == value
    with pytest.raises(Refused, match=name):
        pool.do("volume-set", None, volume="v", options={switch: "on"})


def test_a_reset_does_not_turn_on_an_xlator_with_a_value_out_of_range() -> None:
    pool = Pool()
    options = {"stat-prefetch": "off", "md-cache-timeout": "601"}
    pool.volume("v", "node1:/b/1", force=True, options=options)
    with pytest.raises(Refused, match="md-cache-timeout"):
        pool.do("volume-reset", None, volume="v", options=["performance.stat-prefetch"])
