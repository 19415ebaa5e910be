"""The result of a soak, as a table, as JSON and as a part of bench/RESULTS.md."""

from pathlib import Path

import msgspec

from bench.common import report
from bench.rig.waiting import NotDone
from bench.soak.growth import GROWTH_MAX, Trend


class Result(msgspec.Struct, frozen=True, kw_only=True):
    """`verified` means that both sites equalled the model at the end of the run.

    `limits` has the known limits of GlusterFS that the run met, as in the integrity benchmark.
    `restarted` names the processes that restarted on a machine that was never rebooted.
    """

    minutes: float
    seed: int
    commit: str
    machine: str
    verified: bool
    differences: list[str]
    limits: dict[str, str]
    changes: int
    client_errors: int
    done: dict[str, int]
    failed: dict[str, int]
    restarted: list[str]
    trends: dict[str, Trend]

    @classmethod
    def load(cls, file: Path) -> Result:
        try:
            return msgspec.json.decode(file.read_bytes(), type=cls)
        except (OSError, msgspec.DecodeError) as error:
            raise NotDone(f"cannot read a result from {file}: {error}") from error

    def save(self, file: Path) -> None:
        file.write_bytes(msgspec.json.encode(self))

    @property
    def steepest(self) -> str:
        return max(self.trends, key=lambda name: self.trends[name].ratio)

    @property
    def growth(self) -> float:
        return self.trends[self.steepest].ratio

    @property
    def passed(self) -> bool:
        return self.verified and not self.differences and self.growth <= GROWTH_MAX

    def summary(self) -> dict[str, object]:
        verdict = {"lost": len(self.differences), "growth": self.growth, "steepest": self.steepest}
        return verdict | msgspec.structs.asdict(self)

    def table(self) -> list[list[str]]:
        """Return a row for each resource and a column for each machine."""
        cells = {
            tuple(name.split(" ", 1)): f"{trend.last:.4g} ({trend.ratio:.2f})"
            for name, trend in self.trends.items()
        }
        machines, resources = (sorted(set(names)) for names in zip(*cells, strict=True))
        rows = [[what, *(cells.get((name, what), "") for name in machines)] for what in resources]
        return [["last quarter (growth)", *machines], *rows]

    def sentences(self) -> list[str]:
        lines = [
            f"In {self.minutes:g} minutes with seed {self.seed}, `lost` was {len(self.differences)}"
            f" and `growth` was {self.growth:.3f} ({self.steepest}).",
            f"The workload made {self.changes} changes, and {self.client_errors} calls failed.",
            f"Done: {_counts(self.done)}. Failed: {_counts(self.failed) or 'nothing'}.",
        ]
        lines += [f"The run met a known limit: {reason}." for reason in self.limits]
        lines += [f"This process restarted without a reboot: {name}." for name in self.restarted]
        return lines + ["The final comparison did not succeed."] * (not self.verified)

    def write_docs(self) -> None:
        facts = [f"Commit {self.commit}. {self.machine}.", *self.sentences()]
        body = [*(f"- {fact}" for fact in facts), "", report.markdown(self.table())]
        report.submit("soak", "\n".join(body))


def _counts(counts: dict[str, int]) -> str:
    return ", ".join(f"{what} {count}" for what, count in sorted(counts.items()))
