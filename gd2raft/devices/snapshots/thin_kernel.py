"""Reads what the kernel knows about an active thin volume. Unlike `lvs`, this scans no disks."""

import fcntl
import re
import struct
from pathlib import Path
from typing import NamedTuple

from gd2raft.devices.lvm_watch import FULL_PERCENT
from gd2raft.process.disk_calls import DISKS

CONTROL = "/dev/mapper/control"
TABLE_STATUS, NO_FLUSH = 0xC138FD0C, 1 << 11
"""The ioctl of <linux/dm-ioctl.h> behind `dmsetup status --noflush`, and its flag."""
BUFFER_BYTES = 1024  # With a larger buffer, fcntl.ioctl would block all threads.
STATUS_S = 2.0

# These are struct dm_ioctl with only its version, sizes, flags and name, and struct dm_target_spec.
_HEADER, _TARGET = struct.Struct("=I8xII8xI16x128s136x"), struct.Struct("=QQ8x16s")

_NAME = re.compile(r"((?:[^-]|--)+)-((?:[^-]|--)+)")
_UUID = re.compile(r"LVM-(.{6})(.{4})(.{4})(.{4})(.{4})(.{4})(.{6}).{32}")
_HEALTHY = re.compile(r"\d+ \d+ thin-pool \d+ (\d+)/(\d+) (\d+)/(\d+) \S+ rw \S+ \S+ -(?: .*)?")


class ActiveThin(NamedTuple):
    """A thin volume. `pool` is the device-mapper name of its pool."""

    group_uuid: str
    group: str
    name: str
    pool: str


def find(device: str) -> ActiveThin | None:
    """Return the thin volume with this MAJOR:MINOR, or None if the device is anything else."""
    top = Path("/sys/dev/block", device)
    try:
        name, uuid = _identity(top)
        below = [_identity(each) for each in (top / "slaves").iterdir()]
    except OSError:
        return None
    names, group_uuid = _NAME.fullmatch(name), _UUID.fullmatch(uuid)
    if not (names and group_uuid and len(below) == 1 and below[0][1].endswith("-tpool")):
        return None
    group, volume = (each.replace("--", "-") for each in names.groups())
    return ActiveThin("-".join(group_uuid.groups()), group, volume, below[0][0])


def _identity(device: Path) -> tuple[str, str]:
    return (device / "dm/name").read_text().strip(), (device / "dm/uuid").read_text().strip()


async def has_room(pool: str) -> bool:
    """Return whether the pool is known to be healthy and not close to full."""
    try:
        return shows_room(await DISKS.run(pool, _status, pool, timeout_s=STATUS_S))
    except OSError:  # This includes the timeout.
        return False


def _status(name: str) -> str:
    """Return the status line of a device with one target, as `dmsetup status` prints it."""
    buffer = bytearray(BUFFER_BYTES)
    _HEADER.pack_into(buffer, 0, 4, BUFFER_BYTES, _HEADER.size, NO_FLUSH, name.encode())
    with open(CONTROL, "r+b", buffering=0) as control:
        fcntl.ioctl(control.fileno(), TABLE_STATUS, buffer)
    target = buffer[_HEADER.unpack_from(buffer)[2] :]
    start, length, kind = _TARGET.unpack_from(target)
    kind, details = (text.partition(b"\0")[0].decode() for text in (kind, target[_TARGET.size :]))
    return f"{start} {length} {kind} {details}"


def shows_room(status: str) -> bool:
    """Interpret the status line of a thin pool (the kernel's thin-provisioning.rst).

    >>> line = "0 2048 thin-pool 1 10/100 {}/100 - {} discard_passdown queue_if_no_space {} 16"
    >>> cases = (79, "rw", "-"), (80, "rw", "-"), (1, "ro", "-"), (1, "rw", "needs_check")
    >>> [shows_room(line.format(*case)) for case in cases], shows_room("0 2048 thin-pool Fail")
    ([True, False, False, False], False)
    """
    if (found := _HEALTHY.fullmatch(status.strip())) is None:
        return False
    metadata, metadata_total, data, data_total = map(int, found.groups())
    return 100 * max(metadata / metadata_total, data / data_total) < FULL_PERCENT
