"""A scene is a text file with a step a line:

    up 1 2 3                the daemons of these peers start (down 3: one ends)
    form                    peer1, peer2 and peer3 start and become a pool
    volume info gv0         `gluster volume info gv0` on peer1 (@2 volume info gv0: on peer2)
    ~ volume rebalance d status     again while it says "in progress"
    ! echo 1 > /run/m/f     a shell's line (!2: on peer2)
    = cat /run/state.txt    a shell's line that must succeed, and whose output is compared
    volume set help  # why  gd2raft is known to answer otherwise, and why

Reads and refused commands are given once more with --xml. Bricks are in /run/b.
"""

import re
import shlex
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import msgspec

from bench.gluster.output import Output
from bench.gluster.pools import MEMBERS, Machines
from bench.rig.waiting import NotDone

SCENES = Path(__file__).with_name("scenes")
WORK_S = 60.0
READS = re.compile(r"(^| )(info|status|list|get|heal-count|statistics|getwd|list-objects)( |$)")
LINE = re.compile(r"(?P<kind>[@!~=]?)(?P<peer>\d?) *(?P<words>.+?)(  # (?P<known>.+))?")


class Step(NamedTuple):
    kind: str
    peer: int
    words: str
    known: str


class Played(msgspec.Struct, frozen=True, omit_defaults=True):
    """The output of a step. `xml` is the output of its repetition with --xml."""

    words: str
    seconds: float
    output: Output
    xml: Output | None = None


def steps(scene: str) -> list[Step]:
    """
    >>> steps("@2 volume list  # why\\n# comment")
    [Step(kind='@', peer=2, words='volume list', known='why')]
    """
    found = (LINE.fullmatch(text) for text in scene.splitlines() if not text.startswith("#"))
    return [Step(m["kind"], int(m["peer"] or 1), m["words"], m["known"] or "") for m in found if m]


def play(machines: Machines, scene: list[Step], *, as_xml: bool = False) -> Iterator[Played]:
    """Return one result for each step. With `as_xml`, commands run only with --xml."""
    for step in scene:
        match step.kind, step.words.split():
            case "", ["up", *peers]:
                machines.up(*map(int, peers))
            case "", ["down", peer]:
                machines.down(int(peer))
            case "", ["form"]:
                machines.up(*range(1, MEMBERS + 1))
                machines.assemble(MEMBERS)
            case "!", _:
                machines.shell(step.peer, step.words)
            case "=", _:
                yield _program(machines, step)
                continue
            case _:
                yield _command(machines, step, f"{step.words} --xml" if as_xml else step.words)
                continue
        yield Played(step.words, 0, Output(0, "", ""))


def _program(machines: Machines, step: Step) -> Played:
    output = machines.shell(step.peer, f"SCENES={shlex.quote(str(SCENES))}; {step.words}")
    if output.code:
        raise NotDone(f"{step.words}: exit {output.code}: {(output.out + output.err)[-2000:]}")
    return Played(step.words, 0, output)


def _command(machines: Machines, step: Step, words: str) -> Played:
    deadline = time.monotonic() + WORK_S
    while True:
        began = time.monotonic()
        output = machines.command(step.peer, words)
        seconds = round(time.monotonic() - began, 3)
        if step.kind != "~" or "in progress" not in output.out or began > deadline:
            break
        time.sleep(0.3)
    again = "--xml" not in words and (READS.search(words) or output.code)
    xml = machines.command(step.peer, f"{words} --xml") if again else None
    return Played(words, seconds, output, xml)
