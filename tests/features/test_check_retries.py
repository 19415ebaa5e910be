"""A path that changes during its examination is examined again from the start."""

import asyncio
from types import SimpleNamespace

from gd2raft.features.check.examiner import Examiner
from gd2raft.features.check.scan.requests import CHANGED, Busy
from gd2raft.features.check.walk import Triage, Walk


class AfterHeal(Examiner):
    """Self-heal has replaced the copy that any earlier exam describes, and the path is sound."""

    async def examine(self, place, options, done=()):
        if done:
            raise Busy(CHANGED)


async def one_by_one(paths, work, _is_small):
    return [await work(path) for path in paths]


def test_a_copy_that_self_heal_has_just_replaced_does_not_leave_the_check_incomplete() -> None:
    skipped = {}
    examiner = AfterHeal(
        SimpleNamespace(each=one_by_one, is_whole=False, sets=()), skipped.__setitem__
    )
    walk = Walk(examiner, deep=False, offsets={}, unreadable=print)
    outdated = SimpleNamespace(path="/f", found=SimpleNamespace(looks={}))
    assert asyncio.run(walk._places(Triage([], []), [outdated])) == []
    assert skipped == {}
