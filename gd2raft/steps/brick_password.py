"""brick.password: verify that no mount on a peer depends on the volume's current password.

A mount keeps the password that it started with, and exits if a brick rejects it. Mounts on former
peers are meant to be rejected. The brick belongs to the volume or to one of its snapshots.
"""

from gd2raft.commands.step_kinds import BRICK_PASSWORD, BrickPassword
from gd2raft.core import model
from gd2raft.core.addresses import canonical, hosts_of, is_loopback
from gd2raft.core.security import exposure
from gd2raft.core.security.peer_access import is_squashed
from gd2raft.core.volumes.shared_storage import REKEY_COMMAND, is_for_peers_only
from gd2raft.core.wording import some
from gd2raft.steps.step import (
    Facts,
    StepCode,
    StepContext,
    StepRefused,
    nothing_to_undo,
)


async def do(context: StepContext, arguments: BrickPassword) -> Facts:
    if (volume := context.view().volume(arguments.volume)) is None:
        return {}
    mounts = await context.mounted_from(volume.name, arguments.path)
    view, here = context.view(), context.peer_id
    needing = [host for host in sorted(mounts) if exposure.needs_password(view, volume, here, host)]
    if not needing:
        return {}
    peers = {canonical(host) for peer in view.peers() for host in hosts_of(peer)}
    if held := [host for host in needing if host in peers or is_loopback(host)]:
        is_own = any(brick.path == arguments.path for brick in volume.bricks())
        mounted = volume.name if is_own else f"a snapshot of {volume.name}"
        raise StepRefused(
            f"mounts of {mounted} on these peers depend on its current password: {some(held)}",
            hint=_remedy(volume),
        )
    return {}


def _remedy(volume: model.Volume) -> str:
    if is_for_peers_only(volume.name):
        return (
            f"run `{REKEY_COMMAND}`, which remounts it on all peers. That drops the locks on it and "
            "interrupts SMB shares, and you must repeat any mount that you have made yourself"
        )
    if is_squashed(volume):
        return (
            "if they are not mounted with no-root-squash and auth.allow admits them, run: "
            f"gd2 volume rekey {volume.name} force"
        )
    return (
        "a mount cannot change its password, so unmount them first, and mount them again "
        "afterwards. Geo-replication has such mounts too, so stop its sessions meanwhile"
    )


STEP = StepCode(BRICK_PASSWORD, do, nothing_to_undo)
