"""Creates files that exist only in memory, for programs and libraries that insist on a path."""

import ctypes
import os

_CLOSE_ON_EXEC = 1


def memory_file(name: str) -> int:
    """Return the descriptor of a new, empty file. Raises OSError.

    This calls the C library, because some builds of Python lack os.memfd_create.
    """
    libc = ctypes.CDLL(None, use_errno=True)
    if (descriptor := int(libc.memfd_create(name.encode(), _CLOSE_ON_EXEC))) < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return descriptor
