"""`gluster system:: mount` and `umount`, with which an unprivileged gsyncd mounts its secondary.

gsyncd calls them over TCP, so the kernel is asked which user owns the calling socket. This module
decides who may mount what, and broker_mounts.py performs the mounts. `gluster` prints only the
error number of a refusal, so the reason goes to the daemon's log.
"""

import asyncio
import errno
import pwd
from collections.abc import Mapping
from pathlib import Path

import structlog

from gd2raft.core import model
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.georep import broker_mounts
from gd2raft.gluster import glusterd_volfile
from gd2raft.gluster_cli import wire
from gd2raft.gluster_cli.call import GlusterCall, Refusal
from gd2raft.gluster_cli.procedure import Procedure
from gd2raft.gluster_cli.wire import Values
from gd2raft.process.mount import MountFailed

ROOT_OPTION, USER_OPTION = "mountbroker-root", "mountbroker-geo-replication."
DEFAULT_ROOT = "/run/gluster-mountbroker"
FIXED = frozenset({"aux-gfid-mount", "acl", "volfile-server=localhost", "client-pid=-1"})
"""The arguments that gsyncd always sends. Of the others, only volfile-id is used."""
VARIABLE = ("volfile-id=", "log-file=", "log-level=")
CLEAN_UP_EVERY_S = 60.0

log = structlog.get_logger("mountbroker")


async def _mount(call: GlusterCall) -> Values:
    view, label = call.view(), call.values["label"]
    options = await asyncio.to_thread(glusterd_volfile.read)
    volumes = [v.partition("=")[2] for v in call.values.values() if v.startswith("volfile-id=")]
    if len(volumes) != 1 or not _may_mount(options, label, name := volumes[0]):
        number = errno.EPERM if USER_OPTION + label in options else errno.ENOENT
        raise _refusal(
            number,
            f"user {label!r:.100} may not mount {volumes!r:.300}; create the session with `gd2 "
            "georep invite`, or list the volume for that user in glusterd.vol",
        )
    try:
        user = await asyncio.to_thread(pwd.getpwnam, label)
    except KeyError:
        raise _refusal(
            errno.EINVAL,
            f"user {label} does not exist on this peer; create the user on all peers of the "
            "secondary",
        ) from None
    if call.local_user() not in (0, user.pw_uid):
        raise _refusal(errno.EACCES, f"only {label} or root on this peer may mount for {label}")
    arguments = {
        v for key, v in call.values.items() if key.isdigit() and not v.startswith(VARIABLE)
    }
    if arguments != FIXED | {f"user-map-root={label}"}:
        raise _refusal(
            errno.EPERM,
            "the mount options differ from the default ones of gsyncd; remove any custom mount "
            "options from the session on the primary",
        )
    if (volume := view.volume(name)) is None or volume.state is not model.VolumeState.STARTED:
        raise _refusal(
            errno.ENOENT,
            f"volume {name} does not exist or is not started; check it with `gd2 volume info`",
        )
    try:
        link = await broker_mounts.mount(call.context.mounts, _root(options), user, name)
    except (MountFailed, OSError) as error:
        raise _refusal(errno.EIO, str(error)) from error
    return {"path": str(link)}


async def _umount(call: GlusterCall) -> Values:
    options, link = await asyncio.to_thread(glusterd_volfile.read), Path(call.values["path"])
    if (found := broker_mounts.find(_root(options), link)) is None:
        raise _refusal(errno.ENOENT, f"{str(link)!r:.200} is not a mount of the mountbroker")
    if call.local_user() not in (0, found.uid):
        raise _refusal(errno.EACCES, f"only its owner or root on this peer may unmount {link}")
    if not await broker_mounts.unmount(found, *(["--lazy"] if call.number("lazy") else [])):
        raise _refusal(errno.EBUSY, f"{link} is still in use; stop the processes that use it first")
    return {}


async def _clean_up(context: FeatureContext) -> float | None:
    """Remove the mounts that a killed gsyncd has left, and those that are no longer allowed."""
    if not context.has_glusterd_socket:
        return CLEAN_UP_EVERY_S
    options = await asyncio.to_thread(glusterd_volfile.read)
    for made in broker_mounts.find_all(_root(options)):
        user = await asyncio.to_thread(_user_name, made.uid)
        # A mount belongs to root until it is ready.
        if made.volume and made.uid and not _may_mount(options, user, made.volume):
            await broker_mounts.unmount(made, "--force", "--lazy")
        elif made.is_old():
            await broker_mounts.unmount(made)
    return CLEAN_UP_EVERY_S


def _may_mount(options: Mapping[str, str], user: str, volume: str) -> bool:
    """Check the grants that gluster-mountbroker writes to glusterd.vol."""
    return volume in filter(None, options.get(USER_OPTION + user, "").split(","))


def _root(options: Mapping[str, str]) -> Path:
    return Path(options.get(ROOT_OPTION, DEFAULT_ROOT))


def _user_name(uid: int) -> str:
    try:
        return pwd.getpwuid(uid).pw_name
    except KeyError:
        return ""


def _refusal(number: int, why: str) -> Refusal:
    log.warning(
        "refused a request to the geo-replication mountbroker; the `why` field has the reason",
        why=why,
    )
    return Refusal(why, number)


PROCEDURES: Mapping[int | str, Procedure] = {
    wire.MOUNT: Procedure(_mount, for_all=True, echo=False),
    wire.UMOUNT: Procedure(_umount, for_all=True, echo=False),
}
CLEAN_UP = Controller(
    name="mountbroker clean-up", reconcile=_clean_up, watches=(f"{model.FEATURES}georep/",)
)
