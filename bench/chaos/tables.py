"""The results of `bench chaos` as text, as JSON and for bench/RESULTS.md.

This file must not know how they were measured.
"""

import datetime
from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

from bench.chaos.restarts import Restart
from bench.common import report

SHOWN_MAX = 10
ACKNOWLEDGED = ("write done", "cas done", "append done")


class Outcome(NamedTuple):
    """The results of one run.

    `faults` counts the injected faults, `counts` the responses to clients, and `odd` the unexpected
    responses. `violations` holds messages. `recoveries` lists the seconds that the pool took to
    recover after all faults were undone. `lost` counts lost acknowledged writes.
    """

    kill_all: bool
    keys: int
    seed: int
    minutes: float
    peers: int
    faults: Counter[str]
    counts: Counter[str]
    violations: Sequence[str]
    odd: Counter[str]
    recoveries: Sequence[float]
    restarts: Sequence[Restart]
    lost: int

    @property
    def acknowledged(self) -> int:
        return sum(self.counts[name] for name in ACKNOWLEDGED)


def show(outcome: Outcome) -> None:
    report.show(count_rows("fault", outcome.faults))
    print()
    report.show(count_rows("answer to a client", outcome.counts))
    for text, times in outcome.odd.most_common(SHOWN_MAX):
        print(f"unexpected answer, {times} times: {text}")
    if outcome.restarts:
        print()
        report.show(restart_rows(outcome.restarts))
    print(f"\nviolations: {len(outcome.violations)}; {_recoveries(outcome)}seed {outcome.seed}")


def _recoveries(outcome: Outcome) -> str:
    times = outcome.recoveries
    return (
        f"the pool recovered {len(times)} times, within {max(times):.1f} s at most; "
        if times
        else ""
    )


def count_rows(heading: str, counts: Counter[str]) -> list[list[str]]:
    return [[heading, "times"], *([name, str(times)] for name, times in sorted(counts.items()))]


def restart_rows(found: Sequence[Restart]) -> list[list[str]]:
    rows = [["seconds after kill -9 of all", "median", "slowest", "times"]]
    for title, times in (
        ("every daemon has served a read", sorted(restart.reads for restart in found)),
        ("a change was acknowledged", sorted(restart.commit for restart in found)),
        ("CPU time of a daemon until its first read", sorted(restart.cpu for restart in found)),
    ):
        rows.append(
            [
                title,
                *(f"{report.percentile(times, percent):.2f}" for percent in (50, 100)),
                str(len(times)),
            ]
        )
    return rows


def as_json(outcome: Outcome) -> dict[str, object]:
    return {
        "name": "chaos",
        "minutes": outcome.minutes,
        "peers": outcome.peers,
        "faults": outcome.faults.total(),
        "acknowledged": outcome.acknowledged,
        "lost": outcome.lost,
        "violations": len(outcome.violations),
        "seed": outcome.seed,
        **(
            {"restart_s": max(restart.reads for restart in outcome.restarts)}
            if outcome.restarts
            else {}
        ),
    }


def write_docs(
    outcome: Outcome, state: str, commit: str, repeat: str, *, first: bool = False
) -> None:
    """Write the section for this kind of run. `repeat` holds the arguments that repeat it."""
    kind = "kill-all" if outcome.kill_all else str(outcome.peers)
    title = f"Chaos: {'killing all daemons repeatedly' if outcome.kill_all else f'{outcome.peers} daemons'}"
    lines = [
        f"{datetime.datetime.now(datetime.UTC).date()}, commit {commit}, seed {outcome.seed}.",
        f"{report.machine()}; the state on {'a disk' if state == 'disk' else 'a tmpfs for each daemon'}"
        f"{', and the daemons at a raised scheduling priority' if first else ''}.",
        f"{outcome.minutes:g} minutes, {outcome.faults.total()} faults, {outcome.acknowledged} acknowledged writes{_with_keys(outcome)}: "
        f"**{outcome.lost} lost, {len(outcome.violations)} violations**; {_recoveries(outcome)}all peers had the same state at the end.",
        "[The method](chaos/README.md) describes the faults and the checks.",
        f"Repeat: `./dev bench chaos {repeat} --write-docs`.",
    ]
    table = ["", report.markdown(restart_rows(outcome.restarts))] if outcome.restarts else []
    body = "\n".join([f"## {title}", "", *(f"- {line}" for line in lines), *table])
    report.submit(f"chaos-{kind}", body)


def _with_keys(outcome: Outcome) -> str:
    return f" ({outcome.keys} of them before the first fault)" if outcome.keys else ""
