"""No new pool begins on a machine that is glusterd's.

An enabled gd2raft has the name glusterd.service. After a boot it would run alone and be healthy, as
a pool without volumes, while nobody starts glusterd's bricks.
"""

from __future__ import annotations

import os
from pathlib import Path

from gd2raft.config import Config, default_of
from gd2raft.peers import identity
from gd2raft.takeover import journal
from gd2raft.takeover.folder import WORKDIR
from gd2raft.takeover.services import VOLFILE


def refusal(config: Config, volfile: Path = Path(VOLFILE), workdir: Path = Path(WORKDIR)) -> str:
    """Why the daemon must not start, and the ways out; "" when it may.

    One with a state folder of its own is not the machine's service, and may run beside glusterd.
    """
    if config.localstatedir != default_of("localstatedir") or not os.path.exists(volfile):
        return ""
    if any(os.path.exists(config.state / name) for name in (identity.FILE, journal.FILE)):
        return ""
    if not any(any(workdir.glob(f"{kind}/*")) for kind in ("vols", "peers")):
        return ""
    return (
        f"glusterd has volumes or peers here ({workdir}), and doesn't start at boot while gd2raft is enabled. "
        "To keep them: `systemctl disable --now gd2raft`, start glusterd unless it runs, and `gd2 takeover check` says how to move them. "
        f"To begin without them: stop glusterd, `mv {volfile} {volfile}.unused`, and start gd2raft again"
    )
