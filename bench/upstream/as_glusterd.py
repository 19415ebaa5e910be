"""Stands in for `glusterd` in the sandbox. It starts gd2raft, and opens a new pool as glusterd's is.

The tests know only `gluster`, which can neither admit clients nor accept a harm. So this does what
the manual tells the administrator of such scripts to do. A loss cannot be accepted in advance.
"""

import contextlib
import os
import sys

from gd2cli import main as gd2
from gd2raft import as_glusterd
from gd2raft.config import Config
from gd2raft.core.guards.harms import Kind
from gd2raft.takeover import settings

STANDING_CONSENT = ",".join(kind for kind in Kind if kind.can_stand)
COMMANDS = (("cluster", "set", "accept", STANDING_CONSENT), ("client", "allow", "*"))


def main() -> int:
    asked, _ = as_glusterd.parser().parse_known_args()
    is_new = not (settings.workdir(dict(asked.xlator_option)) / "gd2raft").exists()
    caller = os.getpid()
    code = as_glusterd.main()
    # The daemon is a fork of this process, and returns here too when it stops.
    if code or not is_new or os.getpid() != caller or asked.no_daemon or asked.debug:
        return code
    config, _ = as_glusterd.configuration(asked, settings.read(asked.volfile))
    return _open_pool(config)


def _open_pool(config: Config) -> int:
    address = config.clientaddress
    endpoint = f"http://127.0.0.1{address}" if address.startswith(":") else f"http://{address}"
    access = ("--endpoints", endpoint, "--secret-file", str(config.state / "auth"))
    with contextlib.redirect_stdout(sys.stderr):  # The tests' results are on standard output.
        return max(gd2.main(["-y", *access, *command]) for command in COMMANDS)
