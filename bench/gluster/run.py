"""`./dev bench gluster [SCENE ...]`: compares the stock `gluster` on gd2raft and on glusterd.

It reports the commands whose output or exit code differs, and how long they take. glusterd plays
each scene once, and its output is cached until the scene's steps change.
"""

import argparse
import hashlib
import statistics
import sys
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from pathlib import Path

import msgspec

from bench.gluster.output import differences, without_hints
from bench.gluster.pools import machines
from bench.gluster.scene import SCENES, Played, Step, play, steps
from bench.rig import ours, theirs
from bench.rig.namespaces import why_not as no_rig
from bench.rig.pool import GD2RAFT, GLUSTERD

RECORDINGS = Path(__file__).parents[2] / ".dev" / "gluster"
SHOWN_MAX = 12
"""Lines of one difference."""
WIDTH = 300


def main(arguments: list[str]) -> int:
    options = parsed(arguments)
    if cannot := no_rig() or ours.why_not() or theirs.why_not():
        print(f"bench gluster: {cannot}", file=sys.stderr)
        return 2
    counts: Counter[str] = Counter()
    pairs: list[tuple[Played, Played]] = []
    for name in options.scenes:
        print(f"== {name}", flush=True)
        scene = steps((SCENES / f"{name}.txt").read_text())
        sides = [recording(daemon, name, scene, options) for daemon in (GLUSTERD, GD2RAFT)]
        for step, old, new in zip(scene, *sides, strict=True):
            if not old.seconds and step.kind != "=":
                continue
            pairs.append((old, new))
            found = compared(old, new)
            kind = verdict(step, old, new)
            counts[kind] += 1
            if kind == "different" or (found and options.known):
                print(f"gluster {old.words}", *shortened(found), sep="\n    ", flush=True)
    if options.times:
        print(*times(pairs), sep="\n")
    print(
        f"{counts.total()} commands: {counts['equal']} equal, {counts['hinted']} equal but for a "
        f"hint, {counts['known']} differ for a reason that the scene gives, "
        f"{counts['different']} differ without one"
    )
    return int(bool(counts["different"]))


def parsed(arguments: list[str]) -> argparse.Namespace:
    known = sorted(path.stem for path in SCENES.glob("*.txt"))
    usual = [name for name in known if name not in ("consumers", "exporters")]
    parser = argparse.ArgumentParser(prog="bench gluster", description=__doc__)
    add = parser.add_argument
    add("scenes", nargs="*", metavar="SCENE", default=usual, help=f"of {', '.join(known)}")
    add("--xml", action="store_true", help="give every command with --xml")
    add("--known", action="store_true", help="show known differences too")
    add("--times", action="store_true", help="median time of each kind of command")
    add(
        "--play",
        nargs="*",
        choices=(GLUSTERD, GD2RAFT),
        default=[GD2RAFT],
        help="who plays although there is a recording (default: gd2raft)",
    )
    options = parser.parse_args(arguments)
    if unknown := set(options.scenes) - set(known):
        parser.error(f"no scene {', '.join(unknown)}; there are {', '.join(known)}")
    return options


def recording(
    daemon: str, name: str, scene: list[Step], options: argparse.Namespace
) -> list[Played]:
    what = [theirs.version(), options.xml, [step[:3] for step in scene]]
    digest = hashlib.sha256(msgspec.json.encode(what)).hexdigest()[:8]
    path = RECORDINGS / f"{name}-{digest}-{daemon}.json"
    if daemon in options.play or not path.exists():
        georep = any("geo-replication" in step.words for step in scene)
        with machines(daemon, georep=georep) as made:
            played = list(play(made, scene, as_xml=options.xml))
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(msgspec.json.format(msgspec.json.encode(played)))
    return msgspec.json.decode(path.read_bytes(), type=list[Played])


def compared(old: Played, new: Played) -> list[str]:
    found = list(differences(old.words, old.output, new.output))
    if old.xml and new.xml:
        found += differences(f"{old.words} --xml", old.xml, new.xml)
    return found


def verdict(step: Step, old: Played, new: Played) -> str:
    """Classify a step. A hint is intended, but it excuses no other difference of that command."""
    if not compared(old, new):
        return "equal"
    xml = without_hints(new.xml) if new.xml else None
    if not compared(old, Played(new.words, new.seconds, without_hints(new.output), xml)):
        return "hinted"
    return "known" if step.known else "different"


def shortened(found: list[str]) -> list[str]:
    found = [line[:WIDTH] for line in found]
    left = len(found) - SHOWN_MAX
    return [*found[:SHOWN_MAX], f"... and {left} lines more"] if left > 0 else found


def times(pairs: Iterable[tuple[Played, Played]]) -> Iterator[str]:
    """Return the times of commands that succeeded on both sides, including `gluster`'s startup."""
    kinds: defaultdict[str, list[tuple[float, float]]] = defaultdict(list)
    for old, new in pairs:
        if old.seconds and not old.output.code and not new.output.code:
            kinds[" ".join(old.words.split()[:2])].append((old.seconds, new.seconds))
    yield f"{'':28} {'runs':>5} {GLUSTERD:>11} {GD2RAFT:>11}"
    for kind, seconds in sorted(kinds.items()):
        one, other = (statistics.median(side) * 1000 for side in zip(*seconds, strict=True))
        yield f"{kind:28} {len(seconds):5} {one:8.0f} ms {other:8.0f} ms"
