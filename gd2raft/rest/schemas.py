"""Response bodies in GlusterD2's format, and the functions that build them from our records.

A volume's secrets are never included.
"""

from collections.abc import Mapping
from typing import Any, Literal, cast

import msgspec

from gd2raft.core import model
from gd2raft.core.copies.availability import usable
from gd2raft.core.pool import feature_levels
from gd2raft.core.pool.membership import voters_wanted
from gd2raft.core.security.secret_options import shown_options
from gd2raft.core.storage import devices
from gd2raft.core.storage.peer_usage import Usage
from gd2raft.core.volumes import mount_lines
from gd2raft.core.volumes.brick_facts import BrickFacts, SizeInfo

VolumeTypeName = Literal["Distribute", "Replicate", "Disperse", "Dist-Replicate", "Dist-Disperse"]


class Shape(msgspec.Struct, frozen=True, kw_only=True, rename="kebab", gc=False):
    """Base class of response bodies."""


class VersionInfo(Shape, frozen=True, kw_only=True):
    glusterd_version: str
    api_version: int = 1


class Pong(Shape, frozen=True, kw_only=True):
    status: str = "ok"


class EndpointInfo(Shape, frozen=True, kw_only=True):
    name: str
    methods: list[str]
    path: str
    request_type: str = ""
    response_type: str = ""


class ErrorItem(Shape, frozen=True, kw_only=True):
    """One error.

    `code` is GlusterD2's numeric code: 2 if a step failed, and 1 otherwise. `fields` holds details
    as strings. Among them, `code` is a stable identifier of the error and `hint` suggests what to
    do.
    """

    code: int
    message: str
    fields: dict[str, str] = {}


class ErrorBody(Shape, frozen=True, kw_only=True):
    errors: list[ErrorItem]


class PeerInfo(Shape, frozen=True, kw_only=True):
    """A peer of the pool.

    `metadata` includes the failure zone as `_zone`. `state` and `tags` apply to all of the peer's
    devices. `fingerprint` is the SHA-256 of the public key by which other peers identify the peer.
    `version` is that of its daemon. `usage` is null unless the request for the list asked for it.
    """

    id: str
    name: str
    peer_addresses: list[str]
    client_addresses: list[str]
    online: bool
    pid: int = 0
    metadata: dict[str, str]
    state: devices.State = devices.State.ONLINE
    tags: dict[str, str] = {}
    fingerprint: str = ""
    in_maintenance: bool = False
    version: str = ""
    usage: Usage | None = None
    draining: bool = False


class BrickInfo(Shape, frozen=True, kw_only=True):
    id: str
    path: str
    volume_id: str
    volume_name: str
    peer_id: str
    host: str
    type: model.BrickType


class BrickStatus(Shape, frozen=True, kw_only=True):
    """The status of a brick.

    `known` is false if the brick's peer did not reply. The brick may still be running, because
    brick processes outlive the daemon.

    `error` explains why a brick that should be running is not. It contains the way the process
    exited and the first errors in its log.
    """

    info: BrickInfo
    online: bool
    known: bool
    pid: int
    port: int
    fs_type: str
    mount_opts: str
    device: str
    size: SizeInfo
    error: str = ""
    inodes: int = 0
    inodes_free: int = 0
    block_size: int = 0


class SubvolumeInfo(Shape, frozen=True, kw_only=True):
    """A subvolume. `thin-arbiter` is "HOST:/path", or "" if there is no thin arbiter."""

    name: str
    type: Literal["Distribute", "Replicate", "Disperse"]
    bricks: list[BrickInfo]
    replica_count: int
    arbiter_count: int
    disperse_count: int
    disperse_data_count: int
    disperse_redundancy_count: int
    thin_arbiter: str = ""


class VolumeInfo(Shape, frozen=True, kw_only=True):
    """A volume. `capacity` is the requested size, or 0 if the bricks were given explicitly.

    `mount-options` are the options that every mount of this volume needs for right results, if any.
    """

    id: str
    name: str
    type: VolumeTypeName
    transport: str
    distribute_count: int
    replica_count: int
    arbiter_count: int
    disperse_count: int
    disperse_data_count: int
    disperse_redundancy_count: int
    options: dict[str, str]
    state: model.VolumeState
    subvols: list[SubvolumeInfo]
    metadata: dict[str, str]
    snap_list: list[str] = []
    capacity: int = 0
    mount_options: dict[str, str] | msgspec.UnsetType = msgspec.UNSET


