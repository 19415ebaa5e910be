"""Routes that say how to mount a volume, and what upgrading it to the safe defaults would change."""

import re

from gd2raft.commands import lookup
from gd2raft.core.options import protections
from gd2raft.core.plan import Refused
from gd2raft.core.volumes import mount_lines
from gd2raft.rest.call import Call
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import READ, Parameter, Routes
from gd2raft.rest.schemas import Shape

ROUTES = Routes(parameters=READ)
PLAIN_PATH = r"^/[A-Za-z0-9_/.+,:=@~-]{0,1000}$"
"""mount.glusterfs splits and expands the name of its mount point."""
DIRECTORY = Parameter(
    "directory",
    "The mount point. The default is /mnt/VOLUME.",
    bounds={"pattern": PLAIN_PATH},
    reach="volume",
)


class MountLine(Shape, frozen=True, kw_only=True):
    """How to mount a volume.

    `command` and `fstab` are for a client machine, and `peer-fstab` is for a peer. `options` are
    the mount options that the volume needs on any machine.
    """

    options: list[str]
    command: str
    fstab: str
    peer_fstab: str


class MissingProtection(Shape, frozen=True, kw_only=True):
    """A protection that an upgrade of the volume would add.

    `kept` has the volume's own options that override it, and that the upgrade leaves alone.
    """

    name: str
    prevents: str
    cost: str
    kept: dict[str, str]


@ROUTES.read(
    "GET /v1/volumes/{volume}/mount-line",
    "volume-mount-line",
    MountLine,
    errors=(400, 404),
    parameters=(*READ, DIRECTORY),
)
async def get_mount_line(call: Call) -> Reply:
    """Get the command and the lines for /etc/fstab that mount a volume with the right options."""
    view, directory = call.view(), call.query.get("directory", "")
    volume = lookup.volume(view, call.fields["volume"])
    if directory and not re.fullmatch(PLAIN_PATH, directory):
        raise Refused(
            f"GlusterFS cannot mount a volume on {directory[:300]!r}",
            hint="give an absolute path of letters, digits and the characters _/.+,:=@~-",
            code="bad-request",
        )
    lines = mount_lines.lines(view, volume, directory)
    return Reply(body=MountLine(options=mount_lines.options_of(volume), **lines._asdict()))


@ROUTES.read(
    "GET /v1/volumes/{volume}/upgrade",
    "volume-upgrade-get",
    list[MissingProtection],
    errors=(404,),
)
async def get_upgrade(call: Call) -> Reply:
    """List the protections that a volume lacks, because an earlier release or glusterd made it."""
    volume = lookup.volume(call.view(), call.fields["volume"])
    missing = [
        MissingProtection(
            name=each.name,
            prevents=each.prevents,
            cost=each.cost,
            kept=protections.overriding(volume, each),
        )
        for each in protections.missing(volume)
    ]
    return Reply(body=missing)
