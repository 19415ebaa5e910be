"""A fault in one feature does not disturb the bricks or the other features."""

from collections.abc import Iterator
from typing import Any

import pytest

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
