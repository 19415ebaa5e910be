"""`gluster system:: execute NAME ARGUMENTS` runs GlusterFS's program peer_NAME on every peer."""

import os

import msgspec

from gd2raft import subprocesses
from gd2raft.core.glusterd.workdir import WORKDIR
from gd2raft.devices import run_command
from gd2raft.feature_context import FeatureContext
from gd2raft.features.peer_helpers.broadcast import check_owns_workdir, on_online_peers
from gd2raft.gluster.diagnostics.query import PeerAction, QueryFailed
from gd2raft.gluster_cli.call import GlusterCall, Refusal
from gd2raft.gluster_cli.procedure import Procedure
from gd2raft.gluster_cli.wire import ENTRIES_MAX, Values
from gd2raft.process import installed

NUMBER = 38
PREFIX = "peer_"
HELPER_S = 90.0
OUTPUT_CHARS_MAX = 256 << 10


class Invocation(msgspec.Struct, frozen=True):
    helper: str
    arguments: list[str] = []


class Output(msgspec.Struct, frozen=True):
    lines: list[str] = []


async def execute(call: GlusterCall) -> Values:
    numbers = range(1, min(call.number("cmd_args_count"), ENTRIES_MAX) + 1)
    arguments = [call.values.get(f"cmd_arg_{number}", "") for number in numbers]
    invocation = Invocation(call.text("command"), arguments)
    try:
        _program(invocation.helper)
    except QueryFailed as error:
        raise Refusal(str(error)) from None
    outputs = await on_online_peers(call, RUN, invocation, HELPER_S + subprocesses.KILL_WAIT_S)
    lines = [line for output in outputs for line in output.lines]
    values = {f"output_{number}": line for number, line in enumerate(lines, 1)}
    # `gluster` reports success itself if the count is absent.
    return {"glusterd_workdir": WORKDIR, **values} | (
        {"output_count": str(len(lines))} if lines else {}
    )


async def _run(context: FeatureContext, invocation: Invocation) -> Output:
    check_owns_workdir(context)
    command = ["env", f"GLUSTERD_WORKDIR={WORKDIR}", _program(invocation.helper)]
    try:
        text = await run_command.run([*command, *invocation.arguments], HELPER_S)
    except run_command.ProvisionFailed as error:
        raise QueryFailed(f"{error}; correct the cause, and repeat the command") from error
    if len(text) > OUTPUT_CHARS_MAX:
        raise QueryFailed(
            f"{PREFIX}{invocation.helper} ran, but printed more than {OUTPUT_CHARS_MAX} "
            "characters; run it on that peer to see its output"
        )
    return Output(text.replace("\0", "").splitlines())


def _program(helper: str) -> str:
    """Return the path of an installed helper. The name is looked up, and never used as a path."""
    directory = installed.libexec()
    programs = {
        path.name.removeprefix(PREFIX): str(path)
        for path in sorted(directory.glob(f"{PREFIX}*"))
        if path.is_file() and os.access(path, os.X_OK)
    }
    if helper not in programs:
        raise QueryFailed(
            f"gsync {PREFIX}{helper[:100]} command not found. Only GlusterFS's helpers in "
            f"{directory} can be run: {', '.join(programs) or 'none are installed'}"
        )
    return programs[helper]


RUN = PeerAction("helper-run", _run, Invocation)
PROCEDURE = Procedure(execute, changes=True)
