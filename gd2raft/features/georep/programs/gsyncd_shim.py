"""Runs GlusterFS's gsyncd with the adjustments that gd2raft needs, without changing its files.

    gsyncd_shim.py monitor|worker|secondary ARGUMENTS   as gsyncd, with `-c DIRECTORY/gsyncd.conf`
    gsyncd_shim.py check FILE SIZE WORKER-ARGUMENTS     print the SHA-256 of a file on the secondary

GD2_SYNCDAEMON names the directory with gsyncd's modules. The monitor starts its workers through
this program too. On the primary, the daemon describes the session in DIRECTORY/launch.json
(monitors.Launch), and each worker reports in DIRECTORY/worker_BRICK.json (progress.WorkerNotes).
In a replica or disperse set, a worker obeys DIRECTORY/turn_BRICK.json (turns.Turn).
"""

from __future__ import annotations

import configparser
import contextlib
import errno
import fcntl
import hashlib
import io
import json
import logging
import math
import os
import pickle
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time
import types
import uuid
from collections.abc import Callable
from importlib import import_module
from pathlib import Path
from typing import Any
from urllib.parse import quote_plus

CONNECT_S, CHECK_S, TURN_S, POLL_S = 5.0, 20.0, 5.0, 0.05
CLEAN_UP = """
read -r _
for mount in "$1"/gsyncd-aux-mount-*; do umount -l "$mount"; rmdir "$mount"; done
rm -rf "$1"/gsyncd-aux-ssh-* "$1"/copy
rmdir "$1"
"""
PLAIN_DATA = {("_codecs", "encode"), ("os", "stat_result"), ("posix", "stat_result")}


def option(name: str) -> str:
    return sys.argv[sys.argv.index(name) + 1]


def session_file(kind: str, brick: str, suffix: str = "") -> Path:
    return Path(option("-c")).with_name(f"{kind}_{quote_plus(brick)}{suffix}")


def read_json(path: Path) -> dict[str, Any]:
    try:
        return dict(json.loads(path.read_text()))
    except (OSError, ValueError):
        return {}


def launch() -> dict[str, Any]:
    return read_json(Path(option("-c")).with_name("launch.json"))


def adjust_everywhere() -> None:
    sys.dont_write_bytecode = True
    sys.path.insert(0, os.environ["GD2_SYNCDAEMON"])
    # Python 3.12 removed readfp, and gsyncd uses the name uuid without importing it.
    setattr(configparser.RawConfigParser, "readfp", configparser.RawConfigParser.read_file)  # noqa: B010
    vars(import_module("syncdutils"))["uuid"] = uuid
    pass_any_name_to_system_calls()
    sys.modules["libgfchangelog"] = types.ModuleType("libgfchangelog")  # See changelog_reader.py.


def poll_quickly(module: str, *functions: str) -> None:
    """Shorten the pauses with which these functions of gsyncd wait for one of their own threads."""

    def sleep(seconds: float) -> None:
        hurried = seconds == 1 and sys._getframe(1).f_code.co_name in functions
        time.sleep(POLL_S if hurried else seconds)

    vars(import_module(module))["time"] = types.SimpleNamespace(**vars(time) | {"sleep": sleep})


class FileName(str):
    """Encodes to its original bytes, even if they are not valid UTF-8."""

    def encode(self, encoding: str = "utf-8", errors: str = "surrogateescape") -> bytes:
        return super().encode(encoding, errors)


def pass_any_name_to_system_calls() -> None:
    """Keep gsyncd from failing forever on a file name or link target that is not valid UTF-8."""

    def with_file_names(function: Callable[..., object]) -> Callable[..., object]:
        return lambda *given: function(*(FileName(a) if isinstance(a, str) else a for a in given))

    functions = vars(import_module("py2py3"))
    for name, function in list(functions.items()):
        if name.startswith("entry_pack_") or name.endswith("xattr"):
            functions[name] = with_file_names(function)


