"""Tries the moves of a forecast as dry runs, so that a preview shows what the rules will say."""

import asyncio
import contextlib

from gd2raft.commands.volume_replace_brick import COMMAND as REPLACE
from gd2raft.core.copies import removal
from gd2raft.core.findings import brick_name
from gd2raft.core.guards.consent import NONE
from gd2raft.core.plan import CommandError, Refused
from gd2raft.core.storage import devices, drains
from gd2raft.core.unknown import Incomplete
from gd2raft.features.drain.commands import DRAIN, PeerDrain
from gd2raft.features.drain.forecast import Forecast, Move
from gd2raft.features.drain.stays import Stay
from gd2raft.gluster import drain_targets
from gd2raft.gluster.marks_search import MarksSearch
from gd2raft.rest.backend import Simulation
from gd2raft.rest.call import Call
from gd2raft.tasks import loop_time

EXAMINED_MAX = 32
EXAMINED_AT_ONCE = 8
EXAMINE_S = 20.0
"""A preview tries this many moves, within this time."""
DEVICES_READ_MAX = 4000
"""Each try reads all devices of the pool, so a large pool gets fewer tries."""
WAITS = ("not-filled", "no-space")
"""The forecast has already judged these refusals, and knows which of them pass."""


def tries_among(device_count: int) -> int:
    """Return how many moves a preview tries in a pool with this many devices.

    >>> tries_among(0), tries_among(125), tries_among(1000), tries_among(10_000)
    (32, 32, 4, 1)
    """
    affordable = DEVICES_READ_MAX // max(device_count, 1)
    return min(max(affordable, 1), EXAMINED_MAX)


async def examined(call: Call, order: PeerDrain, predicted: Forecast) -> tuple[Forecast, int]:
    """Return the forecast with what the rules say, and the number of volumes that are left out."""
    if not predicted.moves:
        return predicted, 0
    simulation = call.api.simulation()
    await simulation.run(DRAIN.name, order, NONE)
    outcomes: dict[str, Move | Stay] = {}
    few = asyncio.Semaphore(EXAMINED_AT_ONCE)

    async def examine(move: Move) -> None:
        async with few:
            outcomes[move.brick.id] = await _outcome(call, simulation, move)

    count = tries_among(len(devices.all_devices(simulation.view)))
    with contextlib.suppress(TimeoutError):
        tries = asyncio.gather(*map(examine, predicted.moves[:count]))
        await asyncio.wait_for(tries, EXAMINE_S)
    found = [outcomes.get(move.brick.id, move) for move in predicted.moves]
    moves = [each for each in found if isinstance(each, Move)]
    stays = [each for each in found if isinstance(each, Stay)]
    left_out = {move.volume.name for move in predicted.moves if move.brick.id not in outcomes}
    return Forecast(moves, [*predicted.stays, *stays]), len(left_out)


async def _outcome(call: Call, simulation: Simulation, move: Move) -> Move | Stay:
    volume = move.volume
    brick = move.brick
    drain = drains.of_peer(simulation.view, brick.peer_id)
    if drain is None:
        return move
    device = devices.find(simulation.view, brick.device) if brick.device else None
    is_failed = device is not None and device.state is devices.State.FAILED
    consent = drains.consent(simulation.view, volume, brick, is_urgent=move.dead or is_failed)
    try:
        if move.dead:
            await _check_sources(call, move)
        request = await drain_targets.move_request(call, volume, brick, drain)
        warnings = await simulation.examine(REPLACE.name, request, consent)
        if move.endangered and not consent:
            return Stay(drains.Reason.WARNING, volume, brick, drains.zone_warning(move.endangered))
    except CommandError as error:
        if error.code in WAITS:
            return move
        cause = drains.cause_of(error)
        return Stay(cause.reason or drains.Reason.REFUSED, volume, brick, cause.why, cause.hint)
    return move._replace(warnings=(*move.warnings, *warnings))


async def _check_sources(call: Call, move: Move) -> None:
    """Raise Refused if a dead brick may be the only current copy. Self-heal cannot change that."""
    volume = move.volume
    subvol = volume.subvol_of(move.brick)
    view = call.view()
    search = MarksSearch(call.view, call, volume, volume.subvols.index(subvol), wait=False)
    async for page in search.pages(loop_time() + EXAMINE_S, []):
        if isinstance(page, Incomplete):
            return
        need = removal.need_for(view, volume, subvol, [move.brick.id], page)
        faulty = [brick for brick in need.behind if brick.id in need.faults]
        if faulty:
            causes = (f"{brick_name(view, b)} {need.faults[b.id].why}" for b in faulty)
            raise Refused(
                f"it may have the only current copy of some files, because {', and '.join(causes)}",
                hint="bring the brick back if you can",
                code="not-redundant",
            )
        return
