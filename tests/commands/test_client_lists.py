"""The pool's list of clients and the volumes' own: editing them, and whom they admit."""

import pytest
from health_kit import run_checks
from msgspec.structs import replace
from pool_kit import Pool, peer_id

from gd2raft.commands.plan_effects import effects_of
from gd2raft.core import model
from gd2raft.core.glusterd import takeover
from gd2raft.core.monitoring.clients import client_reports
from gd2raft.core.monitoring.clients.checks import CHECKS
from gd2raft.core.monitoring.clients.client_reports import BrickClient, Holder, Refusal, Report
from gd2raft.core.plan import Refused
from gd2raft.core.pool import new_pool
from gd2raft.core.pool.feature_levels import OLDEST_LEVEL
from gd2raft.core.security import client_lists, exposure, peer_access, removed_acls

pytestmark = pytest.mark.fast

CLIENT, OTHER = "192.0.2.7", "198.51.100.7"


@pytest.fixture
def older() -> Pool:
    pool = Pool()
    pool.volume("v", "node1:/a")
    return pool


@pytest.fixture
def pool(older: Pool) -> Pool:
    older.store(model.CLUSTER, new_pool.records("pool", model.OP_VERSION)[model.CLUSTER])
    return older


def volume(pool: Pool) -> model.Volume:
    return pool.view().volume("v")


def admitted(pool: Pool) -> list[str]:
    return [a for a in (CLIENT, OTHER) if client_lists.admits(pool.view(), volume(pool), [a])]


def test_a_new_pool_admits_nobody_and_an_older_one_everybody(older: Pool) -> None:
    assert admitted(older) == [CLIENT, OTHER]
    assert "auth.allow" not in takeover.options_for_glusterd(older.view(), volume(older))
    older.store(model.CLUSTER, new_pool.records("pool", model.OP_VERSION)[model.CLUSTER])
    assert admitted(older) == []
    assert takeover.options_for_glusterd(older.view(), volume(older))["auth.allow"] == "0.0.0.0"


def test_the_first_own_entry_keeps_the_pools_clients_and_a_reset_returns_to_them(
    pool: Pool,
) -> None:
    pool.do("client-allow", None, addresses=["192.0.2.0/24"])
    pool.do("volume-client-allow", None, volume="v", addresses=[OTHER])
    assert admitted(pool) == [CLIENT, OTHER]
    assert "still admit" in pool.plan("client-remove", addresses=["192.0.2.0/24"]).concerns[0]
    pool.do("volume-client-remove", None, volume="v", addresses=["192.0.2.0/24", OTHER])
    assert admitted(pool) == [], "an emptied list does not fall back to the pool's"
    pool.do("volume-reset", None, volume="v", options=["auth.allow"])
    assert admitted(pool) == [CLIENT]


def test_an_older_pool_closes_only_when_its_star_is_removed(older: Pool) -> None:
    older.do("client-allow", None, addresses=[CLIENT])
    assert admitted(older) == [CLIENT, OTHER] and not client_lists.is_closed(older.view())
    (effect,) = effects_of(older.view(), older.plan("client-remove", addresses=["*"]))
    assert effect.names == {"auth.allow"}, "the rule about mounts sees the change"
    older.do("client-remove", None, addresses=["*"])
    assert admitted(older) == [CLIENT] and client_lists.is_closed(older.view())


def test_the_pools_list_waits_for_the_end_of_an_upgrade(older: Pool) -> None:
    older.store(model.CLUSTER, model.Cluster(id="pool", feature_level=OLDEST_LEVEL))
    with pytest.raises(Refused, match="upgrade"):
        older.plan("client-allow", addresses=[CLIENT])
    assert not run_checks(CHECKS, older.view(), client_reports={})


@pytest.mark.parametrize(
    "address", ["", "web1", "all", "10.0.0.256", "10.0.0.0/33", "a,b", "/d(*)", "0.0.0.0", "1`x`"]
)
def test_anything_but_an_address_or_a_network_is_refused(pool: Pool, address: str) -> None:
    with pytest.raises(Refused) as refusal:
        pool.plan("client-allow", addresses=[address])
    assert refusal.value.code == "bad-address"


def test_an_address_inside_a_listed_network_cannot_be_removed(pool: Pool) -> None:
    pool.do("client-allow", None, addresses=["192.0.2.0/24"])
    with pytest.raises(Refused, match="not an entry"):
        pool.plan("client-remove", addresses=[CLIENT])