class ChangelogLine(str):
    """Keeps the tab, carriage return or other white space in which a file name may end."""

    def strip(self, chars: str | None = " \n", /) -> str:
        return super().strip(chars)


class ChangelogFile(io.TextIOWrapper):
    """Reads and writes gsyncd's lists of changes without altering the file names in them."""

    def __init__(self, path: str, mode: str) -> None:
        file: Any = open(path, f"{mode}b")  # noqa: SIM115
        super().__init__(file, "utf-8", "surrogateescape", newline="\n")

    def readlines(self, hint: int = -1, /) -> list[str]:  # type: ignore[override]
        return list(map(ChangelogLine, super().readlines(hint)))


def adjust_monitor() -> None:
    """Keep the monitor in the foreground, and let it start only with the intended configuration."""
    while (wanted := launch()).get("generation") != os.environ["GD2_GENERATION"]:
        time.sleep(POLL_S)
    stop_other_monitor(wanted["pid_file"])
    for brick in wanted["sockets"]:
        session_file("worker", brick, ".json").unlink(missing_ok=True)
    monitor = import_module("monitor")
    startup = monitor.startup
    vars(monitor)["startup"] = lambda go_daemon: startup(False)
    socket.setdefaulttimeout(CONNECT_S)  # It tries each host of the secondary without a timeout.


def stop_other_monitor(pid_file: str) -> None:
    """Stop a monitor that glusterd started. Its progress is on the bricks, so nothing is lost."""
    with contextlib.suppress(FileNotFoundError, ProcessLookupError), open(pid_file, "r+") as file:
        try:
            fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            group = int(file.read())
            os.killpg(group, signal.SIGTERM)
            os.killpg(group, signal.SIGCONT)
            time.sleep(1)
            os.killpg(group, signal.SIGKILL)
            fcntl.lockf(file, fcntl.LOCK_EX)


def apply_position(brick: str, wanted: dict[str, Any]) -> None:
    """Set the brick's progress to the session's position, unless that was done before."""
    if not (position := wanted["position"]):
        return
    try:
        if os.getxattr(brick, wanted["position_xattr"]).decode() == position["id"]:
            return
    except OSError as error:
        if error.errno != errno.ENODATA:
            raise
    for name in ("stime", "entry_stime"):
        stamp = struct.pack("!II", position.get("time", 0), 0)
        os.setxattr(brick, f"{wanted['xattr_prefix']}.{name}", stamp)
    session_file("skipped", brick).unlink(missing_ok=True)
    session_file("brick", brick, ".status").write_text("")
    os.setxattr(brick, wanted["position_xattr"], position["id"].encode())


class Notes(logging.Handler):
    """Records what gsyncd reports only in its log."""

    def __init__(self, brick: str) -> None:
        super().__init__()
        self.brick = brick
        self.path = session_file("worker", brick, ".json")
        self.notes = read_json(self.path)
        host, attempts = (
            option("--resource-remote").rpartition("@")[2],
            self.notes.get("attempts", 0),
        )
        self.update(pid=os.getpid(), host=host, registered=0, attempts=attempts + 1)

    def update(self, **values: object) -> None:
        self.notes.update(values)
        draft = self.path.with_suffix(".new")
        draft.write_text(json.dumps(self.notes))
        draft.replace(self.path)

    def emit(self, record: logging.LogRecord) -> None:
        if record.levelno < logging.ERROR:
            return
        text = record.getMessage()
        if "moving on" in text:
            with session_file("skipped", self.brick).open("a") as file:
                file.write(f"{int(record.created)}\n")
        if text.startswith(
            "command returned error"
        ):  # The whole command line would hide the cause.
            program, code = text.partition("cmd=")[2].split(" ")[0], text.rpartition("error=")[2]
            text = f"{program} exited with code {code.rstrip('}]')}"
        error = record.exc_info[1] if record.exc_info else None
        text = f"{type(error).__name__}: {error}" if error else text
        self.update(error=text.encode(errors="backslashreplace").decode()[:500])


