"""Binds the calls of libgfapi that address files by gfid, which no Python package offers.

All calls block, and raise OSError.
"""

import contextlib
import ctypes
import errno
import functools
import os
import struct
import uuid
from collections.abc import Iterator

from gd2raft.memory_files import memory_file
from gd2raft.sunrpc.brick_files import MIGRATION_PID, Status

LOG_ERRORS = 4
VALUE_BYTES_MAX = 64 << 10
SET_MODE = 0x1
SET_OWNER = 0x6
SET_TIMES = 0x30
STAT_LAYOUTS = {"x86_64": "24xIII36xqqqq40x", "aarch64": "16xI4xII40xqqqq40x"}
"""The positions of the mode, the owner and the times in `struct stat`."""
_RETURN_POINTERS = ("new", "h_create_from_handle", "h_lookupat", "h_open")


@functools.cache
def _library() -> ctypes.CDLL:
    library = ctypes.CDLL("libgfapi.so.0", mode=ctypes.RTLD_GLOBAL, use_errno=True)
    for name in _RETURN_POINTERS:
        getattr(library, f"glfs_{name}").restype = ctypes.c_void_p
    return library


def _call(name: str, *arguments: object) -> int:
    wide = (ctypes.c_long(each) if isinstance(each, int) else each for each in arguments)
    result: int | None = getattr(_library(), f"glfs_{name}")(*wide)
    if result is None or result < 0:
        raise OSError(ctypes.get_errno(), f"{os.strerror(ctypes.get_errno())} (glfs_{name})")
    return result


def _call_as_migration(name: str, fs: int, *arguments: object) -> int:
    """Make a call with the migration's pid. libgfapi keeps the pid for each thread separately."""
    _call("setfspid", fs, MIGRATION_PID)
    return _call(name, fs, *arguments)


class Graph:
    """A client of some bricks. It lasts until the process exits."""

    def __init__(self, volfile: str) -> None:
        self._fs = _call("new", b"migration")
        with open(memory_file("volfile"), "wb", buffering=0) as file:  # It has passwords.
            file.write(os.fsencode(volfile))
            _call("set_volfile", self._fs, b"/proc/self/fd/%d" % file.fileno())
            _call("set_logging", self._fs, b"/dev/stderr", LOG_ERRORS)
            _call_as_migration("init", self._fs)

    def file(self, gfid: str) -> File:
        handle = uuid.UUID(gfid).bytes
        created = _call_as_migration("h_create_from_handle", self._fs, handle, len(handle), None)
        return File(self._fs, created)


class File(contextlib.AbstractContextManager["File"]):
    """A file or directory, which the graph forgets at the end of the `with` block."""

    def __init__(self, fs: int, handle: int) -> None:
        self._fs = fs
        self._handle = handle

    def __exit__(self, *_: object) -> None:
        _call("h_close", self._handle)

    def _call(self, name: str, *arguments: object) -> int:
        return _call_as_migration(f"h_{name}", self._fs, self._handle, *arguments)

    @property
    def gfid(self) -> str:
        found = ctypes.create_string_buffer(16)
        _call("h_extract_handle", self._handle, found, len(found))
        return str(uuid.UUID(bytes=found.raw))

    def look_up(self, name: bytes) -> File:
        return File(self._fs, self._call("lookupat", name, None, 0))

    def link(self, directory: File, name: bytes) -> None:
        self._call("link", directory._handle, name)

    def unlink(self, name: bytes) -> None:
        self._call("unlink", name)

    def truncate(self, size: int) -> None:
        self._call("truncate", size)

    def set_status(self, status: Status, which: int) -> None:
        times = (*divmod(status.atime_ns, 10**9), *divmod(status.mtime_ns, 10**9))
        layout = STAT_LAYOUTS[os.uname().machine]
        packed = struct.pack(layout, status.mode, status.uid, status.gid, *times)
        self._call("setattrs", packed, which)

    def attribute_names(self) -> set[str]:
        return set(os.fsdecode(self.attribute("")).split("\0")) - {""}

    def attribute(self, key: str) -> bytes:
        value = ctypes.create_string_buffer(VALUE_BYTES_MAX)
        size = self._call("getxattrs", os.fsencode(key) or None, value, VALUE_BYTES_MAX)
        return ctypes.string_at(value, size)

    def set_attribute(self, key: str, value: bytes) -> None:
        self._call("setxattrs", os.fsencode(key), value, len(value), 0)

    def remove_attribute(self, key: str) -> None:
        try:
            self._call("removexattrs", os.fsencode(key))
        except OSError as error:
            if error.errno != errno.ENODATA:
                raise

    @contextlib.contextmanager
    def opened(self, flags: int) -> Iterator[OpenFile]:
        descriptor = self._call("open", flags)
        try:
            yield OpenFile(descriptor)
        finally:
            with contextlib.suppress(OSError):  # These graphs delay no write, and so no error.
                _call("close", descriptor)


class OpenFile:
    """Only the thread that opened the file may use it, because that thread has the pid."""

    def __init__(self, descriptor: int) -> None:
        self._descriptor = descriptor

    def read(self, offset: int, size: int) -> bytes:
        data = ctypes.create_string_buffer(size)
        if _call("pread", self._descriptor, data, size, offset, 0, None) != size:
            raise OSError(errno.EIO, "a brick has read only a part of the data")
        return data.raw

    def truncate(self, size: int) -> None:
        _call("ftruncate", self._descriptor, size, None, None)

    def write(self, offset: int, data: bytes) -> None:
        if _call("pwrite", self._descriptor, data, len(data), offset, 0, None, None) != len(data):
            raise OSError(errno.EIO, "a brick has written only a part of the data")
