"""An ioctl that lets the daemon's other threads run.

`fcntl.ioctl` keeps Python's global lock if its buffer is larger than 1024 bytes. The whole daemon
then stops for as long as the disk takes, whichever thread has made the call.
"""

import ctypes
import os

_libc = ctypes.CDLL(None, use_errno=True)


def ioctl(descriptor: int, request: int, buffer: bytearray) -> None:
    """Pass `buffer` to the kernel, which may change it. Raises OSError."""
    shared = (ctypes.c_char * len(buffer)).from_buffer(buffer)
    if _libc.ioctl(descriptor, ctypes.c_ulong(request), shared) < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
