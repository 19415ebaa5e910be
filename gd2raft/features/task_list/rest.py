"""The route that lists the background tasks."""

from gd2raft.commands import lookup
from gd2raft.core.findings import ASKED_MAX
from gd2raft.core.plan import Refused
from gd2raft.features.task_list.queries import WORKERS, WorkerInfo
from gd2raft.rest.call import Call
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import Parameter, Routes
from gd2raft.rest.schemas import Shape

ROUTES = Routes(role="operator", errors=(400, 404))
PEER = Parameter("peer", f"Query only this peer. A pool of more than {ASKED_MAX} peers needs it.")


class PeerWorkers(Shape, frozen=True, kw_only=True):
    """The background tasks of one peer. `error` says why the peer has not listed them."""

    peer_id: str
    peer: str
    error: str
    workers: list[WorkerInfo]


@ROUTES.read("GET /v1/workers", "worker-list", list[PeerWorkers], parameters=(PEER,))
async def list_workers(call: Call) -> Reply:
    """List each peer's background tasks with their state, last run and last error."""
    view, name = call.view(), call.query.get(PEER.name)
    peers = view.peers() if name is None else [lookup.peer(view, name)]
    if len(peers) > ASKED_MAX:
        raise Refused(
            f"the pool has more than {ASKED_MAX} peers, so their tasks cannot be listed at once",
            hint="name one peer; `gd2 health` reports the peers that have a failing task",
            code="bad-parameter",
        )
    replies = await WORKERS.send(call, None, {}, peers=[peer.id for peer in peers])
    listed = [
        PeerWorkers(
            peer_id=peer.id,
            peer=view.host(peer.id),
            error=replies.errors.get(peer.id, ""),
            workers=replies.values[peer.id].workers if peer.id in replies.values else [],
        )
        for peer in peers
    ]
    return Reply(body=sorted(listed, key=lambda each: each.peer))
