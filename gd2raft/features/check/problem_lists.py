"""The full list of a run's problems, which is a file on the peer that carries the run out."""

import asyncio
import contextlib
import itertools
import os
import uuid
from collections.abc import Collection, Sequence
from pathlib import Path

import msgspec

from gd2raft.core import model
from gd2raft.core.copies.entries import exchanged
from gd2raft.core.findings import brick_name
from gd2raft.feature_context import FeatureContext
from gd2raft.features.check import brick_numbers
from gd2raft.features.check.cases import Finding
from gd2raft.features.check.records import Earlier
from gd2raft.gluster.diagnostics.query import Query, QueryFailed
from gd2raft.queries.kind import Sender

PAGE_MAX = 1000
PAGE_BYTES_MAX = 2 << 20


class ProblemPageQuery(msgspec.Struct, frozen=True):
    run: str
    offset: int
    count: int


class Lines(msgspec.Struct, frozen=True):
    findings: list[Finding]


def _file(context: FeatureContext, run: str) -> Path:
    return context.state_dir / "checks" / f"{uuid.UUID(run)}.jsonl"


def read(context: FeatureContext, run: str, offset: int, count: int) -> list[Finding]:
    """Return the findings that are on the disk. This blocks."""
    findings = []
    with contextlib.suppress(OSError, msgspec.MsgspecError), _file(context, run).open("rb") as file:
        for line in itertools.islice(file, offset, offset + count):
            findings.append(msgspec.json.decode(line, type=Finding))
    return findings


def write(context: FeatureContext, run: str, findings: Sequence[Finding], size: int) -> int:
    """Write findings after the first `size` bytes, and return the new size. This blocks."""
    path = _file(context, run)
    path.parent.mkdir(mode=0o700, exist_ok=True)
    with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600), "wb") as file:
        file.seek(size)
        file.write(msgspec.json.Encoder().encode_lines(findings))
        file.truncate()
        os.fsync(file.fileno())
        return file.tell()


def remove_others(context: FeatureContext, runs: Collection[str], before: float) -> None:
    """Delete the lists of other runs that were last written before a time. This blocks."""
    for path in (context.state_dir / "checks").glob("*.jsonl"):
        if path.stem not in runs and path.stat().st_mtime < before:
            path.unlink(missing_ok=True)


async def _page(context: FeatureContext, volume: model.Volume, wanted: ProblemPageQuery) -> Lines:
    try:
        count = max(0, min(wanted.count, PAGE_MAX))
        found = await asyncio.to_thread(read, context, wanted.run, wanted.offset, count)
    except ValueError as error:
        raise QueryFailed(f"{wanted.run[:40]!r} does not identify a check") from error
    while len(msgspec.json.encode(found)) > PAGE_BYTES_MAX:
        del found[len(found) // 2 :]
    return Lines(found)


QUERY = Query("check-problems", _page, ProblemPageQuery, members_only=True)


async def fetch(
    sender: Sender, view: model.View, volume: model.Volume, run: Earlier
) -> list[Finding]:
    """Return a run's findings, numbered for the bricks that the volume has now.

    If its peer cannot provide them, return those of the summary.
    """
    progress = run.progress
    findings: list[Finding] = []
    while (left := progress.problem_count - len(findings)) > 0:
        wanted = ProblemPageQuery(run.id, len(findings), left)
        replies = await QUERY.send(sender, volume, wanted, peers=[run.peer_id])
        if not (more := replies.values.get(run.peer_id, Lines([])).findings):
            rest = progress.problems[len(findings) :]
            findings += [Finding(exchanged(problem.path), problem) for problem in rest]
            break
        findings += more
    names = {brick.id: brick_name(view, brick) for brick in volume.bricks()}
    return await asyncio.to_thread(brick_numbers.for_present_bricks, names, findings)
