"""Converts volumes from the replicated state to gd2volgen's input, as seen from one peer.

This module must not depend on processes or connections.
"""

from collections import Counter
from pathlib import Path

import gd2volgen
from gd2raft.certificates import volume_tls
from gd2raft.core import model
from gd2raft.core.options import own_bricks, protections
from gd2raft.core.security.volume_tls import for_volfiles
from gd2raft.feature_context import FeatureContext
from gd2volgen.description import BrickDescription, Description, Subvol, ThinArbiter

GLUSTER_TYPES = {
    "Distribute": "Distribute",
    "Replicate": "Replicate",
    "Disperse": "Disperse",
    "Dist-Replicate": "Distributed-Replicate",
    "Dist-Disperse": "Distributed-Disperse",
}
_DESCRIBED = "described sets"


class Describer:
    """Builds gd2volgen descriptions of volumes for one peer."""

    def __init__(self, view: model.View, peer_id: str, workdir: str) -> None:
        self._view = view
        self._peer_id = peer_id
        self._workdir = workdir
        self._hosts: dict[str, str] = {}
        self._file_systems: dict[str, Counter[int | str]] = {}

    def host(self, peer_id: str) -> str:
        if peer_id not in self._hosts:
            self._hosts[peer_id] = self._view.host(peer_id)
        return self._hosts[peer_id]

    def brick_ids(self, volume: str, path: str) -> tuple[str, ...]:
        """Return the volfile ids of a local brick: the current one, then those for former names."""
        peer = self._view.peer(self._peer_id)
        hosts = (self.host(self._peer_id), *((*peer.former, *peer.other_names) if peer else ()))
        return tuple(
            f"{volume}.{gd2volgen.brick_file_stem(host, path)}" for host in dict.fromkeys(hosts)
        )

    def describe(self, volume: model.Volume, op_version: int = 0) -> Description:
        """Describe the volume for this peer's GlusterFS version, or for `op_version` if given."""
        peer = self._view.peer(self._peer_id)
        return Description(
            peer=self.host(self._peer_id),
            name=volume.name,
            id=volume.id,
            type=GLUSTER_TYPES[volume.type_name],  # type: ignore[arg-type]
            state=volume.state.value,
            transport="tcp",
            username=volume.username,
            password=volume.password,
            op_version=op_version or (peer.op_version_max if peer else model.OP_VERSION),
            quota_version=volume.quota_version,
            safe_defaults=volume.safe_defaults,
            graph_number=volume.graph_number,
            origin=volume.origin,
            client_locks=volume.client_locks,
            workdir=self._workdir,
            certificates=str(volume_tls.directory_of(Path(self._workdir), volume.tls))
            if volume.tls
            else None,
            options={
                **self._view.global_options(),
                **protections.default_options(volume),
                **for_volfiles(volume),
                **own_bricks.allowing(self._view, volume, self._peer_id),
            },
            subvols=self._subvols(volume),
        )

    def _subvols(self, volume: model.Volume) -> tuple[Subvol, ...]:
        """Describe the sets. The latest result is kept, because each change needs it many times."""
        get, cache = self._view.reader.get, self._view.cache
        guards = get(model.PEERS.rstrip("/")), get(model.brick_prefix(self._peer_id)[:-1])
        inputs = self._peer_id, guards, volume.subvols
        known, subvols = cache.get(_DESCRIBED, (0, (None, ())))[1]
        if None in guards or known != inputs:
            subvols = tuple(map(self._subvol, volume.subvols))
            cache[_DESCRIBED] = 0, (inputs, subvols)
        return tuple(subvols)

    def _subvol(self, subvol: model.Subvolume) -> Subvol:
        thin = subvol.thin_arbiter
        return Subvol(
            type=subvol.type.value,
            bricks=tuple(self._brick(b) for b in subvol.bricks),
            replica_count=subvol.replica_count,
            arbiter_count=subvol.arbiter_count,
            disperse_count=subvol.disperse_count,
            redundancy_count=subvol.redundancy_count,
            thin_arbiter=None
            if thin is None
            else ThinArbiter(
                host=self._view.advertised_host(thin.peer_id, thin.host), path=thin.path
            ),
        )

    def _brick(self, brick: model.Brick) -> BrickDescription:
        return BrickDescription(
            host=self._view.brick_host(brick),
            path=brick.path,
            alias=brick.alias or None,
            index=brick.index,
            type="arbiter" if brick.type is model.BrickType.ARBITER else None,
            decommissioned=brick.decommissioned,
            shared_brick_count=self._shared(brick),
            tls=brick.tls,
            local=brick.peer_id == self._peer_id,
        )

    def _shared(self, brick: model.Brick) -> int:
        """Return how many bricks of the volume share this brick's file system, or 0 if remote.

        The brick divides the sizes that `df` shows by this number.
        """
        if brick.peer_id != self._peer_id:
            return 0
        index = self._view.brick_index(self._peer_id)
        own = index.bricks.claims.get(brick.path)
        if own is None or not own.fsid:
            return 1
        if own.volume not in self._file_systems:
            claims = (index.bricks.claims[path] for path in index.by_volume[own.volume])
            self._file_systems[own.volume] = Counter(c.file_system for c in claims if not c.leaving)
        return self._file_systems[own.volume][own.file_system]


def describer_of(context: FeatureContext) -> Describer:
    """Return a Describer for this peer's current state."""
    return Describer(context.view(), context.peer_id, str(context.state_dir))