class VolumeStatus(Shape, frozen=True, kw_only=True):
    info: VolumeInfo
    online: bool
    size: SizeInfo


class OptionInfo(Shape, frozen=True, kw_only=True):
    name: str
    value: str
    modified: bool
    default_value: str
    option_level: str


class OptionHelp(Shape, frozen=True, kw_only=True):
    """An option that can be set.

    `scope` is `volume` or `pool`. `documented` is true if `gd2 volume set help` lists the
    option.
    """

    name: str
    type: str
    values: list[str]
    default_value: str
    scope: Literal["volume", "pool"]
    documented: bool
    help: str


class GroupOptionInfo(Shape, frozen=True, kw_only=True):
    name: str
    onvalue: str


class OptionGroupInfo(Shape, frozen=True, kw_only=True):
    """A group of options.

    `builtin` is true if the group ships with GlusterFS or is a file on the peer that answered.
    """

    name: str
    options: list[GroupOptionInfo]
    description: str = ""
    builtin: bool = False


def option_group(
    name: str, values: Mapping[str, str], description: str = "", *, builtin: bool = False
) -> OptionGroupInfo:
    found = [GroupOptionInfo(name=key, onvalue=v) for key, v in shown_options(values).items()]
    return OptionGroupInfo(name=name, options=found, description=description, builtin=builtin)


class GlobalOptionInfo(Shape, frozen=True, kw_only=True):
    key: str
    value: str
    default: str
    modified: bool


class ClusterStatus(Shape, frozen=True, kw_only=True):
    """The consensus status of the pool. Peers are given by id, or as "" if unknown.

    The response has more fields than are listed here. `locks`, `transactions` (ids) and `leftovers`
    describe unfinished work. `notices` lists the problems that peers report about their machines
    and that the leader reports about other peers. Each notice has a `code` (as in `gd2 health`), a
    `peer` (its id) and a description in `what`. `cut-off` is true if this peer cannot reach the
    leader that it names, and so does not know which peers are online.
    """

    leader: str
    term: int
    quorum: bool
    voters: list[str]
    learners: list[str]
    log_index: int
    applied: int
    revision: int


class VotersInfo(Shape, frozen=True, kw_only=True):
    """The voters of the pool.

    `set` is the configured number of voters, or 0 if the number follows the size of the pool.
    `wanted` is the resulting target for the current pool. `voters` lists the voters' ids.
    """

    set: int
    wanted: int
    voters: list[str]
    replace_after_s: int


class Statedump(Shape, frozen=True, kw_only=True):
    """A summary of the daemon's state. `keys` counts the stored keys of each kind."""

    peer_id: str
    cluster_id: str
    version: str
    revision: int
    uptime_s: int
    connections: int
    watches: int
    keys: dict[str, int]
    cluster: dict[str, Any]


def voters_info(view: model.View, status: Mapping[str, Any]) -> VotersInfo:
    cluster = view.cluster()
    configured, replace_after_s = (
        (cluster.voters, cluster.replace_after_s) if cluster is not None else (0, 0)
    )
    return VotersInfo(
        set=configured,
        wanted=0 if status.get("store") == "etcd" else voters_wanted(len(view.peers()), configured),
        voters=list(status["voters"]),
        replace_after_s=replace_after_s,
    )


def peer_metadata(peer: model.Peer) -> dict[str, str]:
    """Return the peer's metadata, including the failure zone as GlusterD2 does."""
    return {**peer.metadata, "_zone": peer.zone or peer.id}


def peer_info(peer: model.Peer, online: Mapping[str, int], usage: Usage | None = None) -> PeerInfo:
    return PeerInfo(
        id=peer.id,
        name=peer.name,
        peer_addresses=list(peer.addresses),
        client_addresses=list(peer.client_addresses),
        online=peer.id in online,
        pid=online.get(peer.id, 0),
        metadata=peer_metadata(peer),
        state=devices.State(peer.state),
        tags=peer.tags,
        fingerprint=peer.tls_key,
        in_maintenance=peer.in_maintenance,
        version=feature_levels.version_of(peer.steps),
        usage=usage,
        draining=peer.drain is not None,
    )


