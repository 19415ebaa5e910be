"""Routes that read peers, volumes, bricks, options, transactions and the cluster status.

They read this peer's copy of the state and change nothing.
"""

from collections.abc import Iterator, Mapping
from typing import Any

from gd2raft.beside_loop import beside_loop
from gd2raft.commands import lookup
from gd2raft.core import model
from gd2raft.core.storage import peer_usage
from gd2raft.rest import schemas
from gd2raft.rest.call import Call
from gd2raft.rest.command_routes import modified
from gd2raft.rest.pages import from_cursor, paged, wants_page
from gd2raft.rest.peer_queries import chosen_bricks
from gd2raft.rest.plain_http import may_be_overheard
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import BRICK, KEY, ONLINE, PAGED, READ, VALUE, Parameter, Routes
from gd2raft.rest.v1 import options, transactions

ROUTES = Routes(parameters=READ)
USAGE = Parameter("usage", "Also count each peer's bricks and allocated space.", "boolean")
ON_PEER = Parameter("peer", "Return only volumes with a brick on this peer.", reach="volume")
IN_ZONE = Parameter("zone", "Return only volumes with a brick in this zone.", reach="volume")


@ROUTES.read(
    "GET /v1/peers",
    "peer-list",
    list[schemas.PeerInfo],
    parameters=(*PAGED, KEY, VALUE, ONLINE, USAGE),
)
async def list_peers(call: Call) -> Reply:
    """List the peers of the pool."""
    return await beside_loop(_peer_list, call, call.frozen_view(), call.api.online())


def _peer_list(call: Call, view: model.View, online: Mapping[str, int]) -> Reply:
    online_only = call.truth("online")
    peers = (
        p
        for p in from_cursor(call, view, model.PEERS, view.peer)
        if online_only in (None, p.id in online) and wanted(call, schemas.peer_metadata(p))
    )
    page, headers = paged(call, peers, lambda p: p.id)
    usages = {p.id: peer_usage.of_peer(view, p.id) for p in page} if call.truth("usage") else {}
    infos = [schemas.peer_info(peer, online, usages.get(peer.id)) for peer in page]
    return Reply(body=infos, headers=headers)


@ROUTES.read("GET /v1/peers/{peer}", "peer-get", schemas.PeerInfo, etag=True, errors=(404,))
async def get_peer(call: Call) -> Reply:
    """Get a peer by id, name or address."""
    view = call.view()
    peer = lookup.peer(view, call.fields["peer"])
    return Reply(
        body=schemas.peer_info(peer, call.api.online()), headers=etag(view, model.peer_key(peer.id))
    )


@ROUTES.read(
    "GET /v1/volumes",
    "volume-list",
    list[schemas.VolumeInfo],
    parameters=(*PAGED, KEY, VALUE, ON_PEER, IN_ZONE),
    errors=(404,),
    scope="any",
)
async def list_volumes(call: Call) -> Reply:
    """List the volumes."""
    if "peer" in call.query:
        await call.look_up(call.query["peer"])
    return await beside_loop(_volume_list, call, call.frozen_view())


def _volume_list(call: Call, view: model.View) -> Reply:
    own = (v for v in from_cursor(call, view, model.VOLUMES, view.volume) if call.access.sees(v.id))
    volumes: Iterator[model.Volume] = (v for v in own if wanted(call, v.metadata))
    if "peer" in call.query:
        volumes = _on_peers(volumes, [lookup.peer(view, call.query["peer"])])
    if "zone" in call.query:
        volumes = _on_peers(volumes, lookup.zone(view, call.query["zone"]))
    page, headers = paged(call, volumes, lambda v: v.name)
    infos = [schemas.volume_info(view, v) for v in page]
    return Reply(body=infos, headers=headers)


def _on_peers(volumes: Iterator[model.Volume], peers: list[model.Peer]) -> Iterator[model.Volume]:
    ids = {peer.id for peer in peers}
    return (volume for volume in volumes if not ids.isdisjoint(volume.peer_ids()))


@ROUTES.read("GET /v1/volumes/{volume}", "volume-get", schemas.VolumeInfo, etag=True, errors=(404,))
async def get_volume(call: Call) -> Reply:
    """Get a volume by name or id."""
    view = call.view()
    volume = lookup.volume(view, call.fields["volume"])
    return Reply(
        body=schemas.volume_info(view, volume),
        headers=etag(view, model.volume_key(volume.name)),
    )


@ROUTES.read(
    "GET /v1/volumes/{volume}/bricks",
    "volume-bricks",
    list[schemas.BrickStatus],
    errors=(404,),
    parameters=(*READ, BRICK),
)
async def get_bricks(call: Call) -> Reply:
    """Show the status of a volume's bricks, as reported by their peers."""
    view = call.view()
    volume = lookup.volume(view, call.fields["volume"])
    hosts = schemas.hosts_of_volume(view, volume)
    bricks = chosen_bricks(call, volume, call.query.get("brick", ""))
    facts = await call.api.brick_facts(volume)
    return Reply(body=[schemas.brick_status(volume, b, hosts, facts.get(b.id)) for b in bricks])


@ROUTES.read(
    "GET /v1/volumes/{volume}/status", "volume-status", schemas.VolumeStatus, errors=(400, 404)
)
async def get_status(call: Call) -> Reply:
    """Show whether a volume is usable, and its size."""
    view = call.view()
    volume = lookup.started_volume(view, call.fields["volume"])
    info = schemas.volume_info(view, volume)
    facts = await call.api.brick_facts(volume)
    size = call.api.volume_size(volume, facts)
    return Reply(
        body=schemas.VolumeStatus(info=info, online=schemas.serves(volume, facts), size=size)
    )


