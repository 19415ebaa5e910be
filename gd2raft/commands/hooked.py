"""Add administrators' hook scripts to a plan.

Scripts run only on peers that the command already involves. Each peer lists its scripts in its
record, so hooks cost nothing where none are installed. The "pre" scripts run as the last step
before the commit, after all checks, as in glusterd. The "post" scripts need no message, because the
command's stored result names the peers that must run them.
"""

import msgspec

from gd2raft.commands.step_kinds import RUN_HOOKS, START_BRICKS, RunHooks
from gd2raft.core import hooks, model
from gd2raft.core.hooks import Hook
from gd2raft.core.plan import Barrier, Plan, View


def around(operation: str, volume: model.Volume) -> Hook:
    """Return the hook for a volume command, which runs on the peers of the volume's bricks.

    By contrast, glusterd runs hooks on every peer of the pool.
    """
    return Hook(operation=operation, volume=volume.name, peers=volume.peer_ids())


def pool_wide(operation: str, options: tuple[str, ...] = ()) -> Hook:
    """Return the hook for a change of pool-wide options.

    The "pre" scripts run on the initiator, and the "post" scripts run on every peer.
    """
    return Hook(operation=operation, volume=hooks.ALL, options=options)


def pairs(options: dict[str, str]) -> tuple[str, ...]:
    return tuple(f"{name}={value}" for name, value in options.items())


def hooked(view: View, plan: Plan) -> Plan:
    """Return the plan with its hook resolved to the peers that have scripts.

    `Plan.hook` is reduced to the peers with "post" scripts, and a step is added for each peer with
    "pre" scripts.
    """
    if (hook := plan.hook) is None:
        return plan
    peers = (
        view.peers()
        if hook.volume == hooks.ALL
        else [p for i in hook.peers if (p := view.peer(i)) is not None]
    )
    first = {view.initiator} if hook.volume == hooks.ALL else view.online
    before = tuple(
        RUN_HOOKS.at(
            p.id,
            RunHooks(operation=hook.operation, volume=hook.volume, options=list(hook.options)),
            must=False,
        )
        for p in peers
        if p.id in first and hook.name("pre") in p.hooks
    )
    after = tuple(p.id for p in peers if hook.name("post") in p.hooks)
    return msgspec.structs.replace(
        plan,
        before=_with_scripts(plan.before, before) if before else plan.before,
        hook=msgspec.structs.replace(hook, peers=after) if after else None,
    )


def _with_scripts(barriers: tuple[Barrier, ...], scripts: Barrier) -> tuple[Barrier, ...]:
    """Put the scripts last, but before the start of bricks, which they may prepare or forbid."""
    for position, barrier in enumerate(barriers):
        if any(step.kind == START_BRICKS.name for step in barrier):
            return (*barriers[:position], scripts, *barriers[position:])
    return (*barriers, scripts)
