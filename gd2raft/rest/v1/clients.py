"""The routes that list the clients: who is admitted, what is mounted, and who was refused."""

from datetime import UTC, datetime
from typing import Any

from gd2raft.commands import lookup
from gd2raft.core import model
from gd2raft.core.findings import ASKED_MAX
from gd2raft.core.monitoring.clients import client_reports
from gd2raft.core.monitoring.clients.client_reports import Reason, Wanted
from gd2raft.core.options.client_addresses import ALLOW
from gd2raft.core.pool import feature_levels
from gd2raft.core.security import client_lists
from gd2raft.core.volumes.gluster_versions import release
from gd2raft.queries.built_in import CLIENT_REPORT
from gd2raft.rest.backend import Done
from gd2raft.rest.call import Call
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import Routes
from gd2raft.rest.schemas import Shape

BRICKS_S, HEALTH_BRICKS_S, SPARE_S = 8.0, 1.0, 1.0
ROUTES = Routes()


class ClientList(Shape, frozen=True, kw_only=True):
    """The machines that may mount. Root on a peer needs no entry.

    `volume` is "" for the pool's list. `follows-pool` is true if the volume has no `auth.allow`, so
    that `allowed` is the pool's list.
    """

    volume: str
    allowed: list[str]
    follows_pool: bool


class MountInfo(Shape, frozen=True, kw_only=True):
    """One mount or libgfapi program.

    `machine` is the name of a peer or an address. `server` is the peer that serves its volfile, and
    `since` is when it connected there. Without a connection to a daemon they are "" and null.
    """

    volume: str
    machine: str
    version: str
    op_version: int
    server: str
    since: datetime | None


class RefusedInfo(Shape, frozen=True, kw_only=True):
    """A machine that was refused in the last hour.

    `command` lets it mount. If `reason` is `other-peer`, it is a mount command for that machine.
    """

    volume: str
    address: str
    reason: Reason
    why: str
    command: str
    at: datetime


class Clients(ClientList, frozen=True, kw_only=True):
    """The clients of the pool or of one volume.

    `own-lists` has the lists of the volumes with `auth.allow`, by name. `incomplete` names the
    peers that have not reported all of their clients.
    """

    own_lists: dict[str, list[str]]
    mounts: list[MountInfo]
    refused: list[RefusedInfo]
    incomplete: list[str]


@ROUTES.read("GET /v1/clients", "client-list", Clients)
async def list_all(call: Call) -> Reply:
    """List the pool's clients, every mount, and the machines that were refused recently."""
    return Reply(body=await _clients(call, None))


@ROUTES.read("GET /v1/volumes/{volume}/clients", "volume-client-list", Clients, errors=(404,))
async def list_of_volume(call: Call) -> Reply:
    """List a volume's clients, its mounts, and the machines that were refused recently."""
    return Reply(body=await _clients(call, lookup.volume(call.view(), call.fields["volume"])))


async def _clients(call: Call, volume: model.Volume | None) -> Clients:
    wanted = Wanted(volume.name if volume else "", bricks_s=BRICKS_S)
    peers = [peer.id for peer in call.view().peers()]
    replies = await CLIENT_REPORT.send(
        call, None, wanted, peers=peers, timeout_s=BRICKS_S + SPARE_S
    )
    view, reports = call.view(), replies.values
    shown = client_list(view, volume)
    partial = (peer_id for peer_id, report in reports.items() if not report.is_complete)
    return Clients(
        volume=shown.volume,
        allowed=shown.allowed,
        follows_pool=shown.follows_pool,
        own_lists={
            each.name: client_lists.of_volume(view, each)
            for each in ([] if volume else view.volumes())
            if ALLOW in each.options
        },
        mounts=[_mount(view, mount) for mount in client_reports.mounts(view, reports)],
        refused=[_refused(view, each) for each in client_reports.refusals(view, reports)],
        incomplete=sorted(map(view.host, (*replies.failures, *partial))),
    )


def client_list(view: model.View, volume: model.Volume | None) -> ClientList:
    if volume is None:
        return ClientList(volume="", allowed=list(client_lists.of_pool(view)), follows_pool=True)
    return ClientList(
        volume=volume.name,
        allowed=client_lists.of_volume(view, volume),
        follows_pool=client_lists.follows_pool(volume),
    )


def edited(_: Call, view: model.View, done: Done) -> tuple[Any, str, int]:
    """Build the reply of a command that has edited a list."""
    name = str(done.result.get("volume", ""))
    return client_list(view, lookup.volume(view, name) if name else None), "", 0


def _mount(view: model.View, mount: client_reports.Mount) -> MountInfo:
    return MountInfo(
        volume=mount.volume,
        machine=mount.machine,
        version=release(mount.op_version) if mount.op_version else "",
        op_version=mount.op_version,
        server=mount.server and view.host(mount.server),
        since=datetime.fromtimestamp(mount.since, UTC) if mount.since else None,
    )


def _refused(view: model.View, refusal: client_reports.Refusal) -> RefusedInfo:
    why, command = client_reports.remedy(view, refusal)
    return RefusedInfo(
        volume=refusal.volume,
        address=refusal.address,
        reason=refusal.reason,
        why=why,
        command=command,
        at=datetime.fromtimestamp(refusal.at, UTC),
    )


async def reports_for_health(call: Call) -> client_reports.Reports | None:
    """Return what the peers know about clients, or None before the upgrade. A large pool queries only this peer."""
    view, online = call.view(), call.api.online()
    if not feature_levels.enabled(view, client_lists.FEATURE):
        return None
    asked = list(online) if len(online) <= ASKED_MAX else [call.api.peer_id]
    wanted = Wanted(mounts=client_reports.is_inherited_open(view), bricks_s=HEALTH_BRICKS_S)
    timeout_s = HEALTH_BRICKS_S + SPARE_S
    replies = await CLIENT_REPORT.send(call, None, wanted, peers=asked, timeout_s=timeout_s)
    return replies.values
