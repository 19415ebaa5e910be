"""Replaces gsyncd's worker with a program that only keeps a connection to the secondary open.

It prints one line of JSON (comparison.Connection), with which the daemon runs rsync over the same
login. Each line of its standard input is then a call of the secondary's kept.Keeper, which it answers
with a line. It exits when its standard input is closed.
"""

from __future__ import annotations

import json
import sys
import threading
import time
from importlib import import_module
from typing import Any

from . import patches
from .session_files import use_private_directory

KEEP_ALIVE_S = 5.0


def adjust() -> None:
    sys.argv[1] = "worker"
    use_private_directory()
    patches.replace("subcmds.subcmd_worker", _connect)


def _connect(args: Any) -> None:
    resource, config = import_module("resource"), import_module("gsyncdconfig")
    resource.Popen.init_errhandler()
    remote = resource.SSH(args.resource_remote, args.secondary.split("::")[1])
    remote.connect_remote()
    try:
        url, as_client = f"{remote.remote_addr}:{remote.server.open_view()}", True
    except AttributeError:  # The secondary runs GlusterFS's own gsyncd, or an older gd2raft.
        url, as_client = remote.secondaryurl, False
    ssh = [config.get("ssh-command"), config.get("ssh-options"), "-p", str(config.get("ssh-port"))]
    shell = " ".join([*ssh, *import_module("rconf").rconf.ssh_ctl_args])
    print(json.dumps({"shell": shell, "url": url, "as_client": as_client}), flush=True)
    threading.Thread(target=_keep_alive, args=(remote.server,), daemon=True).start()
    for line in sys.stdin:
        print(json.dumps(remote.server(*json.loads(line)) or {}), flush=True)


def _keep_alive(server: Any) -> None:
    while True:
        time.sleep(KEEP_ALIVE_S)
        server.keep_alive(None)
