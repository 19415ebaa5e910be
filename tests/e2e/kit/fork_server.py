"""A process that has `gd2raft` or `gd2` imported, and forks it for each request (see forked.py).

    python fork_server.py PROGRAM STATEMENT < socket

STATEMENT is Python that runs before the imports; it may be empty.
A request is a JSON object with three descriptors: a socket for the answers, stdout and stderr. The
answers are two messages: the pid, then the exit code. The program is killed when that socket closes.
"""

from __future__ import annotations

import ctypes
import faulthandler
import gc
import importlib
import json
import os
import pkgutil
import select
import signal
import socket
import ssl
import sys
from collections.abc import Callable
from pathlib import Path

REQUEST_BYTES_MAX = 1 << 18
NAMESPACES = ("net", "uts", "pid", "mnt")  # mnt last: it changes what /proc shows
LIBC = ctypes.CDLL(None, use_errno=True)


def load_daemon() -> Callable[[], int]:
    """With what it loads on first use. Nothing here may log or start a thread."""
    import gd2raft.daemon.lean_imports  # noqa: F401, I001  (first, as in the daemon)

    from gd2raft import config
    from gd2raft.commands.registry import commands
    from gd2raft.core.model import prepare_decoding
    from gd2raft.main import main
    from gd2raft.steps.registry import steps
    from gd2volgen import render, tables

    for package in ("daemon", "certificates", "gluster", "observe", "peers", "rest"):
        import_all(f"gd2raft.{package}")
    import_all("gd2volgen")
    for library in (
        "jinja2",
        "psutil",
        "uvloop",
        "encodings.idna",
        "cryptography.hazmat.backends.openssl",
    ):
        importlib.import_module(library)
    ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)  # OpenSSL sets up its algorithms
    commands()
    steps()
    prepare_decoding()
    tables.targets()
    tables.graph_table()
    render._template()
    config.parser()
    return main


def load_cli() -> Callable[[], int]:
    from gd2cli.main import main

    import_all("gd2cli")
    for library in ("rich.console", "rich.table"):
        importlib.import_module(library)
    return main


def import_all(package: str) -> None:
    for module in pkgutil.walk_packages(importlib.import_module(package).__path__, f"{package}."):
        if not module.name.endswith("__main__"):
            importlib.import_module(module.name)


def serve() -> None:
    """Returns only in a fork, which is set up to be the program."""
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    with socket.socket(fileno=os.dup(0)) as requests:
        while True:
            data, descriptors, _, _ = socket.recv_fds(requests, REQUEST_BYTES_MAX, 3)
            if not data:
                os._exit(0)
            if not os.fork():
                break
            for descriptor in descriptors:
                os.close(descriptor)
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    request, (answers, out, err) = json.loads(data), descriptors
    for number, descriptor in enumerate((os.open(os.devnull, os.O_RDONLY), out, err)):
        os.dup2(descriptor, number)
        os.close(descriptor)
    os.chdir(request["cwd"])
    if request["namespaces_of"]:
        enter_namespaces(request["namespaces_of"])
    if pid := os.fork():  # only children are in a pid namespace that was entered
        try:
            supervise(pid, answers)
        finally:
            os._exit(0)
    os.close(answers)
    os.setsid()
    os.environ.clear()
    os.environ.update(request["environment"])
    sys.argv = request["argv"]
    Path("/proc/self/comm").write_text(Path(sys.argv[0]).name)
    exec(request["statement"], {})


def enter_namespaces(pid: int) -> None:
    for kind in NAMESPACES:
        with open(f"/proc/{pid}/ns/{kind}") as namespace:
            if LIBC.setns(namespace.fileno(), 0):
                raise OSError(ctypes.get_errno(), f"setns: {kind} of process {pid}")


def supervise(pid: int, answers: int) -> None:
    try:
        os.write(answers, b"%d" % pid)
        select.select([answers, os.pidfd_open(pid)], [], [])
    finally:
        os.kill(pid, signal.SIGKILL)  # it has ended, or the test has
    os.write(answers, b"%d" % os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))


if __name__ == "__main__":
    gc.disable()
    exec(sys.argv[2], {})
    program = {"gd2raft": load_daemon, "gd2": load_cli}[sys.argv[1]]()
    gc.freeze()
    gc.enable()
    serve()
    faulthandler.enable()  # a crash is in its log
    sys.exit(program())
