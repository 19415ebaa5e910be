"""Reads information about glusterfs and glusterfsd processes from /proc.

These functions never raise for a process that has exited, and they do not depend on specs. They
block briefly, so call those that scan several processes in a thread.
"""

import contextlib
import os
import re
import time
from collections.abc import Collection, Container, Iterable, Iterator
from pathlib import Path

from gd2raft.process.command_line import CommandLine, parse_command_line

_CMDLINE_BYTES_MAX = 1 << 17
_PID_FILE_BYTES_MAX = 32
_LISTENING = "0A"


def command_line_of(pid: int) -> CommandLine | None:
    """Return the command line of a live glusterfs or glusterfsd of our user, or else None.

    The owner matters because any user can start a program with that name and our paths, and it
    would then be given a brick's clients.
    """
    try:
        if os.stat(f"/proc/{pid}").st_uid != os.geteuid():
            return None
    except OSError:
        return None
    arguments = arguments_of(pid)
    return parse_command_line(arguments) if arguments else None


def xlators_of(pid: int) -> set[str]:
    """Return the types of the xlators that the process has loaded, such as "storage/posix"."""
    try:
        maps = Path(f"/proc/{pid}/maps").read_bytes()
    except OSError:
        return set()
    return {name.decode() for name in re.findall(rb"/xlator/([\w/-]+)\.so", maps)}


def running(skipped: Container[int] = ()) -> Iterator[tuple[int, CommandLine]]:
    """Yield every glusterfs and glusterfsd of our user, whichever daemon started it."""
    for name in os.listdir("/proc"):
        if (
            name.isascii()
            and name.isdigit()
            and int(name) not in skipped
            and _may_be_gluster(name)
            and (line := command_line_of(int(name)))
        ):
            yield int(name), line


def _may_be_gluster(pid: str) -> bool:
    """Check the process name that the kernel keeps, as a quick filter.

    Command lines are in each process's own memory, and reading thousands takes a tenth of a second.
    """
    try:
        descriptor = os.open(f"/proc/{pid}/comm", os.O_RDONLY | os.O_CLOEXEC)
    except OSError:
        return False
    try:
        return os.read(descriptor, 16).startswith(b"glusterfs")
    except OSError:  # The process has exited.
        return False
    finally:
        os.close(descriptor)


def bricks() -> Iterator[tuple[int, CommandLine]]:
    """Yield the processes that serve a brick."""
    return ((pid, line) for pid, line in running() if line.brick_name.startswith("/"))


def pids_of_pid_file(pid_file: str, skipped: Container[int]) -> list[int]:
    """Return the processes that were started with this pid file, apart from the `skipped` ones.

    The file's content is only a hint, because it may be missing, corrupt or name another process.
    """
    claimed = read_pid_file(pid_file)
    if claimed and (line := command_line_of(claimed)) and line.pid_file == pid_file:
        return [] if claimed in skipped else [claimed]
    return [pid for pid, line in running(skipped) if line.pid_file == pid_file]


def read_pid_file(path: str) -> int:
    """Return the pid in the file, or 0 if the file is missing or invalid."""
    text = _read(path, _PID_FILE_BYTES_MAX).strip()
    return int(text) if text.isdigit() and len(text) <= 10 else 0


def bytes_read(pid: int) -> int | None:
    """Return how much the process has read from files and sockets, or None if that is unknown."""
    found = re.match(rb"rchar: (\d+)", _read(f"/proc/{pid}/io", 64))
    return int(found[1]) if found else None


