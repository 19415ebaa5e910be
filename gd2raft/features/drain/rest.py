"""The routes that preview a drain and show its progress, or that of a volume's move."""

from gd2raft.beside_loop import beside_loop
from gd2raft.commands import lookup
from gd2raft.commands.peer_selection import PeerSelection, selected_peers
from gd2raft.core import model
from gd2raft.core.storage import drains
from gd2raft.features.drain.commands import PeerDrain, accepted_volumes
from gd2raft.features.drain.forecast import forecast
from gd2raft.features.drain.move_status import MoveStatus, status_of
from gd2raft.features.drain.preview import examined
from gd2raft.features.drain.reports import DrainPreview, DrainStatus, Reporter
from gd2raft.rest.call import Call
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import READ, Parameter, Routes

ROUTES = Routes()

PEERS = Parameter("peers", "The peers, separated by commas.")
ZONE = Parameter("zone", "The zone whose peers are meant, in place of `peers`.")
ACCEPT = Parameter(
    "accept", "Volumes that may move despite warnings, separated by commas, or `all`."
)
TO = Parameter("to", "The peer that gets the bricks in directories, at the same paths.")
MOUNT_POINTS = Parameter(
    "mount-points", "The mount points of that peer that are accepted, separated by commas."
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
    parameters=(*READ, PEERS, ZONE, ACCEPT, TO, MOUNT_POINTS),
    errors=(404,),
)
async def preview(call: Call) -> Reply:
    """Show which bricks a drain of some peers or a zone would move, and what would stay."""
    peers, named = await _selection(call)
    view, online = call.frozen_view(), frozenset(call.api.online())
    to = call.query.get(TO.name, "")
    await call.look_up(*filter(None, [to]))
    order = PeerDrain(
        peers=[peer.id for peer in peers],
        accept=_listed(call, ACCEPT),
        to=lookup.peer(call.view(), to).id if to else "",
        mount_points=_listed(call, MOUNT_POINTS),
    )
    await beside_loop(accepted_volumes, view, peers, order.accept)
    predicted = await beside_loop(
        forecast, view, set(order.peers), online, order.consents, order.to
    )
    predicted, unexamined = await examined(call, order, predicted)
    reporter = Reporter(view, peers, online, named)
    return Reply(body=await beside_loop(reporter.preview, predicted, unexamined))


@ROUTES.read(
    "GET /v1/volumes/{volume}/move",
    "volume-move-status",
    MoveStatus,
    parameters=READ,
    errors=(404,),
)
async def move_status(call: Call) -> Reply:
    """Show which bricks of a volume have yet to move to devices with its tags."""
    view = call.view()
    volume = lookup.volume(view, call.fields["volume"])
    return Reply(body=status_of(view, volume, frozenset(call.api.online())))


def _listed(call: Call, parameter: Parameter) -> list[str]:
    return [item for item in call.query.get(parameter.name, "").split(",") if item]


async def _selection(call: Call) -> tuple[list[model.Peer], list[str]]:
    """Return the peers that the query names, and the arguments of `gd2` that name them."""
    request = PeerSelection(peers=_listed(call, PEERS), zone=call.query.get(ZONE.name, ""))
    request.check_body()
    await call.look_up(*request.peers)
    named = ["zone", request.zone] if request.zone else request.peers
    return selected_peers(call.view(), request), named
