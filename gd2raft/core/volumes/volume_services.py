"""The table of services, which are the processes that serve a volume besides its bricks.

This module holds the built-in rows. Features add theirs through `Feature.services`, and the daemon
hands the complete table to everything that lists services or tells them from a volume's clients.
"""

from collections.abc import Callable, Iterable

import msgspec

from gd2raft.core import model
from gd2raft.core.options.option_values import truth


class VolumeService(msgspec.Struct, frozen=True):
    name: str
    """The name that people see, such as "Self-heal Daemon"."""
    key: str
    """The key of its process. It contains "{volume}" unless one process serves all volumes. The key
    is empty for a helper that status does not list.
    """
    option: str = ""
    """The volume option that switches it on, if there is one."""
    process_name: str = ""
    """The name under which it connects to bricks, so that it is not mistaken for a mount."""
    status_flag: int = 0
    """The bit by which `gluster volume status` selects it. `gluster` lists only services with one."""
    disabled: str = ""
    """glusterd's answer to that selection while `option` is off, with "{volume}" in it."""
    needed_by: Callable[[model.Volume], bool] | None = None
    """Decides whether a started volume needs it, for a service without an `option`."""

    @property
    def is_shared(self) -> bool:
        return "{volume}" not in self.key

    def key_for(self, volume: model.Volume) -> str:
        return self.key.format(volume=volume.name)

    def has(self, volume: model.Volume) -> bool:
        """Return whether the service must run on each peer of the volume while it is started."""
        if self.option:
            return bool(truth(volume.options.get(self.option, "off")))
        return self.needed_by is not None and self.needed_by(volume)


SELF_HEAL = VolumeService(
    "Self-heal Daemon",
    "shd/{volume}",
    process_name="glustershd",
    status_flag=0x1000,
    needed_by=lambda volume: volume.kind != "distribute",
)
VOLUME_SERVICES = (
    SELF_HEAL,
    VolumeService("Rebalance", "", process_name="rebalance"),
    VolumeService("Mover", "", process_name="gfapi.gd2mover"),
    VolumeService("Heal Info", "", process_name="glfsheal"),
)


def listed(services: Iterable[VolumeService]) -> list[VolumeService]:
    """Return the services that status lists, in glusterd's order and followed by the others."""
    shown = (service for service in services if service.key)
    return sorted(shown, key=lambda service: (not service.status_flag, service.status_flag))


def expected(
    volume: model.Volume, services: Iterable[VolumeService] = VOLUME_SERVICES
) -> list[str]:
    """Return the names of the services that should be running on each peer of the volume."""
    if volume.state is not model.VolumeState.STARTED:
        return []
    return [service.name for service in listed(services) if service.has(volume)]


def is_service(client_name: object, services: Iterable[VolumeService]) -> bool:
    """Return whether a brick's client with this process name is a service rather than a mount."""
    return bool(client_name) and any(client_name == service.process_name for service in services)
