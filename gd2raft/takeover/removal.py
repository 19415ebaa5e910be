"""`gd2raft prepare-removal`: names the volumes that this machine serves, and exports the pool.

The packages and the bundle run this command after they have stopped the daemon. A purge can come
much later, when the program is gone, so its script relies on the two files that are written here.
The guard against glusterd is removed only if glusterd could do no harm on this machine.
"""

import argparse
import sys
from pathlib import Path

from gd2raft.config import Config, ConfigError, of_daemon
from gd2raft.core import model
from gd2raft.core.kv import Items
from gd2raft.core.wording import listed
from gd2raft.durable_files import write_durably
from gd2raft.gluster import glusterd_directory, glusterd_guard
from gd2raft.peers import identity as identities
from gd2raft.process import procfs
from gd2raft.recovery import recover
from gd2raft.store.raft import offline_log
from gd2raft.store.raft.errors import StorageError
from gd2raft.takeover import first_start

EXPORT, VOLUMES = "removal.export", "removal.volumes"
"""Files in the state directory. VOLUMES is written last, and allows a purge to delete the state."""
KEPT_EXPORTS = Path("/var/backups/gd2raft")
"""A purge keeps the export of a pool with volumes here."""
NAMED_MAX = 20
DESCRIPTION = (
    f"Name the volumes that this machine still serves, and export the pool to {EXPORT} in the "
    "state directory if it has volumes. Stop the daemon first."
)


def main(arguments: list[str]) -> int:
    """Return 0 if the state was read and exported, or if there is none. Return 1 otherwise."""
    parser = argparse.ArgumentParser("gd2raft prepare-removal", description=DESCRIPTION)
    parser.add_argument("--config", default="", metavar="FILE", help="the configuration file")
    file = parser.parse_args(arguments).config
    try:
        config = of_daemon(file)
        state = config.state
        served = prepare(state) if (state / identities.FILE).exists() else []
        guard_note = settle_guard(config)
    except (
        ConfigError,
        recover.RecoveryRefused,
        identities.IdentityError,
        StorageError,
        OSError,
    ) as error:
        print(
            "gd2raft: this machine may still serve volumes, but the pool's configuration cannot "
            f"be read or exported here: {error}",
            file=sys.stderr,
        )
        return 1
    if served:
        print(
            f"gd2raft: this machine still serves these volumes: {listed(served, NAMED_MAX)}\n"
            "gd2raft: Their bricks keep running until the machine shuts down, and will not start "
            "again unless gd2raft is reinstalled."
        )
    if guard_note:
        print(guard_note)
    return 0


def settle_guard(config: Config) -> str:
    """Remove the guard against glusterd, or return the message that says why it stays."""
    workdirs = glusterd_guard.workdirs(config)
    if not any(map(glusterd_guard.is_marked, workdirs)) and not glusterd_guard.DROP_IN.exists():
        return ""
    if _may_have_bricks(config.state) or any(map(glusterd_directory.is_in_use, workdirs)):
        # Purging GlusterFS may have deleted the marker.
        glusterd_guard.mark(workdirs, [glusterd_guard.REINSTALL])
        return (
            "gd2raft: glusterd cannot start on this machine, because it does not know the pool's "
            "current volumes. To give them up and allow it, stop all bricks and run: "
            f"{glusterd_guard.removal_command(workdirs)}"
        )
    glusterd_guard.remove(workdirs)
    return ""


def _may_have_bricks(state: Path) -> bool:
    volumes = state / VOLUMES
    if not volumes.exists() or volumes.stat().st_size > 0:
        return True
    # After a purge and a new installation, the state does not know the former pool's bricks.
    if any(KEPT_EXPORTS.glob("pool-*.export")):
        return True
    return any(line.brick_name for _, line in procfs.running())


def prepare(state: Path) -> list[str]:
    """Write the two files, and return the started volumes that have a brick on this peer."""
    with recover.stopped(state):
        for name in (VOLUMES, EXPORT):
            (state / name).unlink(missing_ok=True)
        identity, found = recover.look(state)
        volumes = list(model.View(Items(found.frozen.items)).volumes())
        if first_start.belongs_to_glusterd(state):
            volumes = []  # This state is outdated, and glusterd starts the bricks.
        if volumes:
            write_durably(state / EXPORT, offline_log.export(found))
        own = [volume for volume in volumes if identity.peer_id in volume.peer_ids()]
        write_durably(state / VOLUMES, listed([each.name for each in own], NAMED_MAX).encode())
    return [volume.name for volume in own if volume.state is model.VolumeState.STARTED]
