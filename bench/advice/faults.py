"""The permanent faults. Each one yields whenever the administrator is to deal with it."""

from collections.abc import Callable, Iterator

from bench.advice.lab import Lab
from bench.integrity.disks import XFS
from bench.rig.waiting import wait_for

NONE, SAME, RENAMED, PROBED = "none", "same-address", "new-name", "probed"
"""Whether there is a spare machine, and how it appears."""
UNNOTICED = "unnoticed"
"""A fault yields this if the pool may rightly stay healthy, provided that all bytes are right."""


def provide_machine(lab: Lab, lost: int, spare: str, *, old_disk: bool) -> None:
    at = lost if spare in (NONE, SAME) else lab.size
    lab.wipe_system(at) if at == lost else lab.install(at)
    lab.insert_old_disk(at, lost) if old_disk else lab.insert_empty_disk(at)
    lab.power_on(at)
    lab.new_host = lab.hosts[at].name
    if spare == PROBED:
        wait_for(
            "the spare machine joins",
            lambda: not lab.gd2("peer", "probe", lab.new_host, check=False).returncode,
            every=2.0,
        )


def server(lab: Lab, spare: str, at: int = 0) -> Iterator[None]:
    lab.power_off(at)
    if spare != NONE:
        provide_machine(lab, at, spare, old_disk=False)
    yield


def system_disk(lab: Lab, spare: str, at: int = 0) -> Iterator[None]:
    """Move the data disk to the spare machine. Without one, reinstall the server."""
    lab.power_off(at)
    provide_machine(lab, at, spare, old_disk=True)
    yield


def data_disk(lab: Lab, spare: str, at: int = 0) -> Iterator[None]:
    """Let the disk die beside a spare one. Without one, boot with an empty disk in its place."""
    if spare != NONE and lab.file_system == XFS:  # Most kernels cannot shut btrfs down.
        lab.add_spare_disk(at)
        lab.disk(at).cut_power()
    else:
        lab.power_off(at)
        lab.insert_empty_disk(at)
        lab.power_on(at)
    yield


def server_and_disk(lab: Lab, spare: str) -> Iterator[None]:
    """Lose a server and another one's disk. The administrator has already renewed that brick."""
    lab.power_off(0)
    next(data_disk(lab, NONE, 1))
    lab.await_recorded_loss()
    lab.gd2("volume", "replace-brick", "v", lab.brick("v1", 1), lab.brick("other", 1), "commit")
    yield from server(lab, spare)


def two_servers(lab: Lab, spare: str) -> Iterator[None]:
    """Lose two servers of three. There is at most one spare machine."""
    lab.power_off(1)
    yield from server(lab, spare)


def servers_in_turn(lab: Lab, spare: str) -> Iterator[None]:
    for at in range(lab.survivor):
        yield from server(lab, spare, at)


def system_disks_in_turn(lab: Lab, spare: str) -> Iterator[None]:
    for at in range(lab.size):
        lab.survivor = (at + 1) % lab.size
        yield from system_disk(lab, spare, at)


Fault = Callable[[Lab, str], Iterator[str | None]]
SINGLE: dict[str, Fault] = {"server": server, "data-disk": data_disk, "system-disk": system_disk}
FAULTS: dict[str, Fault] = SINGLE | {
    "server-and-disk": server_and_disk,
    "two-servers": two_servers,
    "servers-in-turn": servers_in_turn,
    "system-disks-in-turn": system_disks_in_turn,
}
