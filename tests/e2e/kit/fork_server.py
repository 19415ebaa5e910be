"""A process that imports `gd2raft` and `gd2`, and forks one for each request (see forked.py).

    python fork_server.py STATEMENT < socket

STATEMENT is Python code that runs before the imports, and may be empty. A request is a JSON object
with three descriptors: a socket for the replies, stdout and stderr. The replies are two messages:
the pid, then the exit code. The program is killed when that socket closes.
"""

import atexit
import contextlib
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
from typing import Any, NamedTuple, NoReturn

REQUEST_BYTES_MAX = 1 << 18
NAMESPACES = ("net", "uts", "mnt")  # mnt last: it changes what /proc shows


def load_daemon() -> Callable[[], int]:
    """Import the daemon and its lazy imports. Nothing here may log or start a thread."""
    import gd2raft.daemon.lean_imports  # noqa: F401, I001  (first, as in the daemon)

    from gd2raft import config
    from gd2raft.daemon.registry import commands
    from gd2raft.core.model import prepare_decoding
    from gd2raft.main import main
    from gd2raft.daemon.registry import steps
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
    render.template()
    tables.option_groups()
    config.parser()
    prepare_methods()
    return main


def prepare_methods() -> None:
    """Precompute what the peer RPC derives from each message on its first use."""
    from gd2raft.rpc.service import Method

    for method in [found for found in gc.get_objects() if type(found) is Method]:
        _ = method.only_payload
        for decode in (method.decode_request, method.decode_reply):
            with contextlib.suppress(ValueError):
                decode([])


def load_cli() -> Callable[[], int]:
    from gd2cli.main import main

    import_all("gd2cli")
    return main


def import_all(package: str) -> None:
    for module in pkgutil.walk_packages(importlib.import_module(package).__path__, f"{package}."):
        # The CSI driver needs an extra that the first tier does not install.
        if not module.name.endswith("__main__") and not module.name.startswith("gd2cli.csi."):
            importlib.import_module(module.name)


class Program(NamedTuple):
    """A forked program. `answers` is the socket to its test, and `ended` is its pidfd."""

    pid: int
    answers: int
    ended: int


class Server:
    """Forks the programs and reports their exit codes."""

    def __init__(self) -> None:
        self._requests = socket.socket(fileno=os.dup(0))
        self._own_pids = os.open("/proc/self/ns/pid", os.O_RDONLY)
        self._waiting = select.poll()
        self._waiting.register(self._requests, select.POLLIN)
        self._running: dict[int, Program] = {}  # by both of its descriptors

    def serve(self) -> None:
        """Returns only in a fork, which is set up to be the program."""
        while True:
            descriptor, _ = self._waiting.poll()[-1]
            if descriptor in self._running:
                self._end(self._running[descriptor], descriptor)
                continue
            data, descriptors, _, _ = socket.recv_fds(self._requests, REQUEST_BYTES_MAX, 3)
            if not data:
                for program in self._running.values():
                    os.kill(program.pid, signal.SIGKILL)
                os._exit(0)
            if self._fork(json.loads(data), *descriptors):
                return

    def _fork(self, request: dict[str, Any], answers: int, out: int, err: int) -> bool:
        """Fork the program, and return True in the child."""
        from gd2raft.process.pidfd import pidfd_open  # not before STATEMENT has run

        try:
            if request["namespaces_of"]:  # Only children join a pid namespace.
                enter(request["namespaces_of"], "pid")
            pid = os.fork()
        except OSError as error:  # its machine is gone
            print(f"fork server: {request['argv']}: {error}", file=sys.stderr)
            os.close(answers)
        else:
            if not pid:
                self._requests.close()
                for descriptor in (answers, self._own_pids, *self._running):
                    os.close(descriptor)
                become(request, out, err)
                return True
            program = Program(pid, answers, pidfd_open(pid))
            for descriptor in (program.answers, program.ended):
                self._running[descriptor] = program
                self._waiting.register(descriptor, select.POLLIN)
            tell(answers, pid)
        if request["namespaces_of"]:
            os.setns(self._own_pids)
        os.close(out)
        os.close(err)
        return False

    def _end(self, program: Program, descriptor: int) -> None:
        """Clean up after the program or its test has exited.

        This never waits, because a killed program may hang in a mount.
        """
        if descriptor == program.answers:
            os.kill(program.pid, signal.SIGKILL)
            self._waiting.unregister(program.answers)
            return
        tell(program.answers, os.waitstatus_to_exitcode(os.waitpid(program.pid, 0)[1]))
        for each in (program.answers, program.ended):
            with contextlib.suppress(KeyError):
                self._waiting.unregister(each)
            del self._running[each]
            os.close(each)


def tell(answers: int, number: int) -> None:
    with contextlib.suppress(ConnectionError):
        os.write(answers, b"%d" % number)


def become(request: dict[str, Any], out: int, err: int) -> None:
    for number, descriptor in enumerate((os.open(os.devnull, os.O_RDONLY), out, err)):
        os.dup2(descriptor, number)
        os.close(descriptor)
    os.chdir(request["cwd"])
    for kind in NAMESPACES if request["namespaces_of"] else ():
        enter(request["namespaces_of"], kind)
    os.setsid()
    os.environ.clear()
    os.environ.update(request["environment"])
    call_itself(request["argv"])
    exec(request["statement"], {})


def call_itself(argv: list[str]) -> None:
    sys.argv = argv
    Path("/proc/self/comm").write_text(Path(argv[0]).name)


def enter(pid: int, kind: str) -> None:
    with open(f"/proc/{pid}/ns/{kind}") as namespace:
        os.setns(namespace)


class Becomes(BaseException):
    """Replaces the exec by which `gd2 takeover` and others become `gd2raft`. It holds the argv."""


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
    """Exit after threads and other exit handlers, since freeing objects copies most pages."""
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
    Server().serve()
    faulthandler.enable()  # a crash is in its log
    returned.append(run(*programs))
