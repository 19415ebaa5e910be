"""Gives the daemon a second name, so that both `pidof glusterd` and `pidof gd2raft` find it.

pidof compares the part of the first argument that follows its last slash. If that argument contains
a space, pidof also compares the kernel's name for the process, which is the only one that pgrep and
killall use. The first argument therefore becomes "NAME as /OTHER".
"""

import contextlib
from pathlib import Path

OWN, GLUSTERD = "gd2raft", "glusterd"
_ARGUMENTS = slice(45, 47)
"""The positions of arg_start and arg_end among the fields of /proc/PID/stat after the name."""


def add_glusterd() -> None:
    """Let pidof find this process as glusterd too, unless that is already its name."""
    with contextlib.suppress(OSError):
        if Path("/proc/self/comm").read_text().strip() != GLUSTERD:
            _rename(OWN, GLUSTERD)


def become_glusterd() -> None:
    """Take the name glusterd, for pgrep and killall as well."""
    with contextlib.suppress(OSError):
        _rename(GLUSTERD, OWN)


def is_gd2raft(first_argument: str) -> bool:
    """Return whether a process named glusterd is really this daemon."""
    return first_argument == _title(GLUSTERD, OWN)


def _title(name: str, other: str) -> str:
    return f"{name} as /{other}"


def _rename(name: str, other: str) -> None:
    """Overwrite the interpreter's path in the process's arguments. Python has its own copy."""
    fields = Path("/proc/self/stat").read_bytes().rpartition(b")")[2].split()
    start, end = map(int, fields[_ARGUMENTS])
    words = Path("/proc/self/cmdline").read_bytes().rstrip(b"\0").split(b"\0")
    words[0] = _title(name, other).encode()
    while words and len(b"\0".join(words)) >= end - start:
        del words[min(1, len(words) - 1)]  # The script's path makes room first.
    if words:
        with open("/proc/self/mem", "r+b", buffering=0) as memory:
            memory.seek(start)
            memory.write(b"\0".join(words).ljust(end - start, b"\0"))
        Path("/proc/self/comm").write_text(name)
