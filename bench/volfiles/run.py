"""`bench volfiles`: runs the same random commands on glusterd and gd2raft, and compares them.

The sides agree when both accept or both refuse a command, and `volume info` and every volfile are
equal afterwards. A seed determines each case. A differing case is shrunk by dropping unnecessary
commands, and printed with the command that replays it. Intended differences are listed in
compare.INTENDED, and counted.
"""

import argparse
import contextlib
import datetime
import http.client
import json
import sys
import time
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from pathlib import Path

from bench.common import arguments, report
from bench.rig import ours, theirs
from bench.rig.glusterd_rpc import GlusterdBroken
from bench.rig.namespaces import why_not as why_no_rig
from bench.volfiles.cases import VOLUME, Case, VolumeState, Words
from bench.volfiles.compare import (
    IMPLIED,
    IN_SECONDS,
    KEPT_BY_RESET,
    NOT_COMPLETE,
    RESPELLED,
    Before,
    asked_xlators,
    drops_unit,
    intended,
    kept_by_reset,
    respells,
    seen_differences,
    sets_more,
    volfile_differences,
    volfiles_meant_to_differ,
)
from bench.volfiles.volfile_sides import Ours, Outcome, Theirs
from gd2raft.commands.op_versions import WITHOUT_NFS
from gd2raft.core.options.option_conflicts import ORDERED, has_unordered_shards
from gd2raft.core.options.options import OptionTable
from gd2raft.process import installed
from gd2volgen.tables import option_table

PEERS = 3
DISK = Path("/dev/shm") if Path("/dev/shm").is_dir() else Path("/tmp")
SHOWN_MAX = 8
SHRINKS_MAX = 25
REVIVALS_MAX = 4


@dataclass
class Tally:
    """What happened, over all cases."""

    cases: int = 0
    commands: Counter[str] = field(default_factory=Counter)
    refused: Counter[str] = field(default_factory=Counter)
    volfiles: int = 0
    deviations: Counter[str] = field(default_factory=Counter)
    deaths: int = 0
    parted: int = 0
    different: list[int] = field(default_factory=list)


@dataclass
class Life:
    """One case as it went: the commands, and the differences after the last of them."""

    words: list[Words]
    differences: list[str]


