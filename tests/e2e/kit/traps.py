"""Makes a daemon fail or die at a named point of a snapshot command.

A point follows each step, each operation that changes a disk, and the commit. Its name ends with the
number of its occurrence in the command, as in "rename 2". The test arms a trap in a file beside the
daemon's configuration, and the daemon records there at which point it was interrupted.
"""

import json
from collections.abc import Collection
from typing import NamedTuple

from .peer import Peer

WITH_TRAPS = """
import json, os, pathlib, re, sys
from gd2raft.devices import run_command
from gd2raft.devices.snapshots import backends, directories, keeper, mounting, restore
from gd2raft.transaction.step_runner import StepRunner
keeper.GATHER_S = keeper.RETRY_S = 0.5

def fails_at(name):
    file = pathlib.Path(sys.argv[-1]).with_name("trap")
    if not file.exists() or (trap := json.loads(file.read_text()))["sprung"]:
        return False
    trap["seen"].append(name)
    point = f"{name} {trap['seen'].count(name)}"
    if re.fullmatch(trap["pattern"], point) and point not in trap["tried"]:
        trap["sprung"] = point
    file.write_text(json.dumps(trap))
    if trap["sprung"] and trap["how"] == "die":
        os._exit(9)
    return bool(trap["sprung"])

def trap(owner, method, name_of=None):
    work = getattr(owner, method)
    async def trapped(*arguments, **named):
        name = name_of(*arguments) if name_of else method  # It is empty if nothing will change.
        result = await work(*arguments, **named)
        if name and fails_at(name):
            raise run_command.ProvisionFailed(f"trapped after {name}")
        return result
    setattr(owner, method, trapped)

def with_kind(name):
    return lambda location, *_: name + (" directory" if location.backend == "directory" else "")

for backend in backends.BACKENDS.values():
    trap(backend, "duplicate")
trap(backends.IMAGES, "settle")
trap(backends.THIN, "attach")
trap(backends.THIN, "detach")
trap(mounting, "mount", lambda copy, _: not os.path.exists(copy.path) and "mount copy")
trap(mounting, "unmount", lambda copy, _: os.path.exists(copy.mount) and "unmount copy")
trap(restore, "_unmount", lambda exchange: exchange.mounts and "unmount brick")
trap(restore, "_mount", lambda exchange: exchange.mounts and "mount brick")
trap(restore, "_rename", with_kind("rename"))
trap(directories, "copy", lambda *_: "copy directory")
trap(backends, "remove", with_kind("remove"))

run_step, committed = StepRunner._run_fenced, set()
async def trapped_step(runner, call):
    if call.kind.endswith(".follow") and call.transaction not in committed:
        committed.add(call.transaction)
        if fails_at("commit"):
            return runner._problem(call, "trapped after the commit")
    outcome = await run_step(runner, call)
    if not (call.undo or outcome.problem) and fails_at(f"step {call.kind}"):
        return runner._problem(call, "trapped after the step")
    return outcome
StepRunner._run_fenced = trapped_step
"""
"""The statement for `Peer.altered`."""


class Points(NamedTuple):
    """Selects the points whose names match `pattern`. `how` is "fail" or "die".

    With `once`, each command is interrupted only at the first such point. `peer` is the index of
    the interrupted peer. The first peer receives the commands and leads the pool.
    """

    how: str
    pattern: str = ".*"
    once: bool = False
    peer: int = 0


def everywhere(how: str, peer: int = 0) -> Points:
    return Points(how, peer=peer)


def on_disks(how: str) -> Points:
    """Select the operations on disks and the pause, without the other steps and the commit."""
    return Points(how, "(?!step|commit).*|step diskcopy.pause 1")


def midway(how: str) -> Points:
    """Interrupt a create in its pause, a restore in its exchange and a delete before its end."""
    return Points(how, "step diskcopy.pause 1|rename 1|remove 1", once=True)


def arm(peer: Peer, points: Points, tried: Collection[str]) -> None:
    """Interrupt the next command at the first of the points that has not been tried."""
    trap = {**points._asdict(), "tried": list(tried), "seen": [], "sprung": ""}
    (draft := peer.directory / "trap.new").write_text(json.dumps(trap))
    draft.rename(peer.directory / "trap")


def disarm(peer: Peer) -> str:
    """Return the point at which the command was interrupted, or "" if it was not."""
    trap = json.loads((file := peer.directory / "trap").read_text())
    file.unlink()
    return str(trap["sprung"])
