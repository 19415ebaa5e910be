"""Builds the pool, runs the jobs in turn, and reports them."""

from __future__ import annotations

import json
import shutil
import sys
import time
from collections.abc import Sequence
from typing import NamedTuple

from bench.common import report
from bench.common.findings import Findings
from bench.fleet.operate import files
from bench.fleet.operate.files import Files
from bench.fleet.operate.jobs import JOBS, await_writes, require, require_right_bytes
from bench.fleet.operate.observers import SAMPLE_S
from bench.fleet.operate.site import ZonedSite
from bench.rig.namespaces import Rig, RigError, why_not
from bench.rig.sides import NotDone

PEERS, PEERS_MIN = 24, 12
"""With three peers in each zone, 4+2 still fits after a server and a zone have gone."""


class Outcome(NamedTuple):
    job: str
    passed: bool
    observed: str
    writes: int
    failed_writes: int
    seconds: float


def _shapes(peers: int) -> dict[str, list[str]]:
    """Return the arguments of `volume create` by volume."""
    replicated = ["size", "1GiB", "replica", "3"]
    dispersed = ["size", "4GiB", "disperse", "6", "redundancy", "2"]
    shapes = {f"replicated{number}": replicated for number in range(peers // 4)}
    return shapes | {f"dispersed{number}": dispersed for number in range(peers // 12)}


def _build(site: ZonedSite, volumes: list[Files]) -> None:
    site.form()
    for name, shape in _shapes(len(site.peers)).items():
        site.gd2("volume", "create", name, *shape)
        site.gd2("volume", "start", name)
        volumes.append(Files(site, name))
        volumes[-1].start()
    site.await_health()


def _run_job(name: str, site: ZonedSite, volumes: Sequence[Files]) -> Outcome:
    began = time.monotonic()
    written = sum(each.written for each in volumes)
    for each in volumes:
        each.errors.clear()
    passed = True
    try:
        observed = JOBS[name].run(site, volumes)
        site.await_health()
        await_writes(volumes)
        require_right_bytes(volumes)
        errors = [error for each in volumes for error in each.errors]
        require(not (errors and JOBS[name].undisturbed), f"writes failed: {errors[:3]}")
    except (NotDone, RigError, OSError) as error:
        passed = False
        observed = " ".join(str(error).split())
    return Outcome(
        job=name,
        passed=passed,
        observed=observed,
        writes=sum(each.written for each in volumes) - written,
        failed_writes=sum(len(each.errors) for each in volumes),
        seconds=round(time.monotonic() - began),
    )


def _operate(rig: Rig, jobs: Sequence[str], progress: Findings) -> list[Outcome]:
    """Run the jobs. One that fails ends the run unless the pool is healthy again."""
    site = ZonedSite(rig)
    volumes: list[Files] = []
    outcomes = []
    try:
        _build(site, volumes)
        for name in progress.one_by_one(jobs):
            outcomes.append(_run_job(name, site, volumes))
            progress.say(
                f"{'passed' if outcomes[-1].passed else 'FAILED'}: {outcomes[-1].observed}"
            )
            if not outcomes[-1].passed and not site.is_whole():
                break
    finally:
        for each in volumes:
            each.stop()
    return outcomes


def _table(jobs: Sequence[str], outcomes: Sequence[Outcome]) -> list[list[str]]:
    rows = [["job", "goal", "observed", "writes", "failed writes", "seconds"]]
    for each in outcomes:
        verdict = "met" if each.passed else "**missed**"
        counts = map(str, (each.writes, each.failed_writes, each.seconds))
        rows.append([JOBS[each.job].title, verdict, each.observed.replace("|", "/"), *counts])
    return rows + [[JOBS[name].title, "not run", "", "", "", ""] for name in jobs[len(outcomes) :]]


def _write_docs(peers: int, table: list[list[str]]) -> None:
    facts = [
        f"{peers} real daemons run in four zones, each in its own network namespace with one loop device and default timeouts. "
        f"They hold {peers // 4} replica 3 volumes and {peers // 12} dispersed 4+2 volumes, all created by size. The jobs run in turn on this one pool.",
        f"Each volume has {files.FIXED_FILES} fixed files of {files.FIXED_BYTES // 1024} KiB, and a FUSE client that writes and syncs one of {files.CHANGING_FILES} other files every second. "
        "After each job, a new mount of every volume must show exactly the acknowledged bytes. After a drain, `volume check --deep` also compares the new bricks with the others.",
        "A machine that loses power is unplugged first, and then its processes are killed. Its disk keeps what was in the page cache, which `bench integrity` covers instead.",
        f"During a drain, the bricks' disks are examined every {SAMPLE_S:g} s, and a brick lacks its copy until it has the blocks of all fixed files. "
        "Working peers are drained with `accept all`, because files are open. Failed writes miss the goal only in the first two jobs.",
        "The times include the comparisons and the waits for alerts. The machine need not be idle, so they are no measure of speed.",
    ]
    title = "Operating a pool in four zones"
    report.write_section("fleet-operate", title, facts, report.markdown(table))


def main(peers: int, wanted: Sequence[str], *, write_docs: bool, as_json: bool) -> int:
    if reason := why_not():
        print(f"bench fleet: {reason}", file=sys.stderr)
        return 2
    jobs = [name for name in JOBS if name in wanted]
    progress = Findings(name="fleet-operate", peers=peers)
    with Rig(peers + 1, keep=True) as rig:
        progress.say(f"the logs are in {rig.directory}, and stay there if a job fails")
        outcomes = _operate(rig, jobs, progress)
    has_passed = len(outcomes) == len(jobs) and all(each.passed for each in outcomes)
    if has_passed:
        shutil.rmtree(rig.directory)
    table = _table(jobs, outcomes)
    report.show(table)
    if write_docs:
        _write_docs(peers, table)
    if as_json:
        print(json.dumps(progress.found | {"jobs": [each._asdict() for each in outcomes]}))
    return 0 if has_passed else 1
