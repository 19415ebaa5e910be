"""Makes the system calls for pidfds, which some builds of Python lack, such as conda-forge's."""

import ctypes
import os

P_PIDFD = 3
"""The id type for os.waitid(), from <linux/wait.h>."""
SEND_SIGNAL, OPEN, GET_FD = 424, 434, 438
"""The system call numbers, which are the same on every architecture that Debian supports."""


def pidfd_open(pid: int) -> int:
    """Open a pidfd. Raises OSError, with ESRCH if there is no such process."""
    return _call(OPEN, pid, 0)


def pidfd_send_signal(pidfd: int, number: int) -> None:
    """Send a signal, or 0 to test for liveness. Raises ProcessLookupError after an exit."""
    _call(SEND_SIGNAL, pidfd, number, None, 0)


def pidfd_getfd(pidfd: int, descriptor: int) -> int:
    """Duplicate a descriptor of the process. Both then share their offset and their flags."""
    return _call(GET_FD, pidfd, descriptor, 0)


def _call(number: int, *arguments: int | None) -> int:
    words = [ctypes.c_long(number), *(ctypes.c_void_p(argument) for argument in arguments)]
    if (found := int(ctypes.CDLL(None, use_errno=True).syscall(*words))) < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return found
