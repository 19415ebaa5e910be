"""Builds the pool, runs the jobs in turn, and reports them."""

import json
import shutil
import sys
import time
from collections.abc import Sequence
from typing import NamedTuple

from bench.common import report
from bench.common.findings import Findings
from bench.fleet.operate.files import Files
from bench.fleet.operate.jobs import JOBS, await_writes, require, require_right_bytes
from bench.fleet.operate.site import ZonedSite
from bench.rig.namespaces import Rig, RigError, why_not
from bench.rig.waiting import NotDone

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
        f"{peers} real daemons hold {peers // 4} replica 3 and {peers // 12} dispersed 4+2 volumes under writers. "
        "[The method](../docs/design/many-peers.md#how-the-benchmark-operates-a-pool) describes the pool and the checks.",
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
