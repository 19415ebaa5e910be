"""`bench diagnose`: plants causes of slowness at random, and checks the first answer of each diagnosis.

Every run gets a new volume of a random type in the same pool, which three clients load evenly. An
answer is right if its first cause has the planted kind and subject. On a sound volume it is right
if it blames no brick and no link.
"""

import argparse
import contextlib
import dataclasses
import itertools
import json
import random
import re
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path

from bench import debian
from bench.common import arguments, report
from bench.common.proof import FAILURES, proved
from bench.diagnose import site
from bench.diagnose.causes import CAUSES, SOUND, Scene, Variant
from bench.rig import ours
from bench.rig.namespaces import why_not as no_rig

SETTLE_S, RIGHT_SHARE = 0.5, 0.9


@dataclass
class Attempt:
    """`answer` has the kind and the subject of each cause, or is None if the run broke off."""

    kind: str
    variant: str
    volume_type: str
    subject: str = ""
    answer: list[list[str]] | None = None
    error: str = ""

    @property
    def is_right(self) -> bool:
        if self.answer is None:
            return False
        if self.kind == SOUND:
            return not any(kind in ("slow-brick", "slow-link") for kind, _ in self.answer)
        return self.answer[:1] == [[self.kind, self.subject]]

    def row(self) -> list[str]:
        first = " ".join(self.answer[0]) if self.answer else self.error or "no cause"
        cells = (f"{self.kind} {self.subject}".strip(), self.variant, self.volume_type, first)
        return [*map(_without_directory, cells), "right" if self.is_right else "WRONG"]


@dataclass
class Outcome:
    seed: int
    glusterfs: str
    seconds: int
    attempts: list[Attempt]

    def score(self, sound: bool) -> tuple[int, int]:
        own = [each.is_right for each in self.attempts if (each.kind == SOUND) == sound]
        return sum(own), len(own)

    @property
    def violations(self) -> list[str]:
        (right, planted), (quiet, sound) = self.score(False), self.score(True)
        missed = [f"only {right} of {planted} first answers are right"] * (
            right < RIGHT_SHARE * planted
        )
        return missed + [f"only {quiet} of {sound} sound volumes were not blamed"] * (quiet < sound)

    @property
    def summary(self) -> str:
        return (
            "The first answer was right in {} of {} runs, and {} of {} sound volumes were not "
            "blamed. The runs took {} s."
        ).format(*self.score(False), *self.score(True), self.seconds)

    def as_json(self) -> dict[str, object]:
        counts = zip(
            ("right", "planted", "not_blamed", "sound"),
            self.score(False) + self.score(True),
            strict=True,
        )
        return dict(counts) | dataclasses.asdict(self)


def _without_directory(text: str) -> str:
    return re.sub(r'/[^\s"]*/bricks/', "/bricks/", text)


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="bench diagnose", description=__doc__)
    parser.add_argument(
        "--each", type=arguments.count, default=4, help="runs of each cause (default %(default)s)"
    )
    parser.add_argument(
        "--sound",
        type=arguments.count,
        default=10,
        help="runs without a cause (default %(default)s)",
    )
    parser.add_argument(
        "--only", type=arguments.some_of(CAUSES), help=f"some of {','.join(CAUSES)}"
    )
    parser.add_argument(
        "--folder",
        dest="directory",
        type=arguments.directory,
        default=Path("/dev/shm"),
        help="where the images of the disks go",
    )
    parser.add_argument("--keep", action="store_true", help="keep the logs and the full diagnoses")
    arguments.seed(parser, "the causes, their places and the volume types")
    arguments.output(parser)
    options = parser.parse_args(words)
    runs = _draw(options)
    given = (name for name in ("seed", "each", "sound", "only") if vars(options)[name] is not None)
    repeat = " ".join(("diagnose", *(f"--{name} {vars(options)[name]}" for name in given)))
    if debian.system_root() != Path("/"):
        repeat += f" --debian {debian.running()}"
    return proved(
        "diagnose",
        options,
        f"{len(runs)} runs",
        lambda directory: _measure(directory, options.seed, runs),
        cannot=no_rig() or ours.why_not(),
        show=lambda outcome: print(outcome.summary),
        write_docs=lambda outcome: _publish(outcome, repeat),
        as_json=Outcome.as_json,
    )


def _draw(options: argparse.Namespace) -> list[tuple[str, Variant, str]]:
    """Return the runs in a random order. The variants of a cause and the types take turns."""
    rng, runs = random.Random(options.seed), []
    for kind in arguments.chosen(CAUSES, options.only, None):
        variants = itertools.cycle(rng.sample(CAUSES[kind], len(CAUSES[kind])))
        types = itertools.cycle(rng.sample(list(site.TYPES), len(site.TYPES)))
        for variant in itertools.islice(variants, options.sound if kind == SOUND else options.each):
            runs.append((kind, variant, next(each for each in types if each in variant.types)))
    return rng.sample(runs, len(runs))


def _measure(directory: Path, seed: int, runs: list[tuple[str, Variant, str]]) -> Outcome:
    began, attempts = time.monotonic(), []
    with site.built(directory) as pool:
        for number, (kind, variant, type_) in enumerate(runs, 1):
            attempts.append(attempt := Attempt(kind, variant.name, type_))
            try:
                _run(pool, f"run{number}", variant, attempt, random.Random(f"{seed} {number}"))
            except FAILURES as error:
                attempt.error = type(error).__name__
                print(f"run {number} broke off: {error}", file=sys.stderr)
            print(number, *attempt.row(), sep=" | ", file=sys.stderr, flush=True)
    version = subprocess.check_output(["glusterfs", "--version"], text=True).split()[1]
    return Outcome(seed, version, round(time.monotonic() - began), attempts)


def _run(
    pool: site.Site, name: str, variant: Variant, attempt: Attempt, rng: random.Random
) -> None:
    with (
        site.mounted(pool, name, attempt.volume_type, rng) as volume,
        contextlib.ExitStack() as stack,
    ):
        attempt.subject = variant.plant(scene := Scene(volume, rng, stack))
        attempt.variant = ", ".join(filter(None, (variant.name, scene.detail)))
        time.sleep(SETTLE_S)
        found = pool.diagnose(name, at=rng.randrange(len(pool.peers)))
        attempt.answer = [[cause["kind"], cause["subject"]] for cause in found["causes"]]
        (pool.rig.directory / f"{name}.json").write_text(json.dumps(found, indent=1))


def _publish(outcome: Outcome, repeat: str) -> None:
    heads = ["planted", "how", "volume", "first answer", "verdict"]
    facts = [
        f"GlusterFS {outcome.glusterfs} with default options. Three servers and three clients are "
        "network namespaces, and the bricks are on XFS on loop devices.",
        "Each run has a new volume, to which all clients write. A sound volume is judged right if "
        "no brick and no link is blamed.",
        outcome.summary,
    ]
    report.write_section(
        f"diagnose-{outcome.glusterfs}",
        f"Diagnosing a slow volume on GlusterFS {outcome.glusterfs}",
        facts,
        report.markdown([heads, *(each.row() for each in outcome.attempts)]),
        repeat=repeat,
    )