class Pair:
    """Both sides, and what both must agree on."""

    def __init__(self, their: Theirs, our: Ours, tally: Tally, verbose: bool = False) -> None:
        self.their = their
        self.our = our
        self.tally = tally
        self.verbose = verbose
        self._lives = 0
        self._dead: list[str] = []  # volumes that glusterd died with
        self._used_all = False
        # of the volume, as glusterd had it before the command
        self._xlators: frozenset[str] = frozenset()
        self._before = VolumeState()  # the volume, before the command

    def live(self, commands: Case | list[Words]) -> Life:
        """Run until the first difference or the end. The volume is deleted afterwards."""
        self._lives += 1
        self._xlators = frozenset()
        self._before = VolumeState()
        # short: glusterd 10.3 fails to create a thin arbiter when its bricks have long names
        name = f"v{self._lives}"
        life = Life([], [])
        given = iter([] if isinstance(commands, Case) else commands)
        seen, leaving = VolumeState(), ""
        try:
            while True:
                known = replace(
                    seen, options={**seen.options, **({"leaving": leaving} if leaving else {})}
                )
                words = commands.next(known) if isinstance(commands, Case) else next(given, None)
                if words is None:
                    return life
                life.words.append(words)
                their_outcome, life.differences = self._step(
                    tuple(word.replace(VOLUME, name) for word in words)
                )
                if life.differences:
                    life.differences = [text.replace(name, VOLUME) for text in life.differences]
                    return life
                if words[0] == "remove-brick" and their_outcome.accepted:
                    leaving = " ".join(words[2:-1]) if words[-1] == "start" else ""
                seen = self._template(self.their.seen(name), name)
        except GlusterdBroken:
            self._dead.append(name)
            raise
        finally:
            if name not in self._dead:
                self._clean(name)

    def _template(self, seen: VolumeState, name: str) -> VolumeState:
        return replace(seen, bricks=tuple(brick.replace(name, VOLUME) for brick in seen.bricks))

    def _step(self, words: Words) -> tuple[Outcome, list[str]]:
        self._used_all = self._used_all or words[1] == "all"
        name = words[1]
        if self.verbose:
            print(f"  {' '.join(words)}", file=sys.stderr)
        first, second = self.their.run(words), self.our.run(words)
        self.tally.commands[words[0]] += 1
        self.tally.refused[words[0]] += not first.accepted
        # one side leaves half of it done
        if first.accepted != second.accepted or NOT_COMPLETE in second.text:
            if (
                meant := intended(words, first, second, Before(self._xlators, self._before.options))
            ) is None:
                return first, [
                    f"glusterd {_describe_outcome(first)}; ours {_describe_outcome(second)}"
                ]
            self.tally.deviations[meant.why] += 1
            if meant.parts:
                raise Parted(words)
            if first.accepted and words[1] != "all":
                self._take_back(words)
        if words[1] == "all":
            return first, []
        stored_differently = (IMPLIED, sets_more), (IN_SECONDS, drops_unit), (RESPELLED, respells)
        for meaning, holds in stored_differently:
            if first.accepted and second.accepted and holds(words):
                self.tally.deviations[meaning] += 1
                raise Parted(words)
        seen = self.their.seen(name)
        if has_unordered_shards(seen.options) and ORDERED in self.our.seen(name).options:
            self.tally.deviations[IMPLIED] += 1
            self.their.run(("set", name, ORDERED, "on"))
            seen = self.their.seen(name)
        kept = kept_by_reset(words, self._before)
        expected = replace(seen, options={**seen.options, **kept})
        found = list(seen_differences(expected, self.our.seen(name)))
        if not found and expected != seen:
            self.tally.deviations[KEPT_BY_RESET] += 1
            raise Parted(words)
        if found and first.accepted != second.accepted:
            raise Parted(words)
        if not found and seen.state:
            files = self.their.volfiles(name)
            self.tally.volfiles += len(files)
            self._xlators = asked_xlators(files)
            found = list(volfile_differences(files, self.our.volfiles(name)))
            if found and (why := volfiles_meant_to_differ(seen, first, second)):
                self.tally.deviations[why] += 1
                raise Parted(words)
        self._before = seen
        return first, found

    def _take_back(self, words: Words) -> None:
        """Revert a change that only glusterd accepted, so that the case can continue.

        If that fails, the sides are reported as different.
        """
        name = words[1]
        if words[0] == "create":
            self.their.run(("delete", name))
        if words[0] == "set":
            old, new = self._before.options, self.their.seen(name).options
            for option in sorted(
                key for key in old.keys() | new.keys() if old.get(key) != new.get(key)
            ):
                self.their.run(
                    ("set", name, option, old[option])
                    if option in old
                    else ("reset", name, option, "force")
                )

    def _clean(self, name: str) -> None:
        for side in (self.their, self.our):
            if side.seen(name).state == "Started":
                outcome = side.run(("stop", name))
                if not outcome.accepted and side.seen(name).state == "Started":
                    outcome = side.run(("stop", name, "force"))
            if side.seen(name).state:
                outcome = side.run(("delete", name))
                if not outcome.accepted:
                    print(
                        f"  {type(side).__name__}: {name} stays: {outcome.text[:200]}",
                        file=sys.stderr,
                    )
        if self._used_all:
            self.their.run(("reset", "all", "force"))
            self._used_all = False

    def shrink(self, life: Life) -> Life:
        """The same kind of difference with fewer commands."""
        kind = _kind(life.differences[0])
        tries, at = 0, len(life.words) - 2
        while at > 0 and tries < SHRINKS_MAX:
            tries += 1
            with contextlib.suppress(Parted):
                shorter = self.live([w for n, w in enumerate(life.words) if n != at])
                if shorter.differences and _kind(shorter.differences[0]) == kind:
                    life = shorter
            at = min(at - 1, len(life.words) - 2)
        return life


class Parted(Exception):
    """The sides differ on purpose and can no longer be compared, so the case ends."""


def _kind(difference: str) -> str:
    return difference.split("=")[0][:60]


def _describe_outcome(outcome: Outcome) -> str:
    return "accepted" if outcome.accepted else f"refused ({outcome.text[:300]})"


def run_cases(pair: Pair, seeds: Iterable[int], shrink: bool) -> None:
    table = option_table()
    if installed.op_version() >= WITHOUT_NFS:  # each of them would end its case early
        known = {name: o for name, o in table.options.items() if not name.startswith("nfs.")}
        table = OptionTable(known, table.groups)
    for seed in seeds:
        began = time.monotonic()
        life = _lived(pair, seed, table)
        pair.tally.cases += 1
        if life.differences:
            pair.tally.different.append(seed)
            short = pair.shrink(life) if shrink else life
            print(f"case {seed} differs (replay: ./dev bench volfiles --case {seed}):")
            for words in short.words:
                print(f"    {' '.join(words)}")
            for text in short.differences[:SHOWN_MAX]:
                print(f"  -> {text}")
            sys.stdout.flush()
        if pair.tally.cases % 10 == 0:
            took = time.monotonic() - began
            print(
                f"  {pair.tally.cases} cases, {len(pair.tally.different)} different, last {took:.1f} s",
                file=sys.stderr,
                flush=True,
            )


