"""Shared by the benchmarks that look for violations: a directory, a run and a verdict.

The exit status is 0 if nothing was violated, 1 after a violation or an incomplete run, and 2 if the
benchmark cannot run here. This file must not know what is run.
"""

import argparse
import http.client
import json
import shutil
import sys
import tempfile
from collections import Counter
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Protocol

from bench.rig.namespaces import RigError
from bench.rig.rest import RestFailed
from bench.rig.waiting import NotDone

FAILURES = (NotDone, RigError, RestFailed, OSError, http.client.HTTPException)
SHOWN_MAX = 20


class Verdict(Protocol):
    """What a run found."""

    @property
    def violations(self) -> Sequence[str]: ...


def proved[V: Verdict](
    name: str,
    options: argparse.Namespace,
    of: str,
    run: Callable[[Path], V],
    *,
    cannot: str | None,
    show: Callable[[V], None],
    write_docs: Callable[[V], None],
    as_json: Callable[[V], dict[str, object]],
) -> int:
    """Run the benchmark in its own directory, which is kept if there is a violation.

    `of` describes the run in the first line. `cannot` is a reason why it cannot run.
    """
    if cannot:
        print(f"bench {name}: can't run: {cannot}", file=sys.stderr)
        return 2
    directory = Path(tempfile.mkdtemp(prefix=f"bench-{name}-", dir=options.directory))
    print(f"seed {options.seed}, {of}, in {directory}", file=sys.stderr, flush=True)
    try:
        outcome = run(directory)
    except FAILURES as error:
        print(
            f"bench {name}: seed {options.seed}: {type(error).__name__}: {error}\n  what is left: {directory}",
            file=sys.stderr,
        )
        return 1
    show(outcome)
    if outcome.violations:
        print(
            f"seed {options.seed}: {len(outcome.violations)} violations; logs: {directory}",
            file=sys.stderr,
        )
    elif not options.keep:
        shutil.rmtree(directory, ignore_errors=True)
    if options.write_docs:
        write_docs(outcome)
    if options.json:
        print(json.dumps(as_json(outcome)))
    return 1 if outcome.violations else 0


def show_troubles(repeated: Counter[str], violations: Sequence[str]) -> None:
    """Print why commands were retried, and the first violations."""
    reasons = ", ".join(f"{why} ({times})" for why, times in repeated.most_common())
    print(f"\nasked again because of: {reasons or 'nothing'}")
    for text in violations[:SHOWN_MAX]:
        print(f"VIOLATION: {text}")