def open_files(pid: int, numbers: Iterable[str] | None = None) -> dict[str, str]:
    """Return the path of each open file by its descriptor, for all descriptors or these."""
    found = {}
    with contextlib.suppress(OSError):
        directory = os.open(f"/proc/{pid}/fd", os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
        try:
            for number in os.listdir(directory) if numbers is None else numbers:
                try:
                    found[number] = os.readlink(number, dir_fd=directory)
                except OSError:
                    continue
        finally:
            os.close(directory)
    return found


def descriptors_of(pid: int, path: str, numbers: Iterable[str] | None = None) -> list[str]:
    """Return the descriptors through which the process has this file open, even if deleted."""
    names = path, f"{path} (deleted)"
    return [number for number, name in open_files(pid, numbers).items() if name in names]


def is_suspended(pid: int) -> bool:
    """Return whether a signal or a debugger has stopped the process."""
    return _read(f"/proc/{pid}/stat", 128).rpartition(b") ")[2][:1] in (b"T", b"t")


def is_dumping_core(pid: int) -> bool:
    statuses = _thread_statuses(pid)  # A main thread that has exited has no such line.
    return any(re.search(rb"^CoreDumping:\s*1", status, re.MULTILINE) for status in statuses)


def handles_one_of(pid: int, signals: Collection[int]) -> bool:
    """Return whether a thread runs the handler of one of these signals, which blocks that signal.

    A helper thread that blocks all of them does not count.
    """
    wanted = sum(1 << (number - 1) for number in signals)
    for status in _thread_statuses(pid):
        found = re.search(rb"^SigBlk:\s*(\w+)", status, re.MULTILINE)
        if found and int(found[1], 16) & wanted not in (0, wanted):
            return True
    return False


def _thread_statuses(pid: int) -> Iterator[bytes]:
    with contextlib.suppress(OSError):
        for thread in os.listdir(f"/proc/{pid}/task"):
            yield _read(f"/proc/{pid}/task/{thread}/status", 4096)


def waits_for_disk(thread: int) -> bool:
    """Return whether a thread, or a process's main thread, is in an uninterruptible sleep."""
    return _read(f"/proc/{thread}/stat", 128).rpartition(b") ")[2][:1] == b"D"


def thread_names(pid: int) -> list[str]:
    with contextlib.suppress(OSError):
        names = (
            _read(f"/proc/{pid}/task/{each}/comm", 32) for each in os.listdir(f"/proc/{pid}/task")
        )
        return [name.decode(errors="replace").strip() for name in names]
    return []


def sockets_of(pid: int) -> set[int]:
    """Return the inodes of the process's sockets, even if only some of its threads are left."""
    with contextlib.suppress(OSError):
        for thread in os.listdir(f"/proc/{pid}/task"):
            found = set(map(int, _socket_inodes(int(thread))))
            if found and open_files(int(thread)):  # Otherwise it exited while it was being read.
                return found
    return set()


def started_at(pid: int) -> int | None:
    """Return the clock tick of a process's start, which tells it from others with the same pid."""
    fields = _read(f"/proc/{pid}/stat", 1024).rpartition(b") ")[2].split()
    return int(fields[19]) if len(fields) > 19 else None


def start_time(pid: int) -> float:
    """Return when a process started, in epoch seconds. Raises OSError if it has exited."""
    if (tick := started_at(pid)) is None:
        raise ProcessLookupError(f"process {pid} has exited")
    age_s = time.clock_gettime(time.CLOCK_BOOTTIME) - tick / os.sysconf("SC_CLK_TCK")
    return time.time() - age_s


def arguments_of(pid: int) -> list[str]:
    """Return the command line of any user's process."""
    data = _read(f"/proc/{pid}/cmdline", _CMDLINE_BYTES_MAX)
    return [os.fsdecode(word) for word in data.split(b"\0")[:-1]]


def listens(pid: int, port: int) -> bool:
    """Return whether the process listens on this TCP port on any address."""
    return bool(inodes := _listening_inodes(pid, port)) and any(
        inode in inodes for inode in _socket_inodes(pid)
    )


def _listening_inodes(pid: int, port: int) -> set[bytes]:
    rows: Iterable[list[bytes]] = (
        line.split()
        for table in ("tcp", "tcp6")
        for line in _read(f"/proc/{pid}/net/{table}", 1 << 26).splitlines()[1:]
    )
    wanted = f"{port:04X}".encode()
    return {
        row[9]
        for row in rows
        if len(row) > 9 and row[3] == _LISTENING.encode() and row[1].rpartition(b":")[2] == wanted
    }


def _socket_inodes(pid: int) -> Iterator[bytes]:
    return (name[8:-1].encode() for name in open_files(pid).values() if name.startswith("socket:["))


def _read(path: str, bytes_max: int) -> bytes:
    try:
        with open(path, "rb") as file:
            return file.read(bytes_max)
    except OSError:
        return b""
