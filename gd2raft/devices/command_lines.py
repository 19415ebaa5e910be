"""The command lines that create, mount and remove bricks. This module does not run them.

XFS and LVM are configured as in heketi: 512-byte inodes, 8 KiB directory blocks, no limit on the
inode space of arbiters, one volume group per device and one thin pool per brick. The only
difference is that pools have no metadata spare, so a brick uses exactly the space in its record.
"""

from __future__ import annotations

from gd2raft.commands.step_kinds import CloneStorage, MakeStorage
from gd2raft.devices.run_command import Words

MOUNT_OPTIONS = "rw,inode64,noatime,nouuid"
"""nouuid is needed because a clone's file system has the same UUID as its source."""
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


def umount(mount: str) -> Words:
    return ("umount", mount)


# Loop devices


def image(part: MakeStorage) -> str:
    return f"{part.device_path}/{part.brick}.img"


def loop_mount(part: MakeStorage) -> Words:
    """Return the mount command. The kernel releases the loop device at the unmount."""
    return ("mount", "-t", "xfs", "-o", f"loop,{MOUNT_OPTIONS}", image(part), part.mount)


def loop_copy(part: CloneStorage) -> Words:
    """Return the command that copies the source's image to a temporary file.

    On file systems with reflinks (XFS, btrfs), the copy is instant and shares unchanged blocks.
    """
    source = f"{part.device_path}/{part.source}.img"
    return ("cp", "--reflink=auto", "--sparse=always", source, f"{image(part)}.new")


# LVM


def group(device: str) -> str:
    return f"vg_{device}"


def mapped(part: MakeStorage) -> str:
    return f"/dev/mapper/{group(part.device)}-brick_{part.brick}"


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
            "--autobackup=n",
            group(device),
            disk,
        ),
    )


def lvm_drop(device: str, disk: str) -> tuple[Words, ...]:
    return (("lvm", "vgremove", "-qq", group(device)), ("lvm", "pvremove", "-qq", disk))


def lvm_grow(disk: str) -> Words:
    """Return the command that extends the volume group after its disk has grown."""
    return ("lvm", "pvresize", "-qq", disk)


def lvm_size(device: str) -> Words:
    """Return the command that prints the group's size as JSON, which lvm.facts_of parses."""
    columns = "vg_size,vg_extent_size"
    return (
        "lvm",
        "vgs",
        "--reportformat",
        "json",
        "--units",
        "b",
        "--nosuffix",
        "-o",
        columns,
        group(device),
    )


def lvm_groups(device: str) -> Words:
    """Return the command that prints the volume group's name if the group exists."""
    return ("lvm", "vgs", "--noheadings", "-o", "vg_name", "-S", f"vg_name={group(device)}")


def lvm_volumes(part: MakeStorage) -> Words:
    """Return the command that prints the names of the brick's existing logical volumes."""
    select = (
        f"vg_name={group(part.device)} && (lv_name=brick_{part.brick} || lv_name=tp_{part.brick})"
    )
    return ("lvm", "lvs", "--noheadings", "-o", "lv_name", "-S", select)


def lvm_make(part: MakeStorage) -> tuple[Words, ...]:
    create = (
        "lvm", "lvcreate", "-qq", "--autobackup=n", "--poolmetadatasize", f"{part.metadata // KIB}K", "--poolmetadataspare", "n",
        "--chunksize", THIN_CHUNK, "--size", f"{part.pool // KIB}K", "--thin", f"{group(part.device)}/tp_{part.brick}",
        "--virtualsize", f"{part.size // KIB}K", "--name", f"brick_{part.brick}",
    )  # fmt: skip
    return create, mkfs(mapped(part), arbiter=part.arbiter)


def lvm_mount(part: MakeStorage) -> Words:
    return ("mount", "-t", "xfs", "-o", MOUNT_OPTIONS, mapped(part), part.mount)


def lvm_activate(part: MakeStorage) -> Words:
    return (
        "lvm",
        "lvchange",
        "-qq",
        "--autobackup=n",
        "-ay",
        f"{group(part.device)}/brick_{part.brick}",
    )


def lvm_unmake(part: MakeStorage, volumes: str) -> tuple[Words, ...]:
    """Return the commands that remove the brick's logical volume and then its thin pool.

    `volumes` is the output of the command from `lvm_volumes`.
    """
    there = volumes.split()
    names = [name for name in (f"brick_{part.brick}", f"tp_{part.brick}") if name in there]
    return tuple(
        ("lvm", "lvremove", "-qq", "--autobackup=n", "-f", f"{group(part.device)}/{name}")
        for name in names
    )
