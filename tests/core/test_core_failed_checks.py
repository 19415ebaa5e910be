"""A health check that raises is reported, hides no other check, and leaves no volume rated well."""

import pytest
from pool_kit import Pool, peer_id

from gd2raft.core.findings import About, Code, Finding, Serving, Severity, catalog
from gd2raft.core.monitoring import feature_checks, health_checks
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.monitoring.health_checks import CORE_CHECKS, examine
from gd2raft.core.monitoring.observations import PoolObservation
from gd2raft.core.monitoring.operations.codes import HEALTH_CHECK_FAILED
from gd2raft.core.monitoring.pool.codes import DISK_FULL
from gd2raft.core.monitoring.report.causes import volume_states

pytestmark = pytest.mark.fast

OWN = Code("OWN", Severity.INFO, "", "", "gd2 volume info {volume}")
MISTYPED = Code("MISTYPED", Severity.INFO, "", "", "gd2 volume info {volumes}")


@pytest.fixture
def pool() -> Pool:
    pool = Pool(3)
    pool.volume("v", "node1:/v")
    pool.do("volume-start", volume="v")
    return pool


def found_in(pool: Pool) -> list[Finding]:
    online = {peer_id(number) for number in (1, 2, 3)}
    seen = PoolObservation(
        quorum=True, leader=peer_id(1), voters=3, online=online, disks_full={peer_id(2)}
    )
    return examine(pool.view().glance, seen).found


def failures(found: list[Finding]) -> list[Finding]:
    return [finding for finding in found if finding.code is HEALTH_CHECK_FAILED]


def broken(*_):
    raise KeyError("planted secret")


@pytest.fixture
def install(monkeypatch):
    def install(check: HealthCheck) -> None:
        monkeypatch.setitem(feature_checks._CHECKS, check.code.name, check)
        monkeypatch.setitem(catalog(), check.code.name, check.code)

    return install


@pytest.mark.parametrize("check", CORE_CHECKS, ids=lambda check: check.code.name)
def test_a_core_check_that_raises_costs_only_its_own_findings(pool, monkeypatch, check) -> None:
    before = found_in(pool)
    assert not failures(before)
    checks = [each._replace(find=broken) if each is check else each for each in CORE_CHECKS]
    monkeypatch.setattr(health_checks, "CORE_CHECKS", checks)
    found = found_in(pool)
    (failure,) = failures(found)
    assert failure.what.startswith(
        f"the check for {check.code.name} raised KeyError in {__name__}:"
    )
    assert "planted secret" not in failure.what
    assert any(each.code is DISK_FULL for each in found) == (check.code is not DISK_FULL)
    rates_volumes = check.code.state is not Serving.FULLY
    states = {name: each.state for name, each in volume_states(found).items()}
    assert states == ({"v": Serving.UNKNOWN} if rates_volumes else {})


def test_what_a_check_has_found_before_it_raised_is_reported(pool, install) -> None:
    def find(view):
        yield Finding(OWN, "found", About.POOL)
        broken()

    install(HealthCheck(OWN, find))
    assert {OWN, HEALTH_CHECK_FAILED} <= {each.code for each in found_in(pool)}


def test_a_check_may_pass_the_name_of_its_code(pool, install) -> None:
    install(HealthCheck(OWN, lambda view: [Finding("OWN", "found", About.VOLUME, volume="v")]))
    (found,) = (each for each in found_in(pool) if each.code is OWN)
    assert found.command == "gd2 volume info v"


@pytest.mark.parametrize("registered", [OWN, MISTYPED], ids=["unregistered", "bad command"])
def test_a_finding_that_cannot_be_shown_fails_its_check(pool, install, registered) -> None:
    install(HealthCheck(registered, lambda view: [Finding(MISTYPED, "found", About.POOL)]))
    found = found_in(pool)
    assert len(failures(found)) == 1
    assert MISTYPED not in {each.code for each in found}


@pytest.mark.parametrize("what", ["caf\udce9", ValueError("not a text")], ids=["bytes", "object"])
def test_a_finding_that_cannot_be_encoded_fails_its_check(pool, install, what) -> None:
    install(HealthCheck(OWN, lambda view: [Finding(OWN, what, About.POOL)]))
    found = found_in(pool)
    assert len(failures(found)) == 1
    assert OWN not in {each.code for each in found}


def test_a_failed_search_for_planned_work_keeps_the_findings(pool, monkeypatch) -> None:
    monkeypatch.setattr(health_checks, "expected", broken)
    assert {DISK_FULL, HEALTH_CHECK_FAILED} <= {each.code for each in found_in(pool)}
