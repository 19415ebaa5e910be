"""A fault in one feature does not disturb the bricks, the other features or the health report."""

from collections.abc import Iterator
from typing import Any

import pytest
from pool_kit import Pool

from gd2raft.core.findings import About, Code, Finding, Severity
from gd2raft.core.monitoring import feature_checks
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.gluster.services import FeatureServices, Service
from gd2raft.process import ProgramSpec

pytestmark = pytest.mark.fast

CONTEXT: Any = None


def program(name: str) -> ProgramSpec:
    return ProgramSpec(name=name, command=("true",), log_file="x.log")


@pytest.mark.parametrize("fault", [KeyError("bug"), program("shd/v1")], ids=["raises", "foreign"])
def test_a_broken_service_keeps_its_last_processes(fault: Exception | ProgramSpec) -> None:
    answers: list[Exception | ProgramSpec] = [program("a/v1"), fault]

    def flaky(context: object) -> Iterator[ProgramSpec]:
        if isinstance(answer := answers.pop(0), Exception):
            raise answer
        yield answer

    services = (
        Service("A", "a/{volume}", processes=flaky),
        Service("B", "b/all", processes=lambda context: [program("b/all")]),
    )
    features = FeatureServices(CONTEXT, services, ())
    for _ in range(2):
        assert [spec.name for spec in features.specs()] == ["a/v1", "b/all"]
    assert answers == []


def test_a_broken_health_check_is_reported_beside_the_others(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def broken(view: object) -> list[Finding]:
        raise KeyError("bug")

    def sound(view: object) -> list[Finding]:
        return [Finding("SOUND", "found", About.POOL)]

    checks = {
        name: HealthCheck(Code(name, Severity.INFO, "", ""), find)
        for name, find in (("BROKEN", broken), ("SOUND", sound))
    }
    monkeypatch.setattr(feature_checks, "_CHECKS", checks)
    assert [(f.code, f.what) for f in feature_checks.findings(Pool(1).view())] == [
        ("TASK_FAILING", "the health check BROKEN raised KeyError"),
        ("SOUND", "found"),
    ]
