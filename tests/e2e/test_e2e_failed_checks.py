"""A core health check that raises breaks neither `gd2 health`, `gd2 status` nor /metrics."""

import pytest
from kit.pool import MakePool

pytestmark = pytest.mark.real

PLANT_BUG = """
from gd2raft.core.monitoring.volumes import checks

def broken(*arguments):
    raise KeyError("planted secret")

checks._rate_copies = broken
"""


def test_a_failed_check_is_shown_and_makes_its_volumes_unknown(make_pool: MakePool) -> None:
    pool = make_pool(1)
    (peer,) = pool.peers
    peer.planted_error = "planted secret"
    peer.altered(PLANT_BUG, after_imports=True)
    pool.start().form()
    pool.made("v")

    health, status = peer.gd2("health", "--check"), peer.gd2("status")
    print(health.out, status.out)
    assert health.code == 1 and "the check for VOLUME_OFFLINE raised KeyError" in health.out
    assert "planted secret" not in health.out
    assert "unknown" in status.out and "HEALTH_CHECK_FAILED" in status.out
    metrics = peer.text("/metrics")
    assert 'gd2raft_health_findings{code="HEALTH_CHECK_FAILED",severity="warning"} 1' in metrics
    assert 'code="VOLUME_OFFLINE"' not in metrics
