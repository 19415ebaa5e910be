"""The services that a volume needs on each of its peers, under glusterd's names for them."""

from __future__ import annotations

import msgspec

from gd2raft.core import model


class VolumeService(msgspec.Struct, frozen=True):
    """A service such as the self-heal daemon.

    `key` identifies its process. For a service shared by several volumes, `option` is the volume
    option that enables it.
    """

    name: str
    key: str
    option: str = ""

    def has(self, volume: model.Volume) -> bool:
        """Return whether the volume needs this service on each of its peers when it is started."""
        return (
            volume.options.get(self.option) == "on" if self.option else volume.kind != "distribute"
        )


VOLUME_SERVICES = (
    VolumeService("Self-heal Daemon", "shd/{volume}"),
    VolumeService("Quota Daemon", "gluster/quotad", "features.quota"),
    VolumeService("Bitrot Daemon", "gluster/bitd", "features.bitrot"),
    VolumeService("Scrubber Daemon", "gluster/scrub", "features.bitrot"),
)


def expected(volume: model.Volume) -> list[str]:
    """Return the names of the services that should be running on each peer of the volume."""
    return (
        [service.name for service in VOLUME_SERVICES if service.has(volume)]
        if volume.state is model.VolumeState.STARTED
        else []
    )
