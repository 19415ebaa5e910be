"""heketi's routes that change nodes, devices and volumes.

A handler performs the checks that it can make immediately and queues an operation for the rest.
"""

from collections.abc import Iterable, Mapping, Sequence

import msgspec

from gd2raft.commands.device_add import DeviceAdd
from gd2raft.commands.device_tags import DeviceTags, tags_after
from gd2raft.commands.peer_add import PeerAdd
from gd2raft.commands.peer_edit import PeerEdit
from gd2raft.commands.volume_expand import VolumeExpand
from gd2raft.commands.volume_replace_brick import VolumeReplaceBrick
from gd2raft.commands.volume_set import group_options
from gd2raft.core import model
from gd2raft.core.addresses import canonical, host_of, identifies
from gd2raft.core.kv import Expect
from gd2raft.core.plan import Conflict, NotFound, Refused, Request, View
from gd2raft.core.security.inputs import NAMED
from gd2raft.core.security.option_reach import reach_of_option
from gd2raft.core.storage import devices, heketi
from gd2raft.core.storage.devices import State, hex_of
from gd2raft.core.storage.heketi import STORAGE
from gd2raft.core.transactions.request_context import RequestContext
from gd2raft.core.wording import counted
from gd2raft.rest.call import Call
from gd2raft.rest.heketi import requests, schemas
from gd2raft.rest.heketi.bodies import parse
from gd2raft.rest.heketi.queue import Queue
from gd2raft.rest.heketi.read_routes import device_of, found_in, node_of, volume_of
from gd2raft.rest.heketi.replies import Invalid, json_reply
from gd2raft.rest.heketi.tokens import ADMIN, USER
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import Routes
from gd2raft.rest.v1.accounts import Forbidden

STATE_S = 30.0
DISKS, MEMORY = "/dev/", "/dev/shm/"
ERRORS = (409, 422, 429, 501)
ROUTES = Routes(status=202, errors=ERRORS)


async def _groups_of(call: Call, lines: Sequence[str]) -> dict[str, Mapping[str, str]]:
    """Return the options of the named groups. As for a command, a file on this peer comes first."""
    names = [value for name, value in requests.pairs_of(lines) if name == requests.GROUP]
    files = await call.api.option_group_files() if names else {}
    view = View(call.view().reader, options=call.api.option_table)
    try:
        return {name: files[name] if name in files else group_options(view, name) for name in names}
    except NotFound as error:  # heketi's clients would take a 404 for a missing volume.
        raise Refused(f"glustervolumeoptions: {error.message}", hint=error.hint) from None


def _check_reach(options: Iterable[str]) -> None:
    """Refuse the options with which heketi's role `user` could act as root on the peers."""
    for name in options:
        if (reach := reach_of_option(name)) not in ("volume", "process", "limit"):
            raise Forbidden(
                f"glustervolumeoptions: {name[:200]} {NAMED[reach]}",
                hint="omit it, or use the role admin",
                fields={"role": ADMIN},
            )


