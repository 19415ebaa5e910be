"""The judge of `bench outage --dead-peers` and `--breaks` notices each kind of harm."""

from __future__ import annotations

from typing import Any

import pytest

from bench.outage.isolation import run
from bench.outage.isolation.programs import Effect, content
from bench.outage.isolation.trials import Outcome
from bench.outage.isolation.workload import FOLLOWED, Call, Program, differences, old_reads

pytestmark = pytest.mark.fast


def call(kind: str, number: int, *, name: str = "", error: str = "", **effect: Any) -> Call:
    program = Program(None, "v", kind, name)
    return Call(program, number, float(number), 0.5, error, Effect(**effect))


def test_an_acknowledged_write_or_removal_must_show_but_a_failed_one_need_not() -> None:
    calls = [
        call("image", 0, path="/m/top/image", size=2),
        call("image", 1, error="EIO"),
        call("image", 2, path="/m/top/image", offset=4, size=2),
        call("directory", 0, path="/m/top/d/0", size=2, removed="/m/top/d/0.new"),
    ]
    good = {"image": content(0, 2) + b"??" + content(2, 2), "d/0": content(0, 2)}
    assert list(differences(calls, "top", good)) == []
    bad = {"image": content(0, 2) + bytes(4), "d/0": None, "d/0.new": b""}
    assert sorted(differences(calls, "top", bad)) == [
        "d/0.new: still exists",
        "d/0: wrong bytes at 0",
        "image: wrong bytes at 4",
    ]


def test_a_read_is_old_only_if_it_began_after_the_missing_write_had_returned() -> None:
    write = call("image", 3, name=FOLLOWED)
    assert old_reads([write, call("follower", 3, followed=3), call("follower", 5, followed=4)]) == 0
    assert old_reads([write, call("follower", 4, followed=3)]) == 1


def test_less_harm_elsewhere_makes_up_for_nothing() -> None:
    fine = Outcome([call("image", 0)], (), (), 0, 0)
    failing = fine._replace(calls=[call("image", 0, error="EIO")])
    mine = {"switch": {"a": fine._replace(lost_locks=["image"]), "b": failing}}
    other = {"switch": {"a": failing, "b": fine}}
    assert run.compare(8, mine, other).problems == [
        "switch, a: 1 lost locks instead of 0",
        "switch, b: 1 failed calls instead of 0",
    ]
    assert run.compare(8, mine, mine).problems == []


def test_an_old_read_is_harm() -> None:
    write = call("image", 3, name=FOLLOWED)
    fine = Outcome([write, call("follower", 4, followed=4)], (), (), 0, 0)
    old = fine._replace(calls=[write, call("follower", 4, followed=3)])
    found = run.compare(8, {"switch": {"a": old}}, {"switch": {"a": fine}})
    assert found.problems == ["switch, a: 1 old reads instead of 0"]
