"""Converts the changes since the takeover into files for glusterd's working directory.

glusterds whose files differ reject each other. Every peer writes the same files, because all have
the same state and continue from the same version numbers. Unchanged files and keys that only
glusterd knows are left alone. This module performs no I/O.
"""

import hashlib
from collections.abc import Iterable, Mapping, Sequence

import msgspec

from gd2raft.core import model
from gd2raft.core.glusterd import glusterd_versions, takeover, workdir
from gd2raft.core.glusterd.glusterd_versions import Version, Versions, VolumeVersion, newest
from gd2raft.core.pool.server_quorum import TYPE as QUORUM_TYPE
from gd2raft.core.security import client_lists
from gd2raft.core.volumes.gluster_versions import GLUSTERFS_11
from gd2raft.features.georep import takeover as georep
from gd2raft.features.quota import conf_file as quota_conf
from gd2raft.features.quota import records as quotas
from gd2raft.gluster.glusterd_directory import (
    GlusterdDirectory,
    GlusterdVolume,
    Values,
    parse,
    text_of,
)
from gd2raft.takeover import rebalances
from gd2raft.takeover.records import (
    OPTIONS_VERSION,
    is_option,
    probed_names,
    volume_of,
)

Files = dict[str, bytes | None]
"""Maps a path in glusterd's directory to its content. None removes the file or directory tree."""

NEW_VOLUME: Values = {
    "version": "0",
    "transport-type": "0",
    "op-version": "40000",
    "client-op-version": "30800",
    "tier-enabled": "0",
    "parent_volname": "N/A",
    "restored_from_snap": "00000000-0000-0000-0000-000000000000",
    "snap-max-hard-limit": "256",
}
"""The values that glusterd 10.3 writes for a new volume."""
OP_VERSIONS = ("op-version", "client-op-version")
NEW_BRICK: Values = {
    "listen-port": "0",
    "rdma.listen-port": "0",
    "decommissioned": "0",
    "snap-status": "0",
    "brick-fsid": "0",
}


def files(view: model.View, known: GlusterdDirectory, left: Mapping[str, bytes]) -> Files:
    """Return the files to write and remove. The result is empty if nothing has changed.

    `left` holds each volume's quota.conf as glusterd left it. Even the order of its entries must be
    the same on all peers.
    """
    own_versions = versions(known, left)
    latest = newest(view.reader, own_versions)
    found = _options(view, known, latest.options)
    if (going := takeover.of(view.reader)) is not None and going.unchanged:
        for kept in known.volumes:
            here, last = (v.volumes[kept.info["volume-id"]] for v in (own_versions, latest))
            # If the contents really differ, glusterd has to fetch them from the others.
            if (here.info.digest, here.quota.digest) == (last.info.digest, last.quota.digest):
                found |= _renumbered(kept, last) | _quota_sum(kept.name, kept, last)
        overwritten = [v.name for v in known.volumes if left.get(v.name, v.quota) != v.quota]
        return found | {f"vols/{name}/quota.conf": left[name] for name in overwritten}
    cluster = view.cluster()
    if cluster is not None and cluster.op_version > known.op_version:
        own = {**known.own, "operating-version": str(cluster.op_version)}
        found["glusterd.info"] = text_of(own).encode()
    for key, item in view.reader.list(model.OPTION_GROUPS):
        group = model.load(key, item.value, model.OptionGroup)
        found[f"groups/{key.removeprefix(model.OPTION_GROUPS)}"] = text_of(group.options).encode()
    found |= _peers(view, known)
    volumes = {volume.name: volume for volume in view.volumes()}
    before = {old.name: old for old in known.volumes}
    found |= {f"vols/{name}": None for name in before.keys() - volumes.keys()}
    me = view.peer(known.own["UUID"])
    discarded = takeover.NOT_IN_11 if me is not None and me.op_version_max >= GLUSTERFS_11 else ()
    for volume in volumes.values():
        old = before.get(volume.name)
        directory = f"vols/{volume.name}"
        if old is None or old.info["volume-id"] != volume.id:
            found[directory] = old = None
        last = latest.volumes.get(volume.id, VolumeVersion(Version(), Version(), {}))
        found |= _volume(view, volume, old, last, discarded) | _quota_sum(volume.name, old, last)
        if old is None or rebalances.id_of(old) != volume.job:
            state = rebalances.node_state(view, volume, known.own["UUID"])
            found[f"{directory}/node_state.info"] = text_of(state).encode()
        there = old.quota if old else b""
        quota = _quota_conf(quotas.limits(view, volume.name), left.get(volume.name, there))
        if volume.options.get(quotas.ON) == "on":
            quota = quota or quota_conf.HEADER
        if quota != there:
            found[f"{directory}/quota.conf"] = quota
    return found


