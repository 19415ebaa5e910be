"""Remarks on a new share whose directory its users cannot write to."""

import os
import shlex
import stat

from gd2raft.extension.admission import Admission
from gd2raft.feature_context import FeatureContext
from gd2raft.features.share import checks, files, records
from gd2raft.features.share.commands.shares import ShareAdd, existing
from gd2raft.process.mount import MountFailed

STAT_S = 10.0


async def _unwritable(context: FeatureContext, request: ShareAdd) -> list[str]:
    """Warn of an existing directory in which share users cannot write, such as a volume's root."""
    share = existing(context.view(), request.name)
    volume = context.view().volume(share.volume)
    if share.read_only or volume is None:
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


ADMISSION = Admission(requests=(ShareAdd,), warnings=_unwritable)