def _lived(pair: Pair, seed: int, table: OptionTable) -> Life:
    """Run the case, and repeat it if glusterd died, since its last outcome is then unknown."""
    for _ in range(REVIVALS_MAX):
        try:
            return pair.live(Case(seed, table))
        except Parted:
            pair.tally.parted += 1
            return Life([], [])
        except GlusterdBroken as error:
            pair.tally.deaths += 1
            print(
                f"  case {seed}: {error}: {'; '.join(pair.their.pool.revive())}; once more",
                file=sys.stderr,
            )
    raise GlusterdBroken(f"case {seed}: glusterd died {REVIVALS_MAX} times")


def parser() -> argparse.ArgumentParser:
    options = argparse.ArgumentParser(
        prog="bench volfiles",
        description="Random volumes on glusterd and on ours: everything equal?",
    )
    options.add_argument(
        "--random",
        type=arguments.count,
        default=50,
        metavar="N",
        help="number of random cases [50]",
    )
    options.add_argument(
        "--seed",
        type=int,
        default=1,
        help="seed of the first case; the next ones count up from it [1]",
    )
    options.add_argument("--case", type=int, help="one case, by its seed")
    options.add_argument(
        "--no-shrink", action="store_true", help="show a case that differs as it was"
    )
    options.add_argument("--verbose", action="store_true", help="every command as it is given")
    arguments.output(options, "put the figures into docs/")
    options.add_argument(
        "--folder",
        dest="directory",
        type=Path,
        default=DISK,
        help=f"where both sides have their state [{DISK}]",
    )
    return options


def main(words: list[str]) -> int:
    options = parser().parse_args(words)
    if blocked := [reason for reason in (why_no_rig(), ours.why_not(), theirs.why_not()) if reason]:
        print(f"bench volfiles: can't run: {'; '.join(blocked)}", file=sys.stderr)
        return 2
    try:
        return _run(options)
    except (RuntimeError, OSError, http.client.HTTPException) as error:
        print(f"bench volfiles: failed: {type(error).__name__}: {error}", file=sys.stderr)
        return 1


def _run(options: argparse.Namespace) -> int:
    began, tally = time.monotonic(), Tally()
    seeds = (
        [options.case]
        if options.case is not None
        else range(options.seed, options.seed + options.random)
    )
    with contextlib.ExitStack() as stack:
        our = Ours(stack.enter_context(ours.Gd2raft(PEERS, options.directory)))
        their = Theirs(
            stack.enter_context(theirs.RealGlusterd(PEERS, options.directory, hooks=False))
        )
        run_cases(Pair(their, our, tally, options.verbose), seeds, not options.no_shrink)
    report.show(table(tally))
    for why, count in sorted(tally.deviations.items()):
        print(f"meant to differ, {count} times: {why}")
    print(
        f"{tally.cases} cases, {tally.volfiles} volfiles compared, {len(tally.different)} cases different, {tally.parted} ended early where the sides mean to differ, "
        f"{time.monotonic() - began:.0f} s"
    )
    if options.write_docs:
        write_docs(tally, options, time.monotonic() - began)
    if options.json:
        print(json.dumps(result(tally, options.seed)))
    return 1 if tally.different else 0


def table(tally: Tally) -> list[list[str]]:
    rows = [["command", "times", "refused by glusterd"]]
    return rows + [
        [verb, str(count), str(tally.refused[verb])]
        for verb, count in sorted(tally.commands.items())
    ]


def write_docs(tally: Tally, options: argparse.Namespace, took_s: float) -> None:
    today = datetime.datetime.now(datetime.UTC).date()
    facts = [
        f"{today}, commit {report.commit()}.",
        f"{report.machine()}.",
        f"{tally.cases} random cases from seed {options.seed} on: {len(tally.different)} different. {tally.parted} of them stopped early at a difference "
        f"that is intended. {tally.volfiles} volfiles compared, {took_s:.0f} s; "
        f"{PEERS} peers a side.",
        "Both sides must accept or refuse each command alike. After it, every volfile and the state, type, bricks and options in `volume info` must be equal.",
        "A change that gd2raft refuses on purpose is counted below and reverted in glusterd, so that the case can continue where possible.",
        "gd2raft is driven by REST. Its volfiles are rendered by gd2volgen from the same description that the daemon uses for GETSPEC.",
        f"Repeat: `./dev bench volfiles --random {options.random} --seed {options.seed} --write-docs`; one case: `--case SEED`.",
        *(
            f"Intended difference ({times} here): {why}."
            for why, times in tally.deviations.most_common()
        ),
    ]
    body = "\n".join(
        [
            "## Volfiles and rules, against glusterd",
            "",
            *(f"- {line}" for line in facts),
            "",
            report.markdown(table(tally)),
        ]
    )
    report.submit("volfiles", body)


def result(tally: Tally, seed: int) -> dict[str, object]:
    return {
        "name": "volfiles",
        "cases": tally.cases,
        "different": len(tally.different),
        "seed": seed,
    }
