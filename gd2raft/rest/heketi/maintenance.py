"""heketi's administrative routes, and the routes that gd2raft does not support.

These cover the database dump, check and backup, the read-only mode and the log level. The pool's
state takes the place of heketi's database.
"""

from collections import Counter
from collections.abc import AsyncIterator
from typing import Any

import msgspec

from gd2raft.beside_loop import beside_loop
from gd2raft.core import model
from gd2raft.core.storage import devices, heketi
from gd2raft.core.storage.devices import hex_of
from gd2raft.rest.call import Call
from gd2raft.rest.command_routes import modified
from gd2raft.rest.heketi import schemas
from gd2raft.rest.heketi.bodies import ModeRequest, parse
from gd2raft.rest.heketi.replies import Invalid, NotOffered, json_reply
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import Routes
from gd2raft.rest.v1.exports import FILE_TYPE, Exports

NO_BLOCK = "block volumes are not offered: this daemon does not include gluster-block"
KINDS = ("clusters", "nodes", "devices", "volumes", "bricks", "blockvolumes", "pendingoperations")
LISTED_MAX = 1000
"""Maximum number of inconsistencies of one kind in a response."""
ROUTES = Routes()


@ROUTES.read("GET /db/dump", "db-dump", dict[str, Any])
async def dump(call: Call) -> Reply:
    """Dump the pool's state in the format of heketi's database tables."""
    return json_reply(await _tables_of(call))


async def _tables_of(call: Call) -> dict[str, Any]:
    return await beside_loop(tables, call.frozen_view(), call.api.cluster_id(), call.api.peer_id)


def tables(view: model.View, cluster_id: str, peer_id: str) -> dict[str, Any]:
    """Return the state in the format of heketi's tables, without the volumes' passwords."""
    volumes = [schemas.volume(view, volume, cluster_id) for volume in view.volumes()]
    found = devices.all_devices(view)
    return {
        "clusterentries": {
            hex_of(cluster_id): {"Info": schemas.cluster(view, cluster_id, peer_id)}
        },
        "volumeentries": {volume.id: {"Info": volume} for volume in volumes},
        "brickentries": {
            brick.id: {"Info": brick, "State": 1} for volume in volumes for brick in volume.bricks
        },
        "nodeentries": {
            hex_of(p.id): {"Info": {"id": hex_of(p.id), "hostname": p.hostname}, "State": "online"}
            for p in schemas.nodes(view)
        },
        "deviceentries": {
            each.id: {"Info": schemas.device(view, each), "NodeId": hex_of(each.peer_id)}
            for each in found
        },
        "blockvolumeentries": {},
        "dbattributeentries": {},
        "pendingoperations": {o.id: {"Id": o.id, "Type": o.kind} for o in schemas.going(view)},
    }


@ROUTES.read("GET /internal/state/examine/gluster", "examine", dict[str, Any])
async def examine(call: Call) -> Reply:
    """Compare the stored state with what is running.

    `report` describes each difference.
    """
    view = call.frozen_view()
    drift = [text for _, text in await beside_loop(inconsistencies, view)]
    online = call.api.online()
    drift += [
        f"node {hex_of(p.id)} ({p.hostname}) is not online"
        for p in view.peers()
        if p.id not in online
    ]
    for volume in view.volumes():
        if volume.state is model.VolumeState.STARTED:
            drift += [text async for text in offline(call, view, volume)]
    return json_reply({"heketidb": await _tables_of(call), "clusters": [], "report": drift})


async def offline(call: Call, view: model.View, volume: model.Volume) -> AsyncIterator[str]:
    facts = await call.api.brick_facts(volume)
    for brick in volume.bricks():
        known = facts.get(brick.id)
        if known is None or not known.online:
            why = "its node is unreachable" if known is None else known.error or "it is not running"
            yield f"brick {hex_of(brick.id)} of volume {volume.name} on {view.host(brick.peer_id)}:{brick.path} is offline: {why}"


@ROUTES.read("GET /db/check", "db-check", dict[str, Any])
async def check(call: Call) -> Reply:
    """Check that the allocation records of devices and volumes agree.

    Every placed brick must have an allocation, every allocation must have a brick, and no device
    may be overcommitted.
    """
    return await beside_loop(_check, call.frozen_view())