@ROUTES.read(
    "GET /v1/volumes/{volume}/description", "volume-description", dict[str, Any], errors=(404,)
)
async def get_description(call: Call) -> Reply:
    """Get the input from which this peer generates the volume's volfiles, as VOLUME.json for
    `gd2volgen render`. Credentials are hidden.
    """
    volume = lookup.volume(call.view(), call.fields["volume"])
    return Reply(body=dict(call.api.describe(volume)))


@ROUTES.read(
    "GET /v1/volumes/{volume}/options", "volume-options", list[schemas.OptionInfo], errors=(404,)
)
async def get_options(call: Call) -> Reply:
    """List the options of a volume with their defaults."""
    volume = lookup.volume(call.view(), call.fields["volume"])
    table, online = call.api.option_table, call.api.online()
    return Reply(body=options.volume_options(table, call.view(), volume, online))


@ROUTES.read(
    "GET /v1/volumes/{volume}/options/{option}",
    "volume-option",
    schemas.OptionInfo,
    errors=(404,),
    path_reach={"option": "volume"},
)
async def get_option(call: Call) -> Reply:
    """Get one option of a volume. A secret value is shown only to an operator or admin without a
    volume restriction, and not over plain HTTP from another machine.
    """
    volume = lookup.volume(call.view(), call.fields["volume"])
    if not call.access.includes("operator") or call.access.volume or may_be_overheard(call):
        volume = options.without_secrets(volume)
    name = call.fields["option"]
    table, online = call.api.option_table, call.api.online()
    return Reply(body=options.volume_option(table, call.view(), volume, name, online))


@ROUTES.read("GET /v1/options", "option-help", list[schemas.OptionHelp], scope="any")
async def get_option_help(call: Call) -> Reply:
    """List all options that can be set, with their descriptions."""
    return Reply(body=options.option_help(call.api.option_table))


@ROUTES.read("GET /v1/volumes/options-group", "option-groups", list[schemas.OptionGroupInfo])
async def list_option_groups(call: Call) -> Reply:
    """List the groups of options that can be applied to a volume in one step.

    A group file on this machine takes precedence over GlusterFS's group of the same name.
    """
    groups = {**call.api.option_table.groups, **await call.api.option_group_files()}
    builtin = [schemas.option_group(name, found, builtin=True) for name, found in groups.items()]
    stored = [
        (key.removeprefix(model.OPTION_GROUPS), model.load(key, item.value, model.OptionGroup))
        for key, item in call.view().reader.list(model.OPTION_GROUPS)
    ]
    return Reply(
        body=[
            *builtin,
            *(
                schemas.option_group(name, g.options, g.description)
                for name, g in stored
                if name not in groups
            ),
        ]
    )


@ROUTES.read("GET /v1/cluster/options", "cluster-options", list[schemas.GlobalOptionInfo])
async def get_global_options(call: Call) -> Reply:
    """List the pool-wide options."""
    return Reply(body=options.global_options(call.api.option_table, call.view()))


@ROUTES.read("GET /v1/cluster/status", "cluster-status", schemas.ClusterStatus, parameters=PAGED)
async def get_cluster_status(call: Call) -> Reply:
    """Show the voters, the leader and the quorum as this peer sees them."""
    reports = await call.api.peer_reports(only_troubled=True)
    status = {**call.api.cluster_status(), "notices": reports.notices}
    page, headers = paged(call, status.get("peers", []), lambda peer: peer["id"])
    status["peers"] = [{**peer, "disk-full": peer["id"] in reports.full_disks} for peer in page]
    if wants_page(call):
        status["learners"] = sorted({peer["id"] for peer in page} & {*status["learners"]})
    return Reply(body=status, headers=headers)


@ROUTES.read("GET /v1/cluster/voters", "cluster-voters-get", schemas.VotersInfo)
async def get_voters(call: Call) -> Reply:
    """Show the target number of voters and the current voters."""
    return Reply(body=schemas.voters_info(call.view(), call.api.cluster_status()))


@ROUTES.read(
    "GET /v1/transactions", "transaction-list", list[transactions.TransactionInfo], parameters=PAGED
)
async def list_transactions(call: Call) -> Reply:
    """List the transactions that are unfinished or that a peer still has to undo."""
    undecided = await call.api.undecided_commands()
    found = transactions.all_transactions(call.view(), undecided)
    page, headers = paged(call, found, lambda t: t.id)
    return Reply(body=page, headers=headers)


@ROUTES.read(
    "GET /v1/transactions/{transaction}",
    "transaction-get",
    transactions.TransactionInfo,
    errors=(404,),
)
async def get_transaction(call: Call) -> Reply:
    """Get a transaction, including its outcome if it has finished."""
    identity = call.fields["transaction"]
    undecided = await call.api.undecided_commands()
    for found in transactions.only_in_the_log(call.view(), undecided):
        if found.id == identity:
            return Reply(body=found)
    return Reply(body=transactions.one_transaction(call.view(), identity))


def wanted(call: Call, metadata: dict[str, str]) -> bool:
    """Apply GlusterD2's metadata filters. If both are given, ?key= must have ?value=."""
    key, value = call.query.get("key"), call.query.get("value")
    if key is not None:
        return key in metadata and value in (None, metadata[key])
    return value is None or value in metadata.values()


def etag(view: model.View, key: str) -> dict[str, str]:
    return {"ETag": f'"{modified(view, key)}"'}
