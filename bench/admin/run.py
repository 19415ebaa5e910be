"""Types random commands into a pool of real servers while files are written and servers fail.

After each burst of commands it types what health advises, and checks the data, the pool, the
commands' outcomes and the logs. At the end it deletes everything and looks for leftovers. A seed
does not repeat the daemons' timing, on which later draws depend. A trace repeats the same events.
"""

import argparse
import json
import shutil
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

import msgspec

from bench.admin import events, trace
from bench.admin.draws import bursts
from bench.admin.events import Event
from bench.admin.failures import Check
from bench.admin.session import TRACE, Result, Session, Source
from bench.admin.trace import Trace
from bench.common import arguments, records, report
from bench.peers.against import environment_of
from bench.rig import namespaces, theirs
from bench.rig.waiting import NotDone

COMMANDS = 200
REPLAYS = 12


class Attempt(records.Record, frozen=True, kw_only=True):
    """`commands` is the number that was to be drawn, or 0 for a replay.

    `accepted` and `refused` count all commands by name, including advice and the final deletions.
    """

    commands: int = 0
    against: str = ""
    failures: list[str] = []
    excused: dict[str, str] = {}
    accepted: dict[str, int] = {}
    refused: dict[str, int] = {}
    faults: dict[str, int] = {}
    seconds: int = 0
    cpu_s: int = 0
    trace: list[str] = []
    """It is stored only if the attempt has failed."""


def _rows(attempts: Sequence[Attempt]) -> list[list[str]]:
    rows = [["seed", "commands", "daemon", "GlusterFS", "faults", "seconds", "CPU, s", "result"]]
    for each in attempts:
        checks = sorted({failure.partition(":")[0] for failure in each.failures})
        rows.append(
            [
                str(each.seed),
                str(each.commands or "a replay"),
                each.against or each.commit,
                each.glusterfs,
                str(sum(each.faults.values())),
                str(each.seconds),
                str(each.cpu_s),
                f"failed: {', '.join(checks)}" if checks else "passed",
            ]
        )
    return rows


def section(attempts: Sequence[Attempt]) -> str:
    return report.section(
        "A random administrator",
        [*records.origin("admin", attempts), "`./dev bench admin --seed SEED --write-docs`"],
        "Each row is one attempt. The stored attempts have its failures and its trace.",
        report.markdown(_rows(attempts)),
    )


class Runner:
    def __init__(self, options: argparse.Namespace, python_path: str) -> None:
        self._options = options
        self._python_path = python_path
        self.log = records.Log("admin", Attempt, options)

    def attempt(self, seed: int, source: Source, commands: int = 0, until: str = "") -> Result:
        """Run on new servers, and store the attempt. The logs of a failed one are kept."""
        began = records.now()
        commit = report.commit()
        directory = Path(tempfile.mkdtemp(prefix="gd2-admin-"))
        print(f"bench admin: seed {seed}, logs in {directory}", file=sys.stderr)
        result = Session(seed, directory, self._python_path, until).run(source)
        failures = [f"{each.check.value}: {each.text}" for each in result.failures]
        self.log.add(
            Attempt(
                commit=commit,
                seed=seed,
                began=began,
                machine=report.machine(),
                glusterfs=theirs.version(),
                commands=commands,
                against=self._options.against or "",
                failures=[records.portable(text) for text in failures],
                excused={why: records.portable(text) for why, text in result.excused.items()},
                accepted=dict(sorted(result.accepted.items())),
                refused=dict(sorted(result.refused.items())),
                faults=dict(result.faults),
                seconds=round(result.seconds),
                cpu_s=round(result.cpu_s),
                trace=Trace(seed, tuple(result.events)).lines() if failures else [],
            )
        )
        for number, text in enumerate(failures, 1):
            print(f"failure {number}: {text}", file=sys.stderr)
        if failures:
            print(f"To repeat it: ./dev bench admin --replay {directory / TRACE}", file=sys.stderr)
        else:
            shutil.rmtree(directory)
        return result

    def replay(self, stored: Trace, until: str = "") -> Result:
        return self.attempt(stored.seed, lambda _: events.grouped(stored.events), until=until)

    def cut_down(self, seed: int, result: Result, number: int) -> Trace:
        """Search for a shorter trace with the same failure."""
        failure = result.failures[number - 1]

        def still_fails(shorter: list[Event]) -> bool:
            print(f"bench admin: trying {len(shorter)} events", file=sys.stderr)
            found = self.replay(Trace(seed, tuple(shorter)), failure.signature)
            if found.was_interrupted:
                raise NotDone("the search was interrupted; each replay has printed its trace")
            return any(each.signature == failure.signature for each in found.failures)

        whole = result.events[: result.failed_after[number - 1]]
        shortest = trace.cut(whole, failure.subject, still_fails, self._options.replays)
        return Trace(seed, tuple(shortest))


def _stored_trace(name: str) -> Trace:
    """Return the trace in a file, or that of a seed's latest failure in the stored attempts."""
    if not name.isdecimal():
        return trace.load(Path(name))
    attempts = records.load(records.published("admin"), Attempt)
    failed = [each for each in attempts if each.seed == int(name) and each.commands and each.trace]
    if not failed:
        raise NotDone(f"no stored attempt of seed {name} has failed; name a trace's file instead")
    return trace.parse(failed[-1].trace, f"the attempt of seed {name}")


def _parse(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="bench admin", description=__doc__)
    add = parser.add_argument
    arguments.seed(parser, "it determines the draws and the writers' changes")
    add("--commands", type=arguments.count, default=COMMANDS, help="how many to draw (%(default)s)")
    add("--against", metavar="COMMIT", help="run the daemons of a commit or a release")
    add("--replay", metavar="FILE|SEED", help="repeat a trace, or a stored attempt that failed")
    add(
        "--cut",
        type=arguments.count,
        nargs="?",
        const=1,
        metavar="NUMBER",
        help="if the run fails, save a shorter trace with its first failure, or with this one",
    )
    add("--replays", type=arguments.count, default=REPLAYS, help="for --cut (%(default)s)")
    add("--json", action="store_true", help="print the attempt as JSON")
    records.add_options(parser)
    return parser.parse_args(words)


def main(words: list[str]) -> int:
    options = _parse(words)
    if options.render:
        attempts = records.Log("admin", Attempt, options).attempts
        report.show(_rows(attempts))
        return int(any(each.failures for each in attempts))
    stored = _stored_trace(options.replay) if options.replay else None
    if reason := namespaces.why_not():
        raise NotDone(reason)
    seed = stored.seed if stored else options.seed
    with environment_of(options.against) as environment:
        runner = Runner(options, environment["PYTHONPATH"] if options.against else "")
        if stored:
            result = runner.replay(stored)
        else:
            source = bursts.source(seed, options.commands)
            result = runner.attempt(seed, source, options.commands)
        attempt = runner.log.attempts[-1]
        if options.cut and result.failures and not result.was_interrupted:
            number = min(options.cut, len(result.failures))
            if result.failures[number - 1].check is Check.RIG:
                print("bench admin: that failure may be the machine's", file=sys.stderr)
            shortest = runner.cut_down(seed, result, number)
            path = Path(tempfile.mkdtemp(prefix="gd2-admin-")) / TRACE
            shortest.save(path)
            print(*shortest.lines(), f"This trace is in {path}", sep="\n", file=sys.stderr)
    print(json.dumps(msgspec.to_builtins(attempt))) if options.json else report.show(
        _rows([attempt])
    )
    return int(bool(result.failures))
