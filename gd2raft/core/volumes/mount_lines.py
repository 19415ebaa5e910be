"""Decides a volume's mount options, and writes the mount command and the lines for /etc/fstab.

A volfile cannot set these options, because they belong to the kernel or to the client's process.
Everything that mounts a volume for its users, or tells them how to, takes them from `options_of`.
"""

import shlex
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.options import multi_client, protections
from gd2raft.core.options.options import ADDRESS_FAMILY

BACKUP_SERVERS_MAX = 2
OVER_IPV6 = "xlator-option=*.address-family=inet6"
_AT_BOOT = ("defaults", "_netdev")


class Lines(NamedTuple):
    """`command` and `fstab` are for a client machine. `peer_fstab` is for a peer of the pool."""

    command: str
    fstab: str
    peer_fstab: str


def options_of(volume: model.Volume) -> list[str]:
    """Return the options for every mount of the volume, from its protections and its group."""
    protective = (name for each in protections.of_volume(volume) for name in each.restrictions)
    return [*protective, *(f"{name}={value}" for name, value in for_right_results(volume).items())]


def for_right_results(volume: model.Volume) -> dict[str, str]:
    """Return those of the options without which a mount reads or writes wrong data."""
    found = multi_client.mount_options(volume.options)
    for protection in protections.of_volume(volume):
        found |= protection.mount_options
    return found


def lines(view: model.View, volume: model.Volume, directory: str = "") -> Lines:
    directory = directory or f"/mnt/{volume.name}"
    first, *others = dict.fromkeys(map(view.brick_host, volume.bricks()))
    options = options_of(volume)
    remote = list(options)
    if volume.options.get(ADDRESS_FAMILY) == "inet6":
        # mount.glusterfs takes only one xlator-option, and the mount fails without this one.
        remote = [*(each for each in options if each != protections.HIDE_META), OVER_IPV6]
    if backups := [host for host in others if ":" not in host]:  # Colons separate the list.
        remote.append(f"backup-volfile-servers={':'.join(backups[:BACKUP_SERVERS_MAX])}")
    source = f"{first}:/{volume.name}"
    local = [*options, "x-systemd.requires=glusterd.service"]
    return Lines(
        command=_command(source, directory, remote),
        fstab=_fstab_line(source, directory, remote),
        peer_fstab=_fstab_line(f"localhost:/{volume.name}", directory, local),
    )


def peer_command(volume: model.Volume) -> str:
    """Return the command with which root mounts the volume on a peer."""
    return _command(f"localhost:/{volume.name}", f"/mnt/{volume.name}", options_of(volume))


def _command(source: str, directory: str, options: list[str]) -> str:
    given = ("-o", ",".join(options)) if options else ()
    mount = shlex.join(("mount", "-t", "glusterfs", *given, source, directory))
    return f"mkdir -p {shlex.quote(directory)} && {mount}"


def _fstab_line(source: str, directory: str, options: list[str]) -> str:
    return f"{source} {directory} glusterfs {','.join((*_AT_BOOT, *options))} 0 0"
