"""The warnings of `share add` and `share set`."""

import os
import shlex
import stat
from collections.abc import Iterator

from gd2raft.core import model
from gd2raft.core.security import exposure
from gd2raft.core.volumes import client_addresses, previous_versions, tcp_timeouts
from gd2raft.extension.admission import Admission
from gd2raft.feature_context import FeatureContext
from gd2raft.features.share import checks, files, records
from gd2raft.features.share.commands.shares import ShareAdd, ShareSet, existing
from gd2raft.features.share.commands.step_kinds import serving_peers
from gd2raft.process.mount import MountFailed

STAT_S = 10.0


def open_volume(view: model.View, name: str) -> str:
    """Say that the clients of shares can mount a volume directly, or return "" if they cannot.

    A floating address stands for those clients, because it is in their network.
    """
    setup, volume = records.setup(view), view.volume(name)
    if setup is None or volume is None or not exposure.is_clear(volume):
        return ""
    for ip in (each.partition("/")[0] for each in setup.addresses):
        is_allowed = client_addresses.allowed_anywhere(volume.options, ip)
        if is_allowed and not client_addresses.rejected(volume.options, [ip]):
            return (
                f"any machine in the clients' network can mount volume {name} directly, and read "
                "its shared files without a password"
            )
    return ""


def how_to_close(view: model.View, name: str) -> str:
    own = {
        records.node(view, peer_id).address or view.host(peer_id) for peer_id in serving_peers(view)
    }
    return (
        f"Admit only the peers with `gd2 volume set {name} auth.allow {','.join(sorted(own))}`. Add "
        "every other machine that mounts the volume to that list, or its mount is closed."
    )


def _cautions(view: model.View, request: ShareAdd | ShareSet) -> list[str]:
    """End each warning with a full stop, at which the dashboard tells them apart."""
    return [text.removesuffix(".") + "." for text in _of_share(view, request)]


def _of_share(view: model.View, request: ShareAdd | ShareSet) -> Iterator[str]:
    share = existing(view, request.name)
    if isinstance(request, ShareAdd) and (volume := view.volume(share.volume)):
        yield from _of_volume(view, volume)
    if request.previous_versions and not previous_versions.are_activated_on_create(view):
        yield (
            "Previous Versions shows only activated snapshots. To activate each new one, run "
            "`gd2 snapshot config activate-on-create enable`"
        )
    only_users = request.users == [] and request.readers is None and request.writers is None
    if only_users and share.admitted:
        yield f"share {share.name} still admits only its readers and writers. `users @all` admits all"
    if share.read_only and share.writers:
        yield f"share {share.name} is read-only, so its writers cannot write either"


def _of_volume(view: model.View, volume: model.Volume) -> Iterator[str]:
    if what := open_volume(view, volume.name):
        yield f"{what}. {how_to_close(view, volume.name)}"
    if any(len({brick.peer_id for brick in each.bricks}) < 3 for each in volume.subvols):
        yield (
            f"volume {volume.name} has a set of bricks on fewer than three peers, so the share "
            "may not survive the loss of a server or a split of the network"
        )
    if tcp_timeouts.in_use(volume.options):
        yield (
            f"the share fails over quickly, but {tcp_timeouts.price(volume.name)}. If other "
            f"programs mount it, consider `gd2 volume reset {volume.name} group {tcp_timeouts.GROUP}`"
        )
    elif not tcp_timeouts.has_client_quorum(volume):
        yield (
            f"volume {volume.name} has no client quorum, so it keeps its timeouts. By default, "
            "the share pauses for over 40 seconds when a server loses power"
        )


async def _unwritable(context: FeatureContext, request: ShareAdd | ShareSet) -> list[str]:
    """Warn of an existing directory in which share users cannot write, such as a volume's root."""
    share = existing(context.view(), request.name)
    volume = context.view().volume(share.volume)
    if isinstance(request, ShareSet) or share.read_only or volume is None:
        return []
    try:
        async with context.mounts.shared(volume, client_pid=0, timeout_s=checks.MOUNT_S) as root:
            found = await context.disks.run(root, os.lstat, f"{root}{share.path}", timeout_s=STAT_S)
    except MountFailed, OSError:
        return [
            f"the permissions of {share.path} could not be read, so share users may be unable to "
            "write in it. Check the volume with `gd2 health`."
        ]
    if found.st_mode & (stat.S_IWGRP if found.st_gid == records.GROUP_ID else stat.S_IWOTH):
        return []
    directory = shlex.quote(files.directory_of(share))
    return [
        f"{share.path} keeps its permissions, so share users may be unable to write in it. To open "
        "every file in it to all of them, including files that are private now, run on a serving "
        f"peer: `chgrp -R {records.GROUP} {directory} && chmod -R ug+rwx {directory}`."
    ]


ADMISSION = Admission(requests=(ShareAdd, ShareSet), cautions=_cautions, warnings=_unwritable)