class Writes:
    def __init__(self, queue: Queue) -> None:
        self._queue = queue

    # Nodes

    @ROUTES.change("POST /nodes", "node-add", request=requests.NodeAdd)
    async def add_node(self, call: Call) -> Reply:
        """Add a peer to the pool, or register a peer that is already in it.

        A peer that no heketi client has added, such as the pool's first, is adopted. It receives
        the zone and the host names.
        """
        body = parse(requests.NodeAdd, await call.body(any_type=True))
        requests.check_node(body)
        if body.cluster.lower() != hex_of(call.api.cluster_id()):
            raise NotFound("Cluster id does not exist")
        manage, names = (
            body.hostnames.manage[0],
            list(dict.fromkeys((*body.hostnames.storage, *body.hostnames.manage))),
        )
        await call.look_up(*names)
        known = member_of(call.view(), names)
        if known is not None and schemas.managed(known):
            raise Conflict(
                f"Hostname {names[0]} is already used by node with id {hex_of(known.id)}"
            )
        if len(peers := {p.id: n for n in names if (p := call.view().find_peer(n))}) > 1:
            raise Conflict(f"Hostnames {' and '.join(peers.values())} belong to different peers")
        zone, metadata = str(body.zone), {schemas.MANAGE: manage}
        if identifies(storage := host_of(names[0])):
            metadata[STORAGE] = storage
        request = {
            "peer": known.id if known is not None else "",
            "add": msgspec.to_builtins(PeerAdd(addresses=names, zone=zone, metadata=metadata)),
            "edit": msgspec.to_builtins(
                PeerEdit(peer="", zone=zone, metadata=metadata, tags=body.tags)
            ),
        }
        return await self._queue.submit(call, "node-add", request)

    @ROUTES.change("DELETE /nodes/{id}", "node-delete")
    async def delete_node(self, call: Call) -> Reply:
        """Detach a peer that has no devices. The pool's last peer only loses its heketi name."""
        peer = await node_of(call)
        if found := devices.of_peer(call.view(), peer.id):
            raise Conflict(
                f"Unable to delete node {hex_of(peer.id)} because it contains {counted(len(found), 'device')}",
                hint="delete them first",
            )
        if peer.id == call.api.peer_id and len(call.view().peers()) > 1:
            raise Conflict("a peer can't remove itself from the pool", hint="ask another peer")
        return await self._queue.submit(call, "node-delete", {"peer": peer.id})

    @ROUTES.change("POST /nodes/{id}/state", "node-state", request=requests.StateChange)
    async def set_node_state(self, call: Call) -> Reply:
        """Set the state of a node. `failed` moves the bricks off its devices."""
        peer = await node_of(call)
        state = requests.check_state(parse(requests.StateChange, await call.body(any_type=True)))
        check_offline_first(State(peer.state), state, f"node {hex_of(peer.id)}")
        return await self._queue.submit(call, "node-state", {"peer": peer.id, "state": state.value})

    @ROUTES.change(
        "POST /nodes/{id}/tags",
        "node-tags",
        dict[str, str],
        request=requests.TagsChange,
        status=200,
        errors=(409, 422),
    )
    async def tag_node(self, call: Call) -> Reply:
        """Change the tags of a node, which also apply to its devices."""
        peer = await node_of(call)
        body = parse(requests.TagsChange, await call.body(any_type=True))
        requests.check_tags_change(body)
        key = model.peer_key(peer.id)
        item = call.view().reader.get(key)
        tags = tags_after(peer.tags, body.change_type, body.tags)
        await run_now(
            call,
            "peer-edit",
            PeerEdit(peer=peer.id, tags=tags),
            (Expect(key, item.modified),) if item is not None else (),
        )
        return json_reply(tags)

    # Devices

    @ROUTES.change("POST /devices", "device-add", request=requests.DeviceAddBody)
    async def add_device(self, call: Call) -> Reply:
        """Add a disk (/dev/NAME), or a directory that will hold files for loop devices.

        A path under /dev is a disk for LVM, unless it is under /dev/shm. Any other path is a
        directory.
        """
        body = parse(requests.DeviceAddBody, await call.body(any_type=True))
        requests.check_device(body)
        identity = heketi.uuid_of(body.node)
        try:
            peer = await found_in(call, lambda view: view.peer(identity))
        except NotFound:
            raise NotFound("Node id does not exist") from None
        if any(
            device.path == body.name.rstrip("/") for device in devices.of_peer(call.view(), peer.id)
        ):
            raise Conflict(f"Device {body.name} is already used on node {body.node}")
        provisioner: devices.Provisioner = (
            "lvm" if body.name.startswith(DISKS) and not body.name.startswith(MEMORY) else "loop"
        )
        request = DeviceAdd(peer=peer.id, device=body.name, provisioner=provisioner, tags=body.tags)
        return await self._queue.submit(call, "device-add", msgspec.to_builtins(request))

    @ROUTES.change("DELETE /devices/{id}", "device-delete")
    async def delete_device(self, call: Call) -> Reply:
        """Remove a failed device that has no bricks."""
        device = await device_of(call)
        data = await call.body(any_type=True)
        force = parse(requests.DeviceDelete, data).forceforget if data.strip() else False
        if bricks := [
            space for space in devices.spaces(call.view(), device.id) if not space.leaving
        ]:
            raise Conflict(
                f"Unable to delete device {device.id} because it contains {counted(len(bricks), 'brick')}",
                hint="set it offline and then failed to move the bricks away, or delete their "
                "volumes",
            )
        if device.state is not State.FAILED:
            raise Refused("device is not in failed state", hint="set it offline, then failed")
        return await self._queue.submit(
            call, "device-delete", {"peer": device.peer_id, "device": device.id, "force": force}
        )

    @ROUTES.change("POST /devices/{id}/state", "device-state", request=requests.StateChange)
    async def set_device_state(self, call: Call) -> Reply:
        """Set the state of a device. `failed` moves its bricks to other devices."""
        device = await device_of(call)
        state = requests.check_state(parse(requests.StateChange, await call.body(any_type=True)))
        check_offline_first(device.state, state, f"device {device.id}")
        return await self._queue.submit(
            call,
            "device-state",
            {"peer": device.peer_id, "device": device.id, "state": state.value},
        )

    @ROUTES.read("GET /devices/{id}/resync", "device-resync")
    async def resync_device(self, call: Call) -> Reply:
        """Read the size of a device again.

        This is the only GET that starts an operation.
        """
        device = await device_of(call)
        return await self._queue.submit(
            call, "device-resync", {"peer": device.peer_id, "device": device.id}
        )

    @ROUTES.change(
        "POST /devices/{id}/tags",
        "device-tags",
        dict[str, str],
        request=requests.TagsChange,
        status=200,
        errors=(409, 422),
    )
    async def tag_device(self, call: Call) -> Reply:
        """Change the tags by which volumes select a device."""
        device = await device_of(call)
        body = parse(requests.TagsChange, await call.body(any_type=True))
        requests.check_tags_change(body)
        change = msgspec.convert(
            {
                "peer": device.peer_id,
                "device": device.id,
                "change-type": body.change_type,
                "tags": body.tags,
            },
            DeviceTags,
        )
        await run_now(call, "device-tags", change)
        after = devices.find(call.view(), device.id)
        return json_reply(after.tags if after is not None else {})

    @ROUTES.change("POST /bricks/to-evict/{id}", "brick-evict")
    async def evict_brick(self, call: Call) -> Reply:
        """Move a brick to another device."""
        volume, brick = await found_in(call, lambda view: brick_of(view, call.fields["id"]))
        request = VolumeReplaceBrick(
            volume=volume.name, src_peerid=brick.peer_id, src_brickpath=brick.path
        )
        return await self._queue.submit(call, "brick-evict", msgspec.to_builtins(request))

    # Volumes

    @ROUTES.change(
        "POST /volumes", "volume-create", request=requests.VolumeCreateBody, errors=(403, *ERRORS)
    )
    async def create_volume(self, call: Call) -> Reply:
        """Create and start a volume of a given size."""
        body = parse(requests.VolumeCreateBody, await call.body(any_type=True))
        groups = await _groups_of(call, body.glustervolumeoptions)
        request = requests.volume_create(
            body, self._queue.new_uuid(call), hex_of(call.api.cluster_id()), groups
        )
        if call.user == USER:
            _check_reach(request.options)
        if not heketi.settings(call.view()).file:
            raise Refused(
                f"Failed to allocate new volume: cluster {hex_of(call.api.cluster_id())} does not support file volumes",
                hint="set the cluster's `file` flag to true",
                http=500,
            )
        return await self._queue.submit(call, "volume-create", msgspec.to_builtins(request))

    @ROUTES.change("POST /volumes/{id}/expand", "volume-expand", request=requests.VolumeExpandBody)
    async def expand_volume(self, call: Call) -> Reply:
        """Expand a volume by a number of GiB."""
        volume = await volume_of(call)
        size = parse(requests.VolumeExpandBody, await call.body(any_type=True)).expand_size
        requests.check_size("expand_size", size)
        request = VolumeExpand(volume=volume.name, size=size * schemas.GIB)
        return await self._queue.submit(
            call, "volume-expand", {"volume": volume.id, "expand": msgspec.to_builtins(request)}
        )

    @ROUTES.change("DELETE /volumes/{id}", "volume-delete")
    async def delete_volume(self, call: Call) -> Reply:
        """Stop and delete a volume, with its data."""
        volume = await volume_of(call)
        return await self._queue.submit(
            call, "volume-delete", {"volume": volume.id, "name": volume.name}
        )

    @ROUTES.change("POST /volumes/{id}/clone", "volume-clone", request=requests.CloneBody)
    async def clone_volume(self, call: Call) -> Reply:
        """Create and start a copy of a volume."""
        source = await volume_of(call)
        body = parse(requests.CloneBody, await call.body(any_type=True))
        request = requests.volume_clone(body, source.name, self._queue.new_uuid(call))
        return await self._queue.submit(
            call, "volume-clone", {"volume": source.id, "clone": msgspec.to_builtins(request)}
        )

    # Operations

    @ROUTES.change("POST /operations/pending/cleanup", "operation-cleanup")
    async def cleanup(self, call: Call) -> Reply:
        """Accept a cleanup request and do nothing. Stale operations resume automatically."""
        data = await call.body(any_type=True)
        body = parse(requests.Cleanup, data) if data.strip() else requests.Cleanup()
        if len(body.operations) > 32:
            raise Invalid("operations: at most 32 ids are possible")
        return await self._queue.submit(call, "cleanup", {})


def check_offline_first(now: State, wanted: State, what: str) -> None:
    if wanted is State.FAILED and now is State.ONLINE:
        raise Refused(
            f"{what} must be offline before it is set failed", hint="set it offline first", http=500
        )


def member_of(view: model.View, names: Sequence[str]) -> model.Peer | None:
    """Return the peer that has one of these names, or None."""
    for peer in view.peers():
        if canonical(schemas.managed(peer)) in map(canonical, names):
            return peer
    return next(filter(None, map(view.find_peer, names)), None)


def brick_of(view: model.View, text: str) -> tuple[model.Volume, model.Brick] | None:
    identity = text.lower()
    return next(
        ((v, b) for v in view.volumes() for b in v.bricks() if hex_of(b.id) == identity), None
    )


async def run_now(
    call: Call, command: str, request: Request, expect: tuple[Expect, ...] = ()
) -> None:
    """Run a command and wait for its result instead of queueing an operation."""
    context = RequestContext(
        request_id=call.request_id,
        user=call.user,
        address=call.address,
        timeout_s=STATE_S,
        received=call.received,
        idempotency_key=call.idempotency_key(),
        expect=expect,
    )
    done = await call.api.run(command, request, context)
    await call.reach(done.revision)
