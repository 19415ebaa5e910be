"""The records of a large pool's devices and volumes, and of a zone's outage. There is no I/O here."""

import itertools
import random
import uuid
from collections import defaultdict
from collections.abc import Sequence
from collections.abc import Set as AbstractSet

from gd2raft.core import model
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.conditions import Condition, Conditions
from gd2raft.core.options.options import glusterd_defaults
from gd2raft.core.storage import devices

ZONES = ("zone1", "zone2", "zone3", "zone4")
LOST_ZONE = ZONES[-1]
DEVICES_PER_PEER, VOLUMES_PER_PEER, REPLICAS = 4, 5, 3
DEVICE_BYTES, BRICK_BYTES = 4 * 2**40, 100 * 2**30

Records = dict[str, model.Record]


def zone_of(number: int) -> str:
    return ZONES[number % len(ZONES)]


class Fleet:
    """Started replica 3 volumes on the devices of `hosts`, each with its bricks in three zones.

    `size` is the number of peers for which the pool has devices and volumes.
    """

    def __init__(self, hosts: Sequence[model.Peer], size: int) -> None:
        self._random = random.Random(size)
        self.hosts = hosts
        self.devices = [self._device(number) for number in range(size * DEVICES_PER_PEER)]
        by_zone: dict[str, list[devices.Device]] = defaultdict(list)
        for number, device in enumerate(self.devices):
            by_zone[hosts[number % len(hosts)].zone].append(device)
        self._turns = {zone: itertools.cycle(found) for zone, found in by_zone.items()}
        self.volumes = [self._volume(number) for number in range(size * VOLUMES_PER_PEER)]

    def lost_peers(self) -> set[str]:
        return {peer.id for peer in self.hosts if peer.zone == LOST_ZONE}

    def records(self) -> Records:
        """Return the records in an order in which each refers only to earlier ones."""
        found: Records = {devices.device_key(device.id): device for device in self.devices}
        for volume in self.volumes:
            for brick in volume.bricks():
                found[devices.space_key(brick.device, brick.id)] = devices.Space(
                    brick=brick.id,
                    volume=volume.name,
                    path=brick.path,
                    size=brick.size,
                    pool=brick.size,
                )
                claim = model.BrickClaim(volume=volume.name, brick=brick.id)
                found[model.brick_key(brick.peer_id, brick.path)] = claim
            found[model.volume_key(volume.name)] = volume
        return found

    def pending_heals(self, lost: AbstractSet[str], since: float) -> Records:
        """Return what the surviving peers store when clients write to every volume in an outage."""
        by_peer: dict[str, list[Condition]] = defaultdict(list)
        for volume in self.volumes:
            if lost.isdisjoint(volume.peer_ids()):
                continue
            for brick in volume.bricks():
                if brick.peer_id not in lost:
                    pending = Condition(
                        code="HEAL_PENDING",
                        name=brick.path,
                        since=since,
                        volume=volume.name,
                        brick=brick.id,
                    )
                    by_peer[brick.peer_id].append(pending)
        return {
            conditions.key_of(peer_id): Conditions(found=tuple(found))
            for peer_id, found in by_peer.items()
        }

    def _id(self) -> str:
        return str(uuid.UUID(int=self._random.getrandbits(128), version=4))

    def _device(self, number: int) -> devices.Device:
        return devices.Device(
            id=devices.hex_of(self._id()),
            peer_id=self.hosts[number % len(self.hosts)].id,
            path=f"/dev/disk{number // len(self.hosts)}",
            provisioner="lvm",
            size=DEVICE_BYTES,
            mounts="/var/lib/gd2raft/mounts",
        )

    def _volume(self, number: int) -> model.Volume:
        bricks = tuple(self._brick(zone_of(number + index), index) for index in range(REPLICAS))
        subvolume = model.Subvolume(
            type=model.SubvolumeType.REPLICATE, bricks=bricks, replica_count=REPLICAS
        )
        return model.Volume(
            id=self._id(),
            name=f"volume{number:05}",
            state=model.VolumeState.STARTED,
            username=self._id(),
            password=self._id(),
            subvols=(subvolume,),
            options=dict(glusterd_defaults("replicate")),
            starts=1,
            capacity=BRICK_BYTES,
            sizing=model.Sizing(),
        )

    def _brick(self, zone: str, index: int) -> model.Brick:
        device = next(self._turns[zone])
        identity = self._id()
        return model.Brick(
            id=identity,
            peer_id=device.peer_id,
            path=devices.brick_path(device, identity),
            index=index,
            device=device.id,
            size=BRICK_BYTES,
        )
