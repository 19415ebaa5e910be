"""Decides whether a brick or service was stopped on purpose, or failed.

GlusterFS shuts down in an orderly way on SIGTERM and SIGINT, and `gf_attach -d` makes a brick send
itself SIGTERM. The exit code shows this for our own children. An adopted process has no exit code
that we can read, but it leaves a line in its log, and a brick also signs out of the port mapper.
"""

import signal

from gd2raft.process import log_errors
from gd2raft.process.handle import Handle
from gd2raft.process.recent_exits import RecentExits
from gd2raft.process.shared_process import Member

STOPPED = "it was stopped with a signal or gf_attach, and is not restarted automatically"
_SIGNALS = (signal.SIGTERM, signal.SIGINT)
_SHUTTING_DOWN = r"received signum \((?:15|2)\), shutting down"
_SHUTTING_DOWN_S = 5.0
"""Another process may have written older lines to the same log, so they are ignored.

The same applies to lines from before the exit of another process with that log.
"""
_DISK_FAILED = "health-check failed, going down"
_DISK_FAILED_S = (29.0, 70.0)
"""A brick sends itself SIGTERM 30 s after it has logged that its disk failed.

In a shared process it is detached at once instead.
"""


def was_stopped(
    handle: Handle | Member, log_offset: int, exits: RecentExits, *, signed_out: bool
) -> bool:
    """Return whether somebody asked the process to exit. Call this as soon as it has exited."""
    log_file, code = handle.line.log_file, handle.exit_code
    if handle.line.foreign:
        return False
    detached = isinstance(handle, Member) and handle.detached
    if detached:
        asked = True
    elif code is None:
        ages = log_errors.ages_of(_SHUTTING_DOWN, log_file, log_offset)
        age_max_s = min(_SHUTTING_DOWN_S, exits.since_another_s(log_file, handle.pid))
        asked = signed_out or any(age_s <= age_max_s for age_s in ages)
    else:
        # stop-all-gluster-processes.sh follows up with SIGKILL if a brick is slow to exit.
        asked = abs(code) in _SIGNALS or (signed_out and code == -signal.SIGKILL)
    if not asked:
        return False
    first_s, last_s = _DISK_FAILED_S
    if detached:
        first_s = 0.0
    ages = log_errors.ages_of(_DISK_FAILED, log_file, log_offset)
    return not any(first_s <= age_s <= last_s for age_s in ages)