def versions(known: GlusterdDirectory, left: Mapping[str, bytes]) -> Versions:
    """Return the version numbers in this peer's directory. For `left`, see `files`."""
    options = dict(known.options)
    number = int(options.pop(OPTIONS_VERSION, "0"))
    volumes = {}
    for old in known.volumes:
        limited = sorted(quota_conf.parse(left.get(old.name, old.quota)))
        volumes[old.info["volume-id"]] = VolumeVersion(
            Version(int(old.info["version"]), _digest(_stored_essence(old))),
            Version(int(old.quota_sum.get("version", "0")), _digest(limited)),
            {key: old.info[key] for key in OP_VERSIONS if key in old.info},
            _unusual(old),
        )
    return Versions(options=Version(number, _digest(options)), volumes=volumes)


def _unusual(old: GlusterdVolume) -> dict[str, str | None]:
    kept, new = (info(volume_of(old), before, ()) for before in (old.info, NEW_VOLUME))
    keys = sorted((kept.keys() | new.keys()) - {"version", *OP_VERSIONS})
    return {key: kept.get(key) for key in keys if kept.get(key) != new.get(key)}


def _digest(content: object) -> str:
    return hashlib.sha256(msgspec.json.encode(content, order="sorted")).hexdigest()[:16]


def _number(last: Version, content: object) -> int:
    return last.number + (last.digest != _digest(content))


def _options(view: model.View, known: GlusterdDirectory, last: Version) -> Files:
    options = dict(view.global_options())
    values = {**options, OPTIONS_VERSION: str(_number(last, options))}
    same = values == {OPTIONS_VERSION: "0", **known.options}
    return {} if same else {"options": text_of(values).encode()}


def _renumbered(old: GlusterdVolume, last: VolumeVersion) -> Files:
    values = {**old.info, **last.op_versions, "version": str(last.info.number)}
    return {} if values == old.info else {f"vols/{old.name}/info": text_of(values).encode()}


def _quota_sum(name: str, old: GlusterdVolume | None, last: VolumeVersion) -> Files:
    """Update the version in quota.cksum. glusterd recomputes only the checksum at startup."""
    before = {"cksum": "0", "version": "0", **(old.quota_sum if old else {})}
    values = {**before, "version": str(last.quota.number)}
    return {} if values == before else {f"vols/{name}/quota.cksum": text_of(values).encode()}


def whole_directory(view: model.View, peer_id: str) -> Files:
    """Return a complete working directory for a peer that never ran glusterd.

    The files are the same as on the other peers. If the pool has not recorded data that only their
    directories contain, a volume gets version 0. This peer is then not rejected, and adopts their
    copy when they connect.

    Volumes without a brick on this peer are omitted, and glusterd fetches them as after a probe. A
    glusterd that replaces a volume during startup may lose track of its self-heal daemon.
    """
    nothing = GlusterdDirectory(own={"UUID": peer_id}, peers={}, options={}, volumes=())
    found = files(view, nothing, {})
    pool = model.read(view.reader, glusterd_versions.KEY, Versions)
    for volume in view.volumes():
        if pool is None or (volume.id in pool.volumes and pool.volumes[volume.id].unusual is None):
            name = f"vols/{volume.name}/info"
            found[name] = text_of({**parse((found[name] or b"").decode()), "version": "0"}).encode()
    foreign = [f"vols/{v.name}" for v in view.volumes() if peer_id not in v.peer_ids()]
    below = tuple(f"{directory}/" for directory in foreign)
    return {name: data for name, data in found.items() if not name.startswith(below)}


def of_peer(
    view: model.View, known: GlusterdDirectory, left: Mapping[str, bytes], peer_id: str
) -> Files:
    """Return the files for a peer as `files` does, replacing a directory that is obsolete.

    A peer that was detached and has rejoined has a different id from the one in its directory. It
    is treated like a peer that never ran glusterd.
    """
    if known.own["UUID"] == peer_id:
        return files(view, known, left)
    past = ["options", *(f"peers/{name}" for name in known.peers)]
    past += [f"vols/{volume.name}" for volume in known.volumes]
    return {**dict.fromkeys(past), **whole_directory(view, peer_id)}


def _peers(view: model.View, known: GlusterdDirectory) -> Files:
    """Return the files of the peers that joined, left or changed their name since the takeover."""
    now = {peer.id: peer for peer in view.peers() if peer.id != known.own["UUID"]}
    before = {values["uuid"]: name for name, values in known.peers.items()}
    found: Files = {f"peers/{name}": None for peer, name in before.items() if peer not in now}
    for peer in now.values():
        name = before.get(peer.id, peer.id)
        names = dict.fromkeys((peer.hostname, *peer.other_names))
        if peer.hostname not in probed_names(known.peers.get(name, {})):
            numbered = {f"hostname{n}": host for n, host in enumerate(names, 1)}
            found[f"peers/{name}"] = text_of({"uuid": peer.id, "state": "3", **numbered}).encode()
    return found


