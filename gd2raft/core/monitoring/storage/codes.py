"""The health codes for devices and zones."""

from gd2raft.core.findings import Code, Severity

DEVICE_FAILED = Code(
    "DEVICE_FAILED",
    Severity.WARNING,
    "A device that is marked `failed` still has bricks. The finding names their volumes and "
    "the reason why the last attempt to move a brick failed. It is an error while a move waits "
    "for open files.",
    "The bricks are moved automatically if other devices have room. `gd2 device info DEVICE` "
    "shows what prevents the move, and `gd2 device add` adds room. A brick that still works "
    "waits until the rest of its set is online and complete. For a distribute volume, use "
    "add-brick and remove-brick instead.",
    "gd2 device info {name}",
)
DEVICE_OFFLINE = Code(
    "DEVICE_OFFLINE",
    Severity.WARNING,
    "A device that is marked `offline` still has bricks. It keeps them but gets no new ones.",
    "If the disk is healthy, run `gd2 device set DEVICE online`. To move its bricks to other "
    "devices, run `gd2 device set DEVICE failed`.",
    "gd2 device info {name}",
)
DEVICE_SHORT = Code(
    "DEVICE_SHORT",
    Severity.WARNING,
    "A device's file system has less space than the device's recorded size. Something else is "
    'filling it, so bricks can fail with "no space" while their volume still shows free space. '
    "The device's peer checks once a minute.",
    "Free space in the file system of the device's directory, or enlarge it. Alternatively, "
    "run `gd2 device resync DEVICE` to record the actual size.",
    "gd2 device resync {name}",
)
DEVICE_MISSING = Code(
    "DEVICE_MISSING",
    Severity.WARNING,
    "LVM does not find a device's disk under any name, or cannot list the disks at all. The "
    "device's peer checks once a minute.",
    "Reconnect the disk, which may be in another server. If it is lost, move its bricks with "
    "`gd2 device set DEVICE failed`, then run `gd2 device remove DEVICE force`.",
    "ssh {peer} pvs",
)
DEVICE_MISPLACED = Code(
    "DEVICE_MISPLACED",
    Severity.ERROR,
    "A device's disk is in the wrong place. It was found at another path or on another peer, the "
    "device's directory holds the disk of another device, or LVM's devices file hides the disk. "
    "The bricks stay offline, and nothing on that disk is changed "
    "([a disk in the wrong place](../operate/replace.md#a-disk-in-the-wrong-place)).",
    "No disk is known to be lost, so do not mark a device as failed. Put the disk where it "
    "belongs, and its bricks start automatically. To leave the disk of a loop device where it is, "
    "run the `gd2 device adopt` command that the finding shows.",
    "ssh {peer} lsblk --fs",
)
BRICK_NOT_MOUNTED = Code(
    "BRICK_NOT_MOUNTED",
    Severity.WARNING,
    "The file system of a brick on a device, of a clone or of an activated snapshot cannot be "
    "mounted, or its mount hangs. The peer's other bricks do not wait for it.",
    "Check the disk with `dmesg`. The daemon keeps trying, and starts the brick when it is "
    "mounted. If the disk of a device is lost, run `gd2 device set DEVICE failed`.",
    "ssh {peer} dmesg",
    caused_by=(DEVICE_MISPLACED, DEVICE_MISSING),
)
BRICK_NOT_GROWN = Code(
    "BRICK_NOT_GROWN",
    Severity.WARNING,
    "A volume was [resized](../operate/devices.md#resizing-a-volume), but one of its bricks could "
    "not be enlarged. That brick fills up before the others of its set.",
    "Remove the cause that the finding names. The brick's peer tries again every ten seconds. If "
    "the disk is failing, run `gd2 device set DEVICE failed`, and the new brick gets the new size.",
    "gd2 device list",
    caused_by=(BRICK_NOT_MOUNTED, DEVICE_MISPLACED, DEVICE_MISSING),
)
DISK_COPY_LOST = Code(
    "DISK_COPY_LOST",
    Severity.INFO,
    "A snapshot's copy of a brick is no longer on its disk, or that disk is missing. The "
    "snapshot has less redundancy. If it also lacks files, health reports `SNAPSHOT_LOST`. The "
    "copy's peer checks once a minute.",
    "If the disk is only disconnected, reconnect and mount it. Otherwise the snapshot uses its "
    "other copies, and a new snapshot has full redundancy again.",
    "gd2 snapshot status",
)
THIN_POOL_FULL = Code(
    "THIN_POOL_FULL",
    Severity.WARNING,
    "A brick's LVM thin pool has used 80 % of its metadata, or 80 % of its data while it also "
    "holds snapshots. `df` does not show this. When the pool is full, the brick's file system "
    "shuts down. New snapshots and clones are refused.",
    "Delete snapshots with `gd2 snapshot delete SNAPSHOT`, or your own with `lvremove`. You can "
    "also enlarge the pool with `lvextend`, or move the brick with replace-brick.",
    "ssh {peer} lvs",
)
SPACE_NOT_FREED = Code(
    "SPACE_NOT_FREED",
    Severity.WARNING,
    "A brick that was deleted or moved still occupies its device. Its disk is missing, its "
    "file system is in use, or its thin pool holds your own LVM snapshots. This code also "
    "reports a snapshot's copy that cannot be deleted, and a copy that belongs to no snapshot.",
    "Remove the cause that the finding names, and the space is freed automatically. If the "
    "disk is lost, run `gd2 device remove DEVICE force`.",
    "gd2 device list",
)
DEVICE_RENAMED = Code(
    "DEVICE_RENAMED",
    Severity.INFO,
    "A device's disk now has another name in `/dev`. The device keeps the name under which it "
    "was added, and gd2raft still works on the right disk.",
    "Use the old name in the `device` commands, and the new name with all other tools. Names "
    "in `/dev/disk/by-id` do not change, so prefer them for new devices.",
    "ssh {peer} pvs",
)
ZONE_OVERLAP = Code(
    "ZONE_OVERLAP",
    Severity.INFO,
    "A volume would stop if one zone were lost, because too many bricks of one set are there. This "
    "is a warning if the volume was created with `zones strict`. For other volumes it is a notice, "
    "which appears only in a pool with at least three zones "
    "([large pools](../operate/large-pools.md)).",
    "If a peer's zone is wrong, correct it with `gd2 peer edit`. Otherwise move one of the named "
    "bricks to another zone, with `gd2 volume replace-brick` or by marking its device as failed.",
    "gd2 volume info {volume}",
)