def _check(view: model.View) -> Reply:
    problems = inconsistencies(view)
    bad = Counter(kind for kind, _ in problems)
    counts = {
        "clusters": 1,
        "nodes": len(schemas.nodes(view)),
        "devices": len(devices.all_devices(view)),
        "volumes": len(view.volumes()),
        "bricks": sum(1 for volume in view.volumes() for _ in volume.bricks()),
        "blockvolumes": 0,
        "pendingoperations": len(schemas.going(view)),
    }
    body: dict[str, Any] = {
        kind: {
            "ok": max(0, counts[kind] - bad[kind]),
            "pending": 0,
            "notok": bad[kind],
            "inconsistencies": [text for found, text in problems if found == kind][:LISTED_MAX],
        }
        for kind in KINDS
    }
    return json_reply({**body, "totalinconsistencies": len(problems)})


def inconsistencies(view: model.View) -> list[tuple[str, str]]:
    """Return the inconsistencies as pairs of a record kind and a description."""
    found: list[tuple[str, str]] = []
    placed = {
        (b.device, hex_of(b.id)): v.name
        for v in view.volumes()
        for b in v.with_joining().bricks()
        if b.device
    }
    held = {
        (d.id, hex_of(s.brick)): s
        for d in devices.all_devices(view)
        for s in devices.spaces(view, d.id)
    }
    working = bool(view.reader.list(model.TRANSACTIONS, limit=1))
    for (device, brick), volume in placed.items():
        if (device, brick) not in held:
            found.append(
                ("bricks", f"brick {brick} of volume {volume} has no allocation on device {device}")
            )
    for (device, brick), space in held.items():
        # While a transaction runs, its command may be about to use the space.
        if not space.leaving and (device, brick) not in placed and not working:
            found.append(
                ("devices", f"space of brick {brick} on device {device} belongs to no volume")
            )
    for each in devices.all_devices(view):
        if (used := devices.used(devices.spaces(view, each.id))) > each.size:
            found.append(
                ("devices", f"device {each.id} has {each.size} bytes, but {used} are allocated")
            )
        if view.peer(each.peer_id) is None:
            found.append(
                (
                    "devices",
                    f"device {each.id} belongs to peer {each.peer_id}, which is not in the pool",
                )
            )
    return found


@ROUTES.read("GET /admin", "mode", schemas.ModeBody)
async def get_mode(call: Call) -> Reply:
    """Show the mode of the heketi API: normal or read-only."""
    return json_reply(schemas.ModeBody(state=heketi.settings(call.view()).mode))


@ROUTES.change("POST /admin", "mode-set", status=204, request=ModeRequest, errors=(409, 501))
async def set_mode(call: Call) -> Reply:
    """Make the heketi API read-only, or return it to normal mode."""
    wanted = parse(ModeRequest, await call.body(any_type=True)).state
    if wanted == "local-client":
        raise NotOffered(
            "mode local-client is not offered: use normal or read-only, which apply to all "
            "clients on every peer"
        )
    if wanted not in [mode.value for mode in heketi.Mode]:
        raise Invalid(f"state: {wanted[:40]!r} is not a mode (normal, read-only)")
    await change_settings(call, mode=heketi.Mode(wanted))
    return Reply(status=204)


async def change_settings(call: Call, **changes: Any) -> None:
    view = call.view()
    changed = msgspec.structs.replace(heketi.settings(view), **changes)
    await call.api.keep(heketi.SETTINGS, changed, modified(view, heketi.SETTINGS))


@ROUTES.read("GET /internal/logging", "logging", schemas.LogLevels)
async def get_logging(call: Call) -> Reply:
    """Show the daemon's log level."""
    return json_reply(schemas.LogLevels(loglevel={"glusterfs": call.api.log_level.lower()}))


def not_offered(route: str, name: str, text: str) -> None:
    @ROUTES.read(route, name, status=501, summary=f"Not offered: {text}.")
    async def handle(call: Call) -> Reply:
        raise NotOffered(text)


not_offered(
    "POST /internal/logging",
    "logging-set",
    "the log level is set by loglevel in the daemon's configuration file",
)
not_offered("POST /blockvolumes", "blockvolume-create", NO_BLOCK)
not_offered("DELETE /blockvolumes/{id}", "blockvolume-delete", NO_BLOCK)
not_offered("POST /blockvolumes/{id}/expand", "blockvolume-expand", NO_BLOCK)
not_offered("POST /volumes/{id}/block-restriction", "volume-block-restriction", NO_BLOCK)


def backup_route(exports: Exports) -> Routes:
    routes = Routes()

    @routes.read("GET /backup/db", "db-backup", media=FILE_TYPE, errors=(429,))
    async def backup(call: Call) -> Reply:
        """Export the pool's entire state for `gd2 cluster restore`."""
        reply = await exports.export(call)
        named = {"Content-Disposition": "attachment; filename=heketi.db"}
        return msgspec.structs.replace(reply, headers={**reply.headers, **named})

    return routes
