"""`gd2raft remove-glusterd-files`: removes what the daemon keeps in glusterd's directories.

The package and the bundle run this command when they are uninstalled. A glusterd that starts later
would otherwise write through our links, or fail on those whose targets are gone.
"""

import argparse
import sys
from pathlib import Path

from gd2raft.config import ConfigError, of_daemon
from gd2raft.core.glusterd.workdir import LOGDIR, WORKDIR
from gd2raft.gluster.glusterd_files import logs, pid_files, service_files, volume_files
from gd2raft.process.command_line import GLUSTER_RUN

DESCRIPTION = (
    "Remove the links and volfiles that the daemon keeps in glusterd's directories. Stop the daemon "
    "first; it recreates them when it starts. glusterd.info and the files of a real glusterd are kept."
)


def main(arguments: list[str]) -> int:
    """Return 0 if the files are gone, and 1 otherwise."""
    parser = argparse.ArgumentParser("gd2raft remove-glusterd-files", description=DESCRIPTION)
    parser.add_argument("--config", default="", metavar="FILE", help="the configuration file")
    file = parser.parse_args(arguments).config
    try:
        config = of_daemon(file)
        workdir = Path(config.glusterdworkdir or WORKDIR)
        volume_files.unlink_all(workdir)
        service_files.write(workdir, {})
        logs.unlink(Path(config.logdir), Path(config.glusterdlogdir or LOGDIR))
        pid_files.remove_pid_links(Path(config.glusterdrundir or GLUSTER_RUN))
    except (ConfigError, OSError) as error:
        print(
            f"gd2raft: cannot remove the links in glusterd's directories: {error}. Before you start "
            f"glusterd, delete the symbolic links in {WORKDIR}/vols, {LOGDIR} and {GLUSTER_RUN}",
            file=sys.stderr,
        )
        return 1
    return 0
