"""A pool's state at one revision, read from its export."""

from bench.admin.events import server_index
from bench.integrity.volume_types import VolumeType
from gd2raft.core import model
from gd2raft.core.kv import Items, Versioned
from gd2raft.core.storage import devices
from gd2raft.core.volumes import jobs
from gd2raft.core.volumes.stored_format import is_on
from gd2raft.features.georep import records as georep
from gd2raft.features.snapshot import records as snapshots

SHARED_STORAGE = "gluster_shared_storage"
MULTIPLEX = "cluster.brick-multiplex"
UNFINISHED = (model.LOCKS, model.TRANSACTIONS, model.LEFTOVERS)


class State:
    def __init__(self, items: dict[str, Versioned], revision: int = 0) -> None:
        self.items = items
        self.revision = revision
        self.view = model.View(Items(items))

    def names_below(self, prefix: str) -> list[str]:
        return sorted(key.removeprefix(prefix) for key in self.items if key.startswith(prefix))

    def unfinished(self) -> list[str]:
        """Return the keys of locks, transactions and undos. A peer's guard key is none of them."""
        keys = (key for key in self.items if key.startswith(UNFINISHED))
        return sorted(k for k in keys if not k.startswith(model.LEFTOVERS) or k.count("/") > 1)

    def is_multiplexed(self) -> bool:
        return is_on(self.view.global_options(), MULTIPLEX)

    # Peers

    def peers(self) -> list[model.Peer]:
        return sorted(self.view.peers(), key=lambda peer: peer.name)

    def members(self) -> list[int]:
        return [server_index(peer.name) for peer in self.peers()]

    def peer_name(self, peer_id: str) -> str:
        peer = self.view.peer(peer_id)
        return peer.name if peer else peer_id

    def servers_of(self, volume: model.Volume) -> set[int]:
        return {server_index(self.peer_name(peer_id)) for peer_id in volume.peer_ids()}

    def devices(self) -> dict[str, devices.Device]:
        found = devices.all_devices(self.view)
        return dict(sorted((f"{self.peer_name(d.peer_id)}:{d.path}", d) for d in found))

    # Volumes

    def volumes(self) -> list[model.Volume]:
        """Return the volumes that hold the writers' files."""
        return [volume for volume in self.view.volumes() if volume.name != SHARED_STORAGE]

    def started(self) -> list[model.Volume]:
        return [volume for volume in self.volumes() if is_started(volume)]

    def brick_name(self, brick: model.Brick) -> str:
        return f"{self.peer_name(brick.peer_id)}:{brick.path}"

    def bricks_of(self, volume: model.Volume) -> list[str]:
        return [self.brick_name(brick) for brick in volume.bricks()]

    def running_job(self, volume: model.Volume) -> jobs.Job | None:
        job = jobs.of_volume(self.view, volume)
        if job is None or job.phase is not jobs.Phase.WANTED:
            return None
        has_ended = jobs.overall(job, jobs.results(self.view, job)) in jobs.ENDED
        return None if has_ended else job

    def is_being_moved(self, volume: model.Volume) -> bool:
        """Return whether a drain or a failed device lets the daemon replace the volume's bricks."""
        failed = {d.id for d in self.devices().values() if d.state is devices.State.FAILED}
        drained = {peer.id for peer in self.peers() if peer.drain}
        return any(brick.device in failed or brick.peer_id in drained for brick in volume.bricks())

    def snapshots(self) -> list[snapshots.Snapshot]:
        return snapshots.all_snapshots(self.view)

    def sessions(self, volume: str = "") -> list[georep.Session]:
        return georep.sessions(self.view, volume)


def is_started(volume: model.Volume) -> bool:
    return volume.state is model.VolumeState.STARTED


def type_of(volume: model.Volume) -> VolumeType:
    first = volume.subvols[0]
    return VolumeType(
        volume.name,
        width=volume.set_size,
        sets=len(list(volume.bricks())) // volume.set_size,
        data_bricks=first.data_count if volume.kind == "disperse" else 0,
        arbiter=bool(first.arbiter_count),
        sharded=is_on(volume.options, "features.shard"),
    )
