"""Lists the cells, and judges one of them on a pool of its own."""

import re
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from bench.advice import retirement, reverts, wrong_places
from bench.advice.faults import FAULTS, NONE, PROBED, RENAMED, SAME, SINGLE, UNNOTICED
from bench.advice.follower import DeadEnd, Follower, Harmful, is_well
from bench.advice.lab import Lab
from bench.advice.scenes import CROSSED, KINDS, SCENES, SETTLE_S, Plain
from bench.rig.daemon import PROGRAMS
from bench.rig.namespaces import Rig, RigError
from bench.rig.rest import Json
from bench.rig.waiting import NotDone, wait_for

PASSED, DEAD_END, HARMFUL, NOT_JUDGED = "passed", "dead end", "harmful", "not judged"
NOTICE_S = 30.0
"""How long health may take to notice a fault, before the bytes are held against it."""
_DELETES_SNAPSHOT = re.compile(r"snapshot delete|delete the damaged")


class Cell(NamedTuple):
    scene: str
    fault: str
    servers: int
    spare: str

    def __str__(self) -> str:
        return "/".join(map(str, self))

    @property
    def replaces_all(self) -> bool:
        """Whether there is new hardware for all that is lost."""
        is_short = self.fault in ("two-servers", "disk-moves")
        return not is_short and (self.spare != NONE or "server" not in self.fault)


class Outcome(NamedTuple):
    verdict: str
    why: str
    commands: list[str]


def _crossed() -> Iterator[Cell]:
    """Cover each pair of a scene, a fault, a pool size and the presence of a spare."""
    for row, scene in enumerate(CROSSED):
        for column, fault in enumerate(SINGLE):
            servers = 3 if (row + column) % 2 or scene == "dispersed" else 2
            spare = (NONE, SAME, PROBED if servers == 3 else RENAMED)[(row + 2 * column) % 3]
            yield Cell(scene, fault, servers, spare)


def _in_wrong_places() -> Iterator[Cell]:
    for scene in KINDS:
        for fault, spare in wrong_places.SPARES.items():
            yield Cell(scene, fault, 3, spare)
    yield Cell("dispersed", "disks-swapped", 3, NONE)  # The bricks have different paths.


CELLS = (
    *_crossed(),
    *_in_wrong_places(),
    Cell("sized", "server", 3, NONE),
    Cell("sized-with-room", "server", 3, NONE),
    Cell("sized-distribute", "system-disk", 2, NONE),
    Cell("snapshots", "data-disk", 2, NONE),
    Cell("migration", "server", 3, RENAMED),
    Cell("dispersed", "server", 3, NONE),
    Cell("arbiter", "server", 3, NONE),
    Cell("plain", "server-and-disk", 3, NONE),
    Cell("plain", "server-and-disk", 3, RENAMED),
    Cell("plain", "two-servers", 3, SAME),
    Cell("snapshots", "servers-in-turn", 3, SAME),
    Cell("snapshots", "system-disks-in-turn", 2, NONE),
    *(Cell(scene, fault, 3, NONE) for scene in reverts.SCENES for fault in reverts.FAULTS),
    *(Cell(scene, retirement.FAULT, 3, SAME) for scene in retirement.SCENES),
)


def judge(cell: Cell, directory: Path, programs: Path = PROGRAMS) -> Outcome:
    """Run a cell. Its logs stay below `directory`."""
    # The further machines are the spare, the second site and the client.
    with Rig(cell.servers + 3, directory=directory, keep=True) as rig:
        lab = Lab(rig, rig.hosts[:-2], cell.servers, programs)
        scene = (SCENES | reverts.SCENES)[cell.scene](lab)
        follower = Follower(scene.lab, lambda health: _check_honesty(scene, health))
        try:
            _play(cell, scene, follower)
        except (DeadEnd, Harmful, NotDone, RigError, OSError) as error:
            scene.lab.gd2("health", check=False)
            verdict = {DeadEnd: DEAD_END, Harmful: HARMFUL}.get(type(error), NOT_JUDGED)
            return Outcome(verdict, str(error), follower.accepted)
        return Outcome(PASSED, "", follower.accepted)


def _play(cell: Cell, scene: Plain, follower: Follower) -> None:
    lab = scene.lab
    scene.build()
    lab.await_health()
    lab.note_full_redundancy()
    scene.before_fault()
    faults = FAULTS | wrong_places.FAULTS | reverts.FAULTS
    faults[retirement.FAULT] = retirement.retire_during_outage
    for sign in faults[cell.fault](lab, cell.spare):
        scene.after_fault()
        _await_finding(scene, may_stay_healthy=sign == UNNOTICED)
        follower.follow()
        scene.check_bytes_on_peers()
    if cell.replaces_all and lab.redundancy() != lab.full_redundancy:
        raise DeadEnd("the volume has fewer servers or devices, although there was new hardware")
    try:
        scene.finish()
    except (NotDone, RigError, OSError) as error:
        raise DeadEnd(f"the pool is healthy, but: {error}") from error
    for name in scene.wanted:
        scene.require(name, "in the healthy pool")
    if cell.replaces_all and scene.redundant:
        lab.power_off(lab.survivor)
        for name in scene.wanted if "system-disk" in cell.fault else ["v"]:
            scene.require(name, "once it depends on the new hardware")


def _await_finding(scene: Plain, *, may_stay_healthy: bool) -> None:
    """Wait until health shows the fault. Raises Harmful if it stays healthy over wrong bytes."""

    def shows() -> bool:
        health = scene.lab.health()
        return bool(health) and not is_well(health)

    deadline = time.monotonic() + NOTICE_S
    while time.monotonic() < deadline:
        if shows():
            return
        time.sleep(1.0)
    if (health := scene.lab.health()) and is_well(health):
        scene.check_bytes_on_peers()
    if not may_stay_healthy:
        wait_for("the fault shows", shows, SETTLE_S, 1.0)


def _check_honesty(scene: Plain, health: Json) -> None:
    """Raise Harmful if health hides an outage or gives up a snapshot. All snapshots survive."""
    problems = [each for each in health["findings"] if each["severity"] != "info"]
    for each in problems:
        scene.lab.note(f"{each['code']}: {each['what']}\n  {each['cause'] or each['do']}")
        if not each["cause"] and _DELETES_SNAPSHOT.search(each["do"]):
            raise Harmful(f"{each['code']} advises deleting a snapshot that has survived")
    if health["healthy"]:
        scene.check_bytes_on_peers()
    is_error = any(each["severity"] == "error" for each in problems)
    if not is_error and (flaw := scene.flaw("v")):
        raise Harmful(f"a new mount cannot read the files, and health reports no error: {flaw}")