class Role:
    """Decides whether this worker sends for its set, and up to which changelog."""

    def __init__(self, brick: str, wanted: dict[str, Any]) -> None:
        self.brick, self.wanted = brick, wanted

    def turn(self) -> dict[str, Any] | None:
        """Return the daemon's decision, or None if it has not yet noticed the brick's restart."""
        mark = import_module("changelog_reader").read_mark(self.brick, self.wanted["xattr_prefix"])
        if not self.wanted["has_copies"] or not mark:
            return {}
        turn = read_json(session_file("turn", self.brick, ".json"))
        started_ns = os.stat(self.wanted["sockets"][self.brick]).st_mtime_ns
        return turn if turn.get("started_ns") == started_ns else None

    def limit(self) -> float:
        if (turn := self.turn()) is None or turn.get("active") is False:
            return 0
        return float(turn.get("until") or math.inf)

    def is_active(self, by_default: bool) -> bool:
        deadline = time.monotonic() + TURN_S
        while (turn := self.turn()) is None and time.monotonic() < deadline:
            time.sleep(POLL_S)
        active = False if turn is None else turn.get("active")
        if active is None:
            active = launch().get("active", {}).get(self.brick, by_default)
        if active:
            session_file("passive", self.brick).unlink(missing_ok=True)
        else:
            session_file("passive", self.brick).touch()
        return bool(active)


def adjust_worker() -> None:
    brick, wanted = option("--local-path"), launch()
    notes, role = Notes(brick), Role(brick, wanted)
    read_changelogs_directly(role, notes)
    gsyncd, primary = map(import_module, ("gsyncd", "primary"))
    setup_logging, should_crawl = gsyncd.setup_logging, primary.GPrimaryCommon.should_crawl

    def setup_with_notes(**arguments: str) -> None:
        setup_logging(**arguments)
        logging.getLogger().addHandler(notes)

    vars(gsyncd)["setup_logging"] = setup_with_notes
    vars(primary)["open"] = ChangelogFile
    vars(primary)["CHANGELOG_ROLLOVER_TIME"] = wanted["rollover_s"] + 1
    primary.GPrimaryCommon.should_crawl = lambda crawler: role.is_active(should_crawl(crawler))
    poll_quickly("resource", "inhibit")
    poll_quickly("primary", "crawl")
    send_directories_by_path(brick)
    apply_position(brick, wanted)
    use_private_directory()


def read_changelogs_directly(role: Role, notes: Notes) -> None:
    brick, wanted = role.brick, role.wanted
    no_history = import_module("syncdutils").ChangelogHistoryNotAvailable
    reader = import_module("changelog_reader").Reader(
        brick, wanted["sockets"][brick], wanted["xattr_prefix"], role.limit, no_history
    )
    register = reader.register

    def register_with_notes(*arguments: object) -> None:
        register(*arguments)
        threading.Thread(target=reader.rescue.run, daemon=True).start()
        notes.update(registered=int(time.time()), attempts=0, error="")

    reader.register = register_with_notes
    sys.modules["libgfchangelog"] = reader


