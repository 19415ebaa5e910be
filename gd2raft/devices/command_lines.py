"""The command lines that create, mount and remove bricks. This module does not run them.

XFS and LVM are configured as in heketi: 512-byte inodes, 8 KiB directory blocks, no limit on the
inode space of arbiters, one volume group per device and one thin pool per brick. Unlike
heketi's, the pools have no metadata spare, so a brick uses exactly the space in its record.
"""

from collections.abc import Iterable, Sequence

from gd2raft.commands.step_kinds import MakeStorage
from gd2raft.devices.run_command import Words
from gd2raft.process import mount_commands

MOUNT_OPTIONS = "rw,inode64,noatime,nouuid,wsync"
"""nouuid is needed because a clone's file system has the same UUID as its source. For wsync, see
durable_names.py.
"""
LVM_METADATA, LVM_ALIGNMENT, LVM_EXTENT, THIN_CHUNK = "128M", "256K", "4M", "256K"
KIB = 1024


def mkfs(target: str, *, arbiter: bool) -> Words:
    """
    >>> " ".join(mkfs("/f", arbiter=True))
    'mkfs.xfs -q -f -i size=512,maxpct=100 -n size=8192 /f'
    """
    return (
        "mkfs.xfs",
        "-q",
        "-f",
        "-i",
        "size=512,maxpct=100" if arbiter else "size=512",
        "-n",
        "size=8192",
        target,
    )


def flush(directory: str) -> Words:
    return ("sync", "-f", directory)


def grow(fstype: str, device: str, mount: str) -> Words:
    """Return the command that makes a mounted file system fill its device, or () if unknown."""
    if fstype == "xfs":
        return ("xfs_growfs", "-d", mount)
    return ("resize2fs", device) if fstype in ("ext3", "ext4") else ()


def umount(mount: str) -> Words:
    return ("umount", mount)


# Loop devices


def image(part: MakeStorage) -> str:
    return f"{part.device_path}/{part.brick}.img"


def loop_mount(part: MakeStorage) -> Words:
    return (*image_mount(image(part)), part.mount)


def loop_reread_size(device: str) -> Words:
    return ("losetup", "--set-capacity", device)


def image_mount(path: str) -> Words:
    """Return the mount command without its directory. The unmount releases the loop device."""
    return mount_commands.of_disk("xfs", path, ["loop", *MOUNT_OPTIONS.split(",")])


# LVM


def group(device: str) -> str:
    return f"vg_{device}"


def thin_volume(part: MakeStorage) -> str:
    return f"brick_{part.brick}"


def thin_pool(part: MakeStorage) -> str:
    return f"tp_{part.brick}"


def mapped(part: MakeStorage) -> str:
    return f"/dev/mapper/{group(part.device)}-{thin_volume(part)}"


def lvm_change(program: str, *arguments: str) -> Words:
    """Return a command that changes logical volumes.

    By default, LVM archives the whole group's metadata in /etc at each change and keeps it for 30
    days, so a snapshot schedule would fill the root file system.

    >>> " ".join(lvm_change("lvremove", "-f", "vg/lv"))
    'lvm lvremove -qq --autobackup n -f vg/lv'
    """
    return ("lvm", program, "-qq", "--autobackup", "n", *arguments)


def lvm_set_up(device: str, disk: str) -> tuple[Words, ...]:
    return (
        (
            "lvm",
            "pvcreate",
            "-qq",
            f"--metadatasize={LVM_METADATA}",
            f"--dataalignment={LVM_ALIGNMENT}",
            disk,
        ),
        (
            "lvm",
            "vgcreate",
            "-qq",
            f"--physicalextentsize={LVM_EXTENT}",
            group(device),
            disk,
        ),
    )


def lvm_drop(device: str, disks: Sequence[str]) -> tuple[Words, ...]:
    """Return the commands that remove the group. LVM refuses if it has a logical volume."""
    return (("lvm", "vgremove", "-qq", group(device)), ("lvm", "pvremove", "-qq", *disks))


def lvm_grow(disks: Sequence[str]) -> Words:
    """Return the command that extends the volume group after its disks have grown."""
    return ("lvm", "pvresize", "-qq", *disks)


def lvm_report(program: str, columns: Iterable[str], devices: Iterable[str] | None) -> Words:
    """Return the pvs or lvs command that describes these devices, or all groups for None.

    Absent devices are left out. Without -qq, LVM can print notices inside the JSON.

    >>> lvm_report("lvs", ["lv_name"], None)[:3]
    ('lvm', 'lvs', '-qq')
    """
    layout = ("--reportformat", "json", "--units", "b", "--nosuffix")
    words = ("lvm", program, "-qq", *layout, "-o", ",".join(columns))
    if devices is None:
        return words
    return (*words, "-S", " || ".join(f"vg_name={group(device)}" for device in devices))


IGNORING_DEVICES_FILE = ("--config", "devices/use_devicesfile=0")
"""Lets a report see the disks that are not in /etc/lvm/devices/system.devices. LVM versions that
have no such file ignore the setting.
"""


def lvm_make(part: MakeStorage) -> tuple[Words, ...]:
    create = lvm_change(
        "lvcreate", "--poolmetadatasize", f"{part.metadata // KIB}K", "--poolmetadataspare", "n",
        "--chunksize", THIN_CHUNK, "--size", f"{part.pool // KIB}K", "--thin", f"{group(part.device)}/{thin_pool(part)}",
        "--virtualsize", f"{part.size // KIB}K", "--name", thin_volume(part),
    )  # fmt: skip
    return create, mkfs(mapped(part), arbiter=part.arbiter)


def lvm_extend(device: str, volume: str, size: int) -> Words:
    return lvm_change("lvextend", "--size", f"{size // KIB}K", f"{group(device)}/{volume}")


def lvm_extend_metadata(device: str, pool: str, size: int) -> Words:
    sizes = ("--poolmetadatasize", f"{size // KIB}K")
    return lvm_change("lvextend", *sizes, f"{group(device)}/{pool}")


def lvm_mount(part: MakeStorage) -> Words:
    return (*mount_commands.of_disk("xfs", mapped(part), MOUNT_OPTIONS.split(",")), part.mount)


def lvm_activate(part: MakeStorage) -> Words:
    return lvm_change("lvchange", "-ay", f"{group(part.device)}/{thin_volume(part)}")


def lvm_remove(device: str, volume: str) -> Words:
    return lvm_change("lvremove", "-f", f"{group(device)}/{volume}")


def trim(mount: str) -> Words:
    return ("fstrim", mount)


def used_bytes(mount: str) -> Words:
    return ("df", "--block-size=1", "--output=used", mount)
