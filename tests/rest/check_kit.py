"""Stands in for the peer that carries out checks and repairs, for tests of the REST API."""

import asyncio
import uuid
from collections.abc import Sequence

import msgspec
from msgspec.structs import replace
from rest_kit import MemoryApi

from gd2raft.core import kv, model
from gd2raft.core.copies.check_results import CheckProblem, CheckProgress
from gd2raft.core.findings import brick_name
from gd2raft.features.check import problem_lists, records
from gd2raft.features.check.cases import Finding
from gd2raft.features.check.rules.plan import Site
from gd2raft.features.check.rules.verdicts import verdict
from gd2raft.queries.kind import Answered


def store_check(api: MemoryApi, volume: model.Volume, bad: model.Brick) -> str:
    """Store a finished check that has found wrong data in /file on a brick, and return its id."""
    name, number = brick_name(api.view(), bad), list(volume.bricks()).index(bad)
    problem = CheckProblem(kind="contents", path="/file", bricks=(name,), repairable=True)
    action = replace(verdict("contents", "", [number], "data"), good=(int(not number),))
    site = Site(place="/file", path="/file", actions=(action,))
    run = records.Run(
        volume=volume.name,
        id=str(uuid.uuid4()),
        peer_id=bad.peer_id,
        layout=records.layout_of(volume),
        progress=CheckProgress(deep=True, started=1.0, ended=2.0).with_problems([problem]),
    )
    api.put(records.RUNS + volume.name, run)
    lines = problem_lists.Lines([Finding("/file", problem, site=site)])
    api.answers_to["check-problems"] = {run.peer_id: Answered(value=msgspec.to_builtins(lines))}
    return run.id


def finish_repairs(api: MemoryApi, events: Sequence[kv.Event]) -> None:
    """Let each repair that these events have started fix everything."""
    for event in (each for each in events if each.key.startswith(records.RUNS) and each.value):
        run = msgspec.json.decode(event.value or b"", type=records.Run)
        if run.is_running and run.progress.action == "repair":
            done = replace(run, progress=replace(run.progress, ended=3.0, repaired=1), earlier=None)
            asyncio.get_running_loop().call_soon(api.put, event.key, done)
