"""Tells a failed disk from one that is merely not mounted."""

import errno
import os

FAILURES = (errno.EIO, errno.EUCLEAN, errno.EBADMSG, errno.ENXIO, errno.ENODEV)
"""The errors of a dead device, and of a file system that is corrupt or has shut down."""


def failure_of(brick: str) -> str:
    """Return the error with which the brick's disk fails, or "" if it responds. This blocks."""
    try:
        os.stat(f"{brick}/.glusterfs")
        os.listxattr(brick)
    except OSError as error:
        if error.errno in FAILURES:
            return os.strerror(error.errno)
    return ""
