"""Describes the exit of a working brick or service that nobody has asked for.

A fatal signal and the kernel's lack of memory prove a fault. A bare SIGKILL may be deliberate.
An adopted process has no exit code that we can read, but a fatal signal leaves a trace in its log.
"""

import calendar
import contextlib
import re
import signal
import time
from pathlib import Path

from msgspec.structs import replace

from gd2raft.process import log_errors
from gd2raft.process.handle import Handle, describe_exit
from gd2raft.process.shared_process import Member
from gd2raft.process.specs import Crash

FATAL_SIGNALS = (signal.SIGSEGV, signal.SIGABRT, signal.SIGBUS, signal.SIGILL, signal.SIGFPE)
STARTING_S = 10.0
"""A process that exits within this time has failed to start, which is not a crash."""
VMSTAT = Path("/proc/vmstat")
_TRACE_BYTES = 16 * 1024
_TRACE = re.compile(r"signal received: (\d+)\ntime of crash: \n([-\d]{10} [:\d]{8})")
_STARTED = "Started running"
_SHUTTING_DOWN = "received signum (15), shutting down"
"""GlusterFS sometimes crashes while it exits, which harms nobody."""
_EXIT_S = 10.0
"""A process that has logged its shutdown exits within this time."""


def memory_kills() -> int:
    """Return how many processes the kernel has killed for lack of memory since the boot."""
    with contextlib.suppress(OSError):
        if found := re.search(r"^oom_kill (\d+)$", VMSTAT.read_text(), re.MULTILINE):
            return int(found[1])
    return 0


def of_exit(
    key: str, handle: Handle | Member, ran_s: float, kills_before: int, log_offset: int
) -> Crash | None:
    """Return the crash that has just ended a process, or None if that was no crash.

    `kills_before` is the result of `memory_kills` from when the process came online. `log_offset`
    is the size of its log when it was started or adopted.
    """
    process = handle.process.handle if isinstance(handle, Member) else handle
    code = handle.exit_code
    log_file = handle.line.log_file
    crash = Crash(key, time.time(), handle.pid, describe_exit(code), log_file, is_proven=False)
    if process.hang:
        cause = f"killed by the daemon, because {process.hang}"
        return replace(crash, cause=cause, is_proven=process.has_crashed)
    if process.was_killed_by_us:
        return None
    run = log_errors.tail_since(log_file, log_offset).rpartition(_STARTED)[2]
    if code is not None and -code in FATAL_SIGNALS:
        return None if _SHUTTING_DOWN in run else replace(crash, is_proven=True)
    if code is None and _SHUTTING_DOWN not in run and (logged := _last_in(key, log_file, run)):
        return replace(crash, cause=logged.cause, is_proven=True)
    if code not in (None, -signal.SIGKILL):
        return None if ran_s < STARTING_S or handle.line.foreign else crash
    if process.ended and memory_kills() > kills_before:
        cause = f"{crash.cause}, probably because the machine ran out of memory"
        return replace(crash, cause=cause, is_proven=True)
    return crash


def in_log(key: str, log_file: str, end: int) -> Crash | None:
    """Return the crash with which the log ends at the offset `end`, unless it was shutting down.

    No daemon knows where that run began, and a quiet log has no line for its start. An earlier
    run's shutdown is therefore recognized by its time.
    """
    text = log_errors.text_before(log_file, end, _TRACE_BYTES).rpartition(_STARTED)[2]
    crash = _last_in(key, log_file, text)
    shutdowns = log_errors.times_in(text, re.escape(_SHUTTING_DOWN))
    if crash is None or any(at > crash.at - _EXIT_S for at in shutdowns):
        return None
    return crash


def _last_in(key: str, log_file: str, text: str) -> Crash | None:
    """Return the crash of the last backtrace in a part of a log."""
    if not (traces := list(_TRACE.finditer(text))):
        return None
    trace = traces[-1]
    try:
        second = calendar.timegm(time.strptime(trace[2], "%Y-%m-%d %H:%M:%S"))
    except ValueError:
        return None
    # The trace has whole seconds, which could date it before the previous crash.
    fractions = re.findall(rf"^\[{trace[2]}(\.\d+)", text[: trace.start()], re.MULTILINE)
    at = second + max(map(float, fractions), default=0.0)
    return Crash(key, at, 0, describe_exit(-int(trace[1])), log_file, is_proven=True)