def hosts_of_volume(view: model.View, volume: model.Volume) -> dict[str, str]:
    """Map the ids of the volume's peers and bricks to host names.

    A brick's host name is the one that clients use.
    """
    thin = (s.thin_arbiter.peer_id for s in volume.subvols if s.thin_arbiter is not None)
    found = {peer_id: view.peer(peer_id) for peer_id in (*volume.peer_ids(), *thin)}
    names = {peer_id: peer.hostname for peer_id, peer in found.items() if peer is not None}
    return names | {b.id: view.brick_host(b) for b in volume.bricks() if b.peer_id in names}


def brick_info(volume: model.Volume, brick: model.Brick, hosts: Mapping[str, str]) -> BrickInfo:
    return BrickInfo(
        id=brick.id,
        path=brick.path,
        volume_id=volume.id,
        volume_name=volume.name,
        peer_id=brick.peer_id,
        host=hosts.get(brick.id, ""),
        type=brick.type,
    )


def brick_status(
    volume: model.Volume, brick: model.Brick, hosts: Mapping[str, str], facts: BrickFacts | None
) -> BrickStatus:
    known_facts = msgspec.structs.asdict(facts or BrickFacts())
    return BrickStatus(
        info=brick_info(volume, brick, hosts), known=facts is not None, **known_facts
    )


def volume_info(view: model.View, volume: model.Volume) -> VolumeInfo:
    hosts = hosts_of_volume(view, volume)
    subvols = [_subvolume_info(volume, i, subvol, hosts) for i, subvol in enumerate(volume.subvols)]
    first = subvols[0]
    distribute = first.type == "Distribute"
    return VolumeInfo(
        id=volume.id,
        name=volume.name,
        type=cast("VolumeTypeName", volume.type_name),
        transport=volume.transport,
        distribute_count=len(first.bricks) if distribute else len(subvols),
        replica_count=first.replica_count,
        arbiter_count=first.arbiter_count,
        disperse_count=first.disperse_count,
        disperse_data_count=first.disperse_data_count,
        disperse_redundancy_count=first.disperse_redundancy_count,
        options=shown_options(volume.options),
        state=volume.state,
        subvols=subvols,
        metadata=volume.metadata,
        snap_list=view.snapshot_names(volume.name),
        capacity=volume.capacity,
        mount_options=mount_lines.for_right_results(volume) or msgspec.UNSET,
    )


_SUBVOLUME_TYPES: dict[model.SubvolumeType, Literal["Distribute", "Replicate", "Disperse"]] = {
    model.SubvolumeType.DISTRIBUTE: "Distribute",
    model.SubvolumeType.REPLICATE: "Replicate",
    model.SubvolumeType.DISPERSE: "Disperse",
}


def _subvolume_info(
    volume: model.Volume, index: int, subvol: model.Subvolume, hosts: Mapping[str, str]
) -> SubvolumeInfo:
    thin = subvol.thin_arbiter
    return SubvolumeInfo(
        name=f"{volume.name}-{subvol.type.value}-{index}",
        type=_SUBVOLUME_TYPES[subvol.type],
        bricks=[brick_info(volume, brick, hosts) for brick in subvol.bricks],
        replica_count=max(1, subvol.replica_count),
        arbiter_count=subvol.arbiter_count,
        disperse_count=subvol.disperse_count,
        disperse_data_count=max(0, subvol.disperse_count - subvol.redundancy_count),
        disperse_redundancy_count=subvol.redundancy_count,
        thin_arbiter="" if thin is None else f"{hosts.get(thin.peer_id, thin.host)}:{thin.path}",
    )


def serves(volume: model.Volume, facts: Mapping[str, BrickFacts]) -> bool:
    """Return whether clients can use the volume, judging by the reported status of its bricks."""
    lost = {b.id for b in volume.bricks() if b.id not in facts or not facts[b.id].online}
    return usable(volume, lost)
