"""The routes that preview a drain and show its progress."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Sequence

from gd2raft.beside_loop import beside_loop
from gd2raft.commands.peer_selection import PeerSelection, selected_peers
from gd2raft.core import model
from gd2raft.core.storage import drains
from gd2raft.core.volumes.open_files import files_at_risk, is_protected
from gd2raft.features.drain.commands import accepted_volumes
from gd2raft.features.drain.forecast import Forecast, forecast, with_open_files
from gd2raft.features.drain.reports import DrainPreview, DrainStatus, Reporter
from gd2raft.gluster.evidence.open_files import survey
from gd2raft.rest.call import Call
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import READ, Parameter, Routes

ROUTES = Routes()
EXAMINED_MAX, EXAMINED_AT_ONCE, EXAMINE_S = 32, 8, 8.0
"""A preview looks up the open files of this many volumes, within this time."""

PEERS = Parameter("peers", "The peers, separated by commas.")
ZONE = Parameter("zone", "The zone whose peers are meant, in place of `peers`.")
ACCEPT = Parameter(
    "accept", "Volumes that may move although files are open, separated by commas, or `all`."
)


@ROUTES.read(
    "GET /v1/drain", "drain-status", DrainStatus, parameters=(*READ, PEERS, ZONE), errors=(404,)
)
async def status(call: Call) -> Reply:
    """Show the progress of the drain of some peers or a zone, or by default of all drains."""
    online = frozenset(call.api.online())
    if PEERS.name in call.query or ZONE.name in call.query:
        peers, named = await _selection(call)
    else:
        peers, named = drains.drained_peers(call.view()), []
    return Reply(body=await beside_loop(Reporter(call.frozen_view(), peers, online, named).status))


@ROUTES.read(
    "GET /v1/drain/preview",
    "drain-preview",
    DrainPreview,
    parameters=(*READ, PEERS, ZONE, ACCEPT),
    errors=(404,),
)
async def preview(call: Call) -> Reply:
    """Show which bricks a drain of some peers or a zone would move, and what would stay."""
    peers, named = await _selection(call)
    view, online = call.frozen_view(), frozenset(call.api.online())
    accept = _listed(call, ACCEPT)
    accepted = await beside_loop(accepted_volumes, view, peers, accept)
    predicted = await beside_loop(forecast, view, {peer.id for peer in peers}, online, accept)
    volumes = await beside_loop(_needing_consent, view, predicted, accepted)
    open_files = await _open_files(call, volumes[:EXAMINED_MAX])
    unexamined = len(volumes) - len(open_files)
    reporter = Reporter(view, peers, online, named)
    predicted = with_open_files(predicted, open_files)
    return Reply(body=await beside_loop(reporter.preview, predicted, unexamined))


def _listed(call: Call, parameter: Parameter) -> list[str]:
    return [item for item in call.query.get(parameter.name, "").split(",") if item]


async def _selection(call: Call) -> tuple[list[model.Peer], list[str]]:
    """Return the peers that the query names, and the arguments of `gd2` that name them."""
    request = PeerSelection(peers=_listed(call, PEERS), zone=call.query.get(ZONE.name, ""))
    request.check_body()
    await call.look_up(*request.peers)
    named = ["zone", request.zone] if request.zone else request.peers
    return selected_peers(call.view(), request), named


def _needing_consent(
    view: model.View, predicted: Forecast, accepted: set[str]
) -> list[model.Volume]:
    """Return the volumes whose open files would hold a working brick back."""
    volumes = {}
    for move in predicted.moves:
        is_accepted = move.volume.name in accepted or drains.is_accepted(
            view, move.volume, move.brick
        )
        if not move.dead and (is_protected(move.volume) or not is_accepted):
            volumes[move.volume.name] = move.volume
    return list(volumes.values())


async def _open_files(call: Call, volumes: Sequence[model.Volume]) -> dict[str, str]:
    """Describe the open files of each volume that could be examined in time, or "" for none."""
    found = {}
    few = asyncio.Semaphore(EXAMINED_AT_ONCE)

    async def examine(volume: model.Volume) -> None:
        async with few:
            found[volume.name] = files_at_risk(volume, await survey(call, volume))

    with contextlib.suppress(TimeoutError):
        await asyncio.wait_for(asyncio.gather(*map(examine, volumes)), EXAMINE_S)
    return found
