"""Compares the pool's records of its devices with the contents of the disks.

The records are `GET /v1/devices` and `GET /v1/volumes`. The disks are the image files in the
devices' directories, the peers' mount tables, and the kernel's loop devices, which show the file
behind each mount. This file must not know which commands ran.
"""

import contextlib
import os
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from bench.rig.namespaces import Host

LOOPS = Path("/sys/block")


class Disk(NamedTuple):
    """A device's directory.

    `images` maps file names to sizes in bytes. `mounts` maps mount points to their backing files.
    """

    images: Mapping[str, int]
    mounts: Mapping[str, str]


def backing_files() -> dict[str, str]:
    """/dev/loopN -> its file, of the whole machine."""
    found = {}
    for path in LOOPS.glob("loop*/loop/backing_file"):
        with contextlib.suppress(OSError):
            found[f"/dev/{path.parent.parent.name}"] = path.read_text().strip()
    return found


def look(host: Host, directories: Iterable[Path]) -> dict[str, Disk]:
    """Return the contents of each device directory of one host.

    A mount whose file is in none of them is listed under "".
    """
    backing, table = (
        backing_files(),
        [line.split() for line in Path(f"/proc/{host.pid}/mounts").read_text().splitlines()],
    )
    mounts = {
        point: backing.get(source, "nothing")
        for source, point, *_ in table
        if source.startswith("/dev/loop")
    }
    ours = {point: file for point, file in mounts.items() if point.startswith(f"{host.directory}/")}
    found = {
        str(directory): Disk(
            {e.name: e.stat().st_size for e in os.scandir(directory) if ".img" in e.name},
            {point: file for point, file in ours.items() if Path(file).parent == directory},
        )
        for directory in directories
    }
    known = {point for disk in found.values() for point in disk.mounts}
    return {
        **found,
        "": Disk({}, {point: file for point, file in ours.items() if point not in known}),
    }


def loops_below(directory: Path) -> list[str]:
    """List the files below the directory that loop devices hold, including deleted ones."""
    return sorted(file for file in backing_files().values() if file.startswith(f"{directory}/"))


def sums(devices: Sequence[Mapping[str, Any]]) -> list[str]:
    """List the inconsistencies within the records, which must be consistent at all times."""
    found = []
    for device in devices:
        size, taken = device["size"], sum(brick["taken"] for brick in device["bricks"])
        if (
            size["used"] != taken
            or size["free"] != size["capacity"] - taken
            or taken > size["capacity"]
        ):
            found.append(
                f"{name_of(device)}: {size['capacity']} bytes, bricks have {taken}, used {size['used']}, free {size['free']}"
            )
    counts = Counter(brick["id"] for device in devices for brick in device["bricks"])
    return [
        *found,
        *(f"brick {brick} has space twice" for brick, times in counts.items() if times > 1),
    ]


def differences(
    devices: Sequence[Mapping[str, Any]],
    volumes: Sequence[Mapping[str, Any]],
    disks: Mapping[str, Mapping[str, Disk]],
) -> list[str]:
    """List the differences between the records, volumes and disks of an idle pool.

    The disks are given by host and directory.
    """
    found = sums(devices)
    for device in devices:
        found += [
            f"{name_of(device)}: {text}"
            for text in _of_device(device, disks[device["host"]][device["device"]])
        ]
    for host, directories in disks.items():
        found += [
            f"{host}: {point} is a mount of {file}, which is no device's"
            for point, file in directories[""].mounts.items()
        ]
    allocated = {
        (d["peer-id"], b["path"]): (b["volume"], b["size"]) for d in devices for b in d["bricks"]
    }
    served = {
        (b["peer-id"], b["path"]): v["name"]
        for v in volumes
        for s in v["subvols"]
        for b in s["bricks"]
    }
    found += [
        f"brick {path} of volume {served[peer, path]} has no space"
        for peer, path in served.keys() - allocated.keys()
    ]
    found += [
        f"space of {path} is held for {allocated[peer, path][0]}, which has no such brick"
        for peer, path in allocated.keys() - served.keys()
    ]
    return found + [
        f"space of {path} is allocated for {allocated[peer, path][0]}, but is volume {name}'s"
        for (peer, path), name in served.items()
        if (peer, path) in allocated and allocated[peer, path][0] != name
    ]


def _of_device(device: Mapping[str, Any], disk: Disk) -> Iterator[str]:
    allocated = {f"{brick['id'].replace('-', '')}.img": brick for brick in device["bricks"]}
    yield from (
        f"{name} is on the disk and not in the records"
        for name in disk.images.keys() - allocated.keys()
    )
    yield from (
        f"{name} is in the records and not on the disk"
        for name in allocated.keys() - disk.images.keys()
    )
    for name in allocated.keys() & disk.images.keys():
        if disk.images[name] != allocated[name]["taken"]:
            yield f"{name} has {disk.images[name]} bytes, the records say {allocated[name]['taken']}"
    wanted = {
        brick["path"].rpartition("/")[0]: f"{device['device']}/{name}"
        for name, brick in allocated.items()
    }
    for point in wanted.keys() | disk.mounts.keys():
        if wanted.get(point) != disk.mounts.get(point):
            yield f"{point} should be a mount of {wanted.get(point, 'nothing')}, and is one of {disk.mounts.get(point, 'nothing')}"


def name_of(device: Mapping[str, Any]) -> str:
    return f"{device['host']}:{device['device']}"
