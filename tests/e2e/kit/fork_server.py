"""A process that has `gd2raft` and `gd2` imported, and forks one for each request (see forked.py).

    python fork_server.py STATEMENT < socket

STATEMENT is Python that runs before the imports; it may be empty.
A request is a JSON object with three descriptors: a socket for the answers, stdout and stderr. The
answers are two messages: the pid, then the exit code. The program is killed when that socket closes.
"""

from __future__ import annotations

import atexit
import contextlib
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
from typing import NoReturn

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

    import_all("gd2raft")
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
    tables.option_groups()
    config.parser()
    prepare_methods()
    return main


def prepare_methods() -> None:
    """What the peer RPC works out about each message when it first comes."""
    from gd2raft.rpc.service import Method

    for method in [found for found in gc.get_objects() if type(found) is Method]:
        _ = method.only_payload
        for decode in (method.decode_request, method.decode_reply):
            with contextlib.suppress(ValueError):
                decode([])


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
    call_itself(request["argv"])
    exec(request["statement"], {})


def call_itself(argv: list[str]) -> None:
    sys.argv = argv
    Path("/proc/self/comm").write_text(Path(argv[0]).name)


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


class Becomes(BaseException):
    """In place of the exec by which `gd2 takeover` and others become `gd2raft`: its argv."""


def execv(program: str, argv: list[str]) -> NoReturn:
    assert Path(program).name == "gd2raft", program
    raise Becomes(program, *argv[1:])


def run(daemon: Callable[[], int], cli: Callable[[], int]) -> int:
    if Path(sys.argv[0]).name == "gd2":
        real, os.execv = os.execv, execv
        try:
            return cli()
        except Becomes as becomes:
            os.execv = real
            call_itself([*becomes.args])
    return daemon()


def end_at_once(codes: list[int]) -> None:
    """After threads and other exit handlers. Freeing every object would copy nearly every page."""
    if codes:
        sys.stdout.flush()
        sys.stderr.flush()
        os._exit(codes[0])


if __name__ == "__main__":
    gc.disable()
    returned: list[int] = []
    atexit.register(end_at_once, returned)
    exec(sys.argv[1], {})
    programs = load_daemon(), load_cli()
    gc.freeze()
    gc.enable()
    serve()
    faulthandler.enable()  # a crash is in its log
    returned.append(run(*programs))
