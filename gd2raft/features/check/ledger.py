"""What a run has found so far. Its stages advance `Ledger.run`, from which a restart continues."""

import itertools
from collections.abc import Iterable
from typing import Any

import structlog
from msgspec.structs import replace

from gd2raft.core.copies.entries import readable
from gd2raft.core.events import VALUE_CHARS_MAX
from gd2raft.features.check.cases import Case, Finding
from gd2raft.features.check.examiner import Examiner
from gd2raft.features.check.records import Run

HEALING_MAX = 200
HEALING_BYTES_MAX = 16 << 10
CHANGES_CHARS_MAX = VALUE_CHARS_MAX - 50

log = structlog.get_logger("check")


class Ledger:
    """`earlier` has the problems of the previous run, grouped by place."""

    def __init__(self, run: Run, findings: list[Finding], earlier: list[Finding]) -> None:
        self.run = run
        self.findings = findings
        self.offsets = dict(run.offsets)
        self.places = {finding.place for finding in findings}
        self.skipped: set[str] = set()
        groups: dict[str, list[Finding]] = {}
        for finding in earlier:
            groups.setdefault(finding.place, []).append(finding)
        self.earlier = list(groups.values())

    def update(self, **progress: Any) -> None:
        self.run = replace(self.run, progress=replace(self.run.progress, **progress))

    def note_gap(self, reason: str) -> None:
        self.run = replace(self.run, progress=self.run.progress.with_gap(reason))

    def note_change(self, text: str) -> None:
        """Log a change, and keep it for the repair's event if it fits."""
        run = self.run
        log.info("a repair has changed a brick", volume=run.volume, change=text)
        changes = (*run.changes, text[:CHANGES_CHARS_MAX])
        fits = len("; ".join(changes)) <= CHANGES_CHARS_MAX
        self.run = replace(run, changed=run.changed + 1, changes=changes if fits else run.changes)

    def skip(self, path: str, why: str) -> None:
        self.skipped.add(path)
        self.note_gap(f"{path} was not examined ({why})")

    def add(self, findings: Iterable[Finding], cases: Iterable[Case] = (), **fields: Any) -> None:
        """Record the outcome of a step together with the point after it."""
        findings = list(findings)
        run = self.run
        healing = [c.place for c in cases if c.healing and c.place not in run.healing_places]
        places = (*run.healing_places, *healing)[:HEALING_MAX]
        self.findings += findings
        self.places.update(finding.place for finding in findings)
        self.run = replace(
            run,
            progress=run.progress.with_problems(finding.problem for finding in findings),
            healing=run.healing + len(healing),
            healing_path=run.healing_path or readable(next(iter(healing), "")),
            healing_places=places
            if len("".join(places)) <= HEALING_BYTES_MAX
            else run.healing_places,
            **fields,
        )

    async def record(self, examiner: Examiner, cases: Iterable[Case], **fields: Any) -> None:
        """Add the cases at places that are not listed yet."""
        cases = [case for case in cases if case.place not in self.places]
        self.add(
            [each for case in cases for each in await examiner.describe(case)], cases, **fields
        )

    def keep_earlier(self) -> None:
        """Take over the earlier problems that a run has not reached, because it ends early."""
        run = self.run
        first = 0
        if run.stage == "earlier" or (run.stage == "repair" and run.phase):
            first = run.item if run.phase <= 1 else len(self.earlier)
        groups = (group for group in self.earlier[first:] if group[0].place not in self.places)
        self.add(itertools.chain.from_iterable(list(groups)), item=len(self.earlier))
