"""Prevents the daemon from starting on a machine that glusterd manages.

A daemon that starts replaces glusterd.service. It would then run as a healthy pool without volumes,
and nothing would start glusterd's bricks. After `gd2 takeover undo`, it would start and stop bricks
according to an outdated configuration.
"""

import os
from pathlib import Path

from gd2raft.config import Config, default_of
from gd2raft.core.glusterd.workdir import WORKDIR
from gd2raft.gluster import glusterd_directory, glusterd_guard
from gd2raft.peers import identity
from gd2raft.takeover import journal
from gd2raft.takeover.services import VOLFILE


def refusal(config: Config, volfile: Path = Path(VOLFILE), workdir: Path = Path(WORKDIR)) -> str:
    """Return why the daemon must not start and what to do, or "" if it may start.

    A daemon with a non-default state directory is not the machine's service. It may run alongside
    glusterd, unless it was given glusterd's working directory.
    """
    if belongs_to_glusterd(config.state):
        return (
            "glusterd manages this peer, because its takeover was undone or did not complete, and "
            f"the configuration in {config.state} may be outdated. Start glusterd instead, or run "
            "`gd2 takeover run` to move the peer to gd2raft. If `glusterd` is a link to "
            "gd2raft-glusterd, remove that link first"
        )
    if config.glusterdworkdir:
        workdir = Path(config.glusterdworkdir)
    elif config.localstatedir != default_of("localstatedir"):
        return ""
    if not os.path.exists(volfile) or glusterd_guard.is_marked(workdir):
        return ""
    if any(os.path.exists(config.state / name) for name in (identity.FILE, journal.FILE)):
        return ""
    if not glusterd_directory.is_in_use(workdir):
        return ""
    return (
        f"glusterd has volumes or peers here ({workdir}), and gd2raft would not serve them. To "
        "keep them, run `systemctl disable --now gd2raft`, start glusterd if it is not running, "
        "and run `gd2 takeover check` to see how to migrate them. To start without them, stop "
        f"glusterd, run `mv {volfile} {volfile}.unused`, and start gd2raft again"
    )


def belongs_to_glusterd(state: Path) -> bool:
    """Return whether a takeover was begun here and the peer is with glusterd nevertheless."""
    try:
        found = journal.load(state)
    except journal.JournalError:
        return False  # A damaged journal must not keep the bricks of a working peer down.
    return found is not None and found.phase == "glusterd" and not found.is_gd2rafts()
