"""Prints the options that the installed GlusterFS documents, as JSON.

The argument is the directory of the xlators.
Each entry is [name, default, description]. The texts come from the libraries of glusterfs-common.

This is a separate program that uses only the standard library. It follows C pointers, so a
GlusterFS whose memory layout differs from versions 10 and 11 may crash it.
"""

import ctypes
import itertools
import json
import sys
from collections.abc import Iterator
from ctypes import byref, c_char_p, c_uint32, c_void_p
from pathlib import Path

FIRST = b"cluster.lookup-unhashed\0"
UNDOCUMENTED = (1, 3)
XLATOR_KEYS = {b"auth.allow": b"auth.addr.*.allow", b"auth.reject": b"auth.addr.*.reject"}


class Entry(ctypes.Structure):
    """GlusterFS's `struct volopt_map_entry`."""

    _fields_ = (
        *((name, c_char_p) for name in ("key", "xlator", "option", "value")),
        *((name, c_uint32) for name in ("type", "flags", "op_version")),
        ("description", c_char_p),
        ("validate", c_void_p),
    )


def entries(library: Path) -> Iterator[Entry]:
    """Yield the entries of the option table.

    The table has no symbol. It is located by searching for a pointer to its first option's name.
    """
    ctypes.CDLL(str(library))
    name = address_of(FIRST, library, "r")
    table = address_of(bytes(c_void_p(name)), library, "rw")
    found = map(Entry.from_address, itertools.count(table, ctypes.sizeof(Entry)))
    return itertools.takewhile(lambda entry: entry.key, found)


def address_of(wanted: bytes, library: Path, access: str) -> int:
    for line in Path("/proc/self/maps").read_text().splitlines():
        span, mode, *_, path = line.split()
        if path == str(library) and mode.startswith(access):
            start, end = (int(number, 16) for number in span.split("-"))
            if (offset := ctypes.string_at(start, end - start).find(wanted)) >= 0:
                return start + offset
    raise SystemExit(
        f"cannot read option descriptions: the GlusterFS library {library} has no table of options"
    )


def described(core: ctypes.CDLL, entry: Entry) -> tuple[bytes | None, bytes | None] | None:
    """Return an option's default and description from its entry or from its xlator.

    Returns None if neither has them, for example because the xlator is not installed.
    """
    if entry.description:
        return entry.value, entry.description
    key = XLATOR_KEYS.get(entry.key) or entry.option or entry.key.partition(b".")[2]
    options = (c_void_p * 3)()  # volume_opt_list_t: next, previous, options
    options[0] = options[1] = ctypes.addressof(options)
    default, text = c_char_p(), c_char_p()
    if core.xlator_volopt_dynload(entry.xlator, byref(c_void_p()), options):
        return None
    if core.xlator_option_info_list(options, key.lstrip(b"!"), byref(default), byref(text)):
        return None
    return default.value, text.value


def main() -> None:
    directory = sys.argv[1]
    core = ctypes.CDLL("libglusterfs.so.0", ctypes.RTLD_GLOBAL)
    # This sets up the allocator and does not connect.
    ctypes.CDLL("libgfapi.so.0").glfs_new(b"help")
    found = [
        ["(null)" if text is None else text.decode() for text in (entry.key, *texts)]
        for entry in entries(Path(directory, "mgmt", "glusterd.so").resolve())
        if entry.type not in UNDOCUMENTED and (texts := described(core, entry))
    ]
    json.dump(found, sys.stdout)


if __name__ == "__main__":
    main()