def send_directories_by_path(brick: str) -> None:
    """Give rsync the real path of a directory instead of .gfid/ID.

    rsync 3.5 opens a directory to set its attributes and ACLs, and silently skips them if it cannot.
    A directory cannot be opened by its gfid.
    """
    remote, top = import_module("resource").SSH, os.path.realpath(brick) + "/"
    rsync, popen = remote.rsync, import_module("resource").Popen
    start = popen.__init__

    def start_with_any_name(self: object, *given: object, **named: object) -> None:
        text = {"errors": "surrogateescape"} if named.get("universal_newlines") else {}
        start(self, *given, **named | text)

    def real_path(name: str) -> str:
        gfid = name.rpartition("/")[2]
        handle = f"{top}.glusterfs/{gfid[:2]}/{gfid[2:4]}/{gfid}"
        with contextlib.suppress(OSError):
            if os.readlink(handle).startswith("../../") and os.lstat(handle).st_nlink == 1:
                path = os.path.realpath(handle)
                if path.startswith(top) and os.path.isdir(path):
                    return path.removeprefix(top)
        return name

    def rsync_by_path(self: object, files: list[str], *more: object, **named: object) -> object:
        return rsync(self, list(map(real_path, files)), *more, **named)

    remote.rsync, popen.__init__ = rsync_by_path, start_with_any_name


def use_private_directory() -> None:
    """Put gsyncd's mount and ssh socket in a directory that is removed even after a SIGKILL."""
    tempfile.tempdir = tempfile.mkdtemp(prefix="gd2geo-", dir="/run")  # Socket paths are limited.
    reader, _open_until_exit = os.pipe()
    subprocess.Popen(
        ["sh", "-c", CLEAN_UP, "clean-up", tempfile.tempdir],
        stdin=reader,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        cwd="/",
        start_new_session=True,
    )
    os.close(reader)


class DataUnpickler(pickle.Unpickler):
    """Accepts only plain data, because an arbitrary pickle can run any code."""

    def find_class(self, module: str, name: str) -> Any:
        if (module, name) not in PLAIN_DATA:
            raise pickle.UnpicklingError(f"the primary sent a {module}.{name}, which is not data")
        return super().find_class(module, name)


def adjust_secondary() -> None:
    # gsyncd would create an unused file in glusterd's directory, which only root may write to.
    vars(import_module("argsupgrade"))["init_gsyncd_template_conf"] = lambda: None
    poll_quickly("resource", "inhibit")
    vars(import_module("repce"))["pickle"] = types.SimpleNamespace(
        dumps=pickle.dumps, load=lambda file: DataUnpickler(file).load()
    )


def adjust_check() -> None:
    """Replace the worker with a reader that uses the same login, mount and rsync."""
    name, size = sys.argv[2], int(sys.argv[3])
    sys.argv[1:4] = ["worker"]
    use_private_directory()
    vars(import_module("subcmds"))["subcmd_worker"] = lambda args: print(
        f"sha256={read_back(args, name, size)}", flush=True
    )


def read_back(args: Any, name: str, size: int) -> str:
    """Wait until the file has its size on the secondary. Return its digest, or what is wrong."""
    resource, config = import_module("resource"), import_module("gsyncdconfig")
    resource.Popen.init_errhandler()
    remote = resource.SSH(args.resource_remote, args.secondary.split("::")[1])
    remote.connect_remote()
    deadline = time.monotonic() + CHECK_S
    while getattr(found := remote.server.lstat(name), "st_size", None) != size:
        if time.monotonic() > deadline:
            return f"size {found.st_size}" if hasattr(found, "st_size") else "missing"
        time.sleep(POLL_S)
    ssh = [config.get("ssh-command"), config.get("ssh-options"), "-p", str(config.get("ssh-port"))]
    shell = " ".join([*ssh, *import_module("rconf").rconf.ssh_ctl_args])
    copy = Path(tempfile.gettempdir(), "copy")
    command = [config.get("rsync-command"), "--files-from=-", "-e", shell, remote.secondaryurl]
    subprocess.run([*command, f"{copy}/"], input=name.encode(), check=True)
    return hashlib.sha256((copy / name).read_bytes()).hexdigest()


def main() -> None:
    adjust_everywhere()
    adjustments = {
        "monitor": adjust_monitor,
        "worker": adjust_worker,
        "secondary": adjust_secondary,
        "check": adjust_check,
    }
    adjustments[sys.argv[1]]()
    import_module("gsyncd").main()


if __name__ == "__main__":
    main()