def test_the_password_matters_under_the_pools_list_but_is_not_reported(pool: Pool) -> None:
    assert exposure.needs_password(pool.view(), volume(pool), peer_id(1), "10.0.0.1")
    assert exposure.is_guarded(pool.view(), volume(pool)) and not exposure.overheard(volume(pool))


def test_resetting_the_names_of_certificates_does_not_open_a_closed_volume(pool: Pool) -> None:
    lifted = replace(volume(pool), lifted=("auth.ssl-allow",))
    seen = peer_access.for_brick(pool.view(), lifted, next(lifted.bricks()))
    assert "auth.ssl-allow" not in removed_acls.for_brick(pool.view().glance, seen).options


def reports() -> dict[str, Report]:
    """One client on two networks, root's mount and a service on node1, and a mount on node2."""
    holders = [
        Holder("v", CLIENT, 100000, 1.0, has_password=False),
        Holder("v", "127.0.0.1", 100000, 2.0, has_password=True),
        Holder("v", "", 100000, 3.0, has_password=True),
        Holder("v", "10.0.0.2", 100000, 4.0, has_password=False),
    ]
    seen = [BrickClient(address, 100000) for address in (OTHER, "10.0.0.1", "10.0.0.2")]
    elsewhere = [BrickClient(CLIENT, 100000), *seen[1:]]
    return {peer_id(1): Report(holders, {"v": seen}), peer_id(2): Report([], {"v": elsewhere})}


def test_each_mount_is_listed_once_and_services_are_not(older: Pool) -> None:
    names = [older.view().host(peer_id(n)) for n in (1, 2)]
    mounts = client_reports.mounts(older.view(), reports())
    assert sorted(mount.machine for mount in mounts) == sorted([CLIENT, *names])


def test_the_warning_admits_every_address_in_use_and_no_peer_that_has_the_password(
    older: Pool,
) -> None:
    (finding,) = run_checks(CHECKS, older.view(), client_reports=reports())
    assert finding.command == f"gd2 client allow 10.0.0.2 {CLIENT} {OTHER}"
    assert "`gd2 client remove '*'`" in finding.advice
    assert "`gd2 cluster set rest.plain-http local rest.metrics token`" in finding.advice


@pytest.mark.parametrize(
    ("address", "rekeys", "is_mounted", "is_needed"),
    [
        ("127.0.0.1", 0, True, False),
        ("127.0.0.1", 1, True, True),
        ("10.0.0.1", 0, True, True),
        ("10.0.0.1", 1, False, False),
    ],
    ids=["localhost", "older password", "may have moved here", "a service"],
)
def test_the_warning_admits_a_peer_whose_mount_may_lack_the_password(
    older: Pool, address: str, rekeys: int, is_mounted: bool, is_needed: bool
) -> None:
    older.store(model.volume_key("v"), replace(volume(older), rekeys=rekeys))
    holders = [Holder("v", address, 100000, 1.0, has_password=True)]
    seen = [BrickClient("10.0.0.1", 100000)] * is_mounted
    found = client_reports.addresses_in_use(
        older.view(), {peer_id(1): Report(holders, {"v": seen})}
    )
    assert found == ["10.0.0.1"] * is_needed


def test_the_warning_adds_to_a_volumes_own_list_whoever_fetches_its_volfile(older: Pool) -> None:
    older.store(model.volume_key("v"), replace(volume(older), options={"auth.allow": OTHER}))
    (finding,) = run_checks(CHECKS, older.view(), client_reports=reports())
    assert finding.command == f"gd2 client allow 10.0.0.2 {CLIENT} volume v"


def test_a_refusal_is_shown_until_its_command_has_run(pool: Pool) -> None:
    pool.do("volume-client-allow", None, volume="v", addresses=[OTHER])
    refused = {peer_id(1): Report(refusals=[Refusal("v", CLIENT, "bricks", 1.0)])}
    (finding,) = run_checks(CHECKS, pool.view(), client_reports=refused)
    assert finding.command == f"gd2 client allow {CLIENT} volume v"
    pool.do("volume-client-allow", None, volume="v", addresses=[CLIENT])
    assert not run_checks(CHECKS, pool.view(), client_reports=refused)