def _volume(
    view: model.View,
    volume: model.Volume,
    old: GlusterdVolume | None,
    last: VolumeVersion,
    discarded: tuple[str, ...],
) -> Files:
    sessions = georep.wanted_entries(view, volume.name)
    now = essence(view.as_advertised(client_lists.applied(view, volume)), sessions)
    number = _number(last.info, now)
    if old is not None and number == last.info.number and _stored_essence(old) == now:
        return _renumbered(old, last)
    directory = f"vols/{volume.name}"
    bricks = {_file_of(b): b for b in (_brick(view, volume, brick) for brick in volume.bricks())}
    handed = msgspec.structs.replace(volume, options=takeover.options_for_glusterd(view, volume))
    recorded = {k: v for k, v in {**NEW_VOLUME, **(last.unusual or {})}.items() if v is not None}
    values = georep.with_entries(info(handed, old.info if old else recorded, bricks), sessions)
    values |= {**last.op_versions, "version": str(number)}
    values = {key: value for key, value in values.items() if not key.startswith(discarded)}
    before = old.bricks if old else {}
    if (thin := volume.subvols[0].thin_arbiter) is not None:
        place = {"hostname": thin.host, "path": thin.path, "brick-id": f"{volume.name}-ta-2"}
        name = _file_of(place)
        bricks[name] = before.get(name) or {"uuid": thin.peer_id or rebalances.NO_ID, **place}
        values |= {"thin_arbiter_count": "1", "ta-brick-0": name}
    found: Files = {f"{directory}/info": text_of(values).encode()}
    for name, brick in bricks.items():
        new = {**NEW_BRICK, "real_path": brick["path"], "mount_dir": brick["path"]}
        if (merged := before.get(name, new) | brick) != before.get(name):
            found[f"{directory}/bricks/{name}"] = text_of(merged).encode()
    return found | {f"{directory}/bricks/{name}": None for name in before.keys() - bricks.keys()}


def _stored_essence(old: GlusterdVolume) -> model.Volume:
    return essence(volume_of(old), georep.entries(old.info))


def essence(volume: model.Volume, sessions: Sequence[str] = ()) -> model.Volume:
    """Return the part of a volume that glusterd stores, with server quorum turned off.

    glusterd also stores the geo-replication sessions there, so the metadata lists them.
    """
    return model.Volume(
        metadata=dict.fromkeys(sessions, ""),
        id=volume.id,
        name=volume.name,
        state=volume.state,
        username=volume.username,
        password=volume.password,
        subvols=volume.with_bricks(_bare).subvols,
        options=options_of(volume),
        quota_version=volume.quota_version,
    )


def _bare(brick: model.Brick) -> model.Brick:
    return model.Brick(
        id="",
        peer_id=brick.peer_id,
        path=brick.path,
        index=brick.index,
        type=brick.type,
        host=brick.host,
    )


def options_of(volume: model.Volume) -> Values:
    """Return the volume's options with server quorum turned off.

    While peers return one at a time, each glusterd is alone at first and would stop its bricks.
    """
    wanted = volume.options
    return {**wanted, QUORUM_TYPE: "none"} if wanted.get(QUORUM_TYPE) == "server" else dict(wanted)


def info(volume: model.Volume, before: Values, bricks: Iterable[str]) -> Values:
    kept = {
        key: value
        for key, value in before.items()
        if not is_option(key)
        and not key.startswith(("brick-", "ta-brick-", "arbiter_count", "thin_arbiter_count"))
    }
    now = {
        **{key: n for key, n in workdir.shape(volume).items() if n or key != "arbiter_count"},
        "volume-id": volume.id,
        "username": volume.username,
        "password": volume.password,
        "quota-version": volume.quota_version,
    }
    current_values = {key: str(value) for key, value in now.items()}
    numbered = {f"brick-{i}": name for i, name in enumerate(bricks)}
    return {**kept, **current_values, **options_of(volume), **numbered}


def _file_of(brick: Values) -> str:
    return f"{brick['hostname']}:{brick['path'].replace('/', '-')}"


def _brick(view: model.View, volume: model.Volume, brick: model.Brick) -> Values:
    return {
        "uuid": brick.peer_id,
        "hostname": view.brick_host(brick),
        "path": brick.path,
        "brick-id": volume.pending_name(brick),
    }


def _quota_conf(limits: Sequence[quotas.QuotaLimit], before: bytes) -> bytes:
    """Return the content of quota.conf, unchanged if the same directories have limits."""
    entries = sorted(quota_conf.entries(limits))
    same = entries == sorted(quota_conf.parse(before))
    return before if same else quota_conf.HEADER + b"".join(entries)
