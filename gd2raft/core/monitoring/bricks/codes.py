"""The health codes for bricks and services."""

from gd2raft.core.findings import Code, Events, Expected, Serving, Severity
from gd2raft.core.monitoring.machine import codes as machine
from gd2raft.core.volumes.brick_layout import SET_ASIDE_DIRECTORY

OLD_FILES_ADVICE = "Some may be the last copies of files. Save what you need, and then delete them"

BRICKS_OUTDATED = Code(
    "BRICKS_OUTDATED",
    Severity.ERROR,
    "The pool was restored from an export, and a volume's bricks were added, removed, replaced or "
    "reset after that export was made. The volume is kept offline, because clients would read a "
    "former copy or miss files "
    "([an old export](../operate/backup.md#an-export-that-is-older-than-the-bricks)).",
    "Start all peers, and run `gd2 volume restore-bricks VOLUME`. It gives the volume the bricks "
    "that its disks have recorded, and changes no file.",
    "gd2 volume restore-bricks {volume}",
    always_counts=True,
    state=Serving.UNAVAILABLE,
)
BRICK_MISPLACED = Code(
    "BRICK_MISPLACED",
    Severity.ERROR,
    "A disk is mounted in the wrong place. Either the directory at a brick's path belongs to "
    "another brick, or the directory of a missing brick was found at another path or on another "
    "peer. Nothing on that disk is changed "
    "([a disk in the wrong place](../operate/replace.md#a-disk-in-the-wrong-place)).",
    "Mount the disk where it belongs, and the brick starts automatically. To leave the disk where "
    "it is, run the `gd2 volume adopt-brick` command that the finding shows.",
    "ssh {peer} findmnt",
    state=Serving.DEGRADED,
)
DISK_FAILED = Code(
    "DISK_FAILED",
    Severity.WARNING,
    "The disk of a brick returns input/output errors, or its file system has shut down. The "
    "brick's peer checks when the brick exits, and otherwise every 20 seconds.",
    "Move the brick to a working disk with `gd2 volume replace-brick`. The finding shows the "
    "command. If `dmesg` shows that only the file system is damaged, you can instead unmount, "
    "repair and mount it.",
    "ssh {peer} dmesg",
)
BRICK_STALE = Code(
    "BRICK_STALE",
    Severity.WARNING,
    "A brick was rolled back to an earlier state, for example by a restore of its server or "
    "its disk. Self-heal has no record of the writes that it lost, so the brick is kept offline "
    "while another copy is newer ([restored bricks](../operate/recovery.md#restored-bricks)).",
    "Run `gd2 volume reset-brick VOLUME BRICK refill`, which sets the old files aside and fills "
    "the brick from a current copy. If no such copy is left, `gd2 volume reset-brick VOLUME "
    "BRICK trust` gives up the lost writes.",
    state=Serving.DEGRADED,
)
BRICK_REVERTED = Code(
    "BRICK_REVERTED",
    Severity.WARNING,
    "A brick was rolled back to an earlier state, and is offline while its files are compared with "
    "the current copies ([restored bricks](../operate/recovery.md#restored-bricks)).",
    "Wait. The brick starts if it has missed no change. Otherwise it is reported as `BRICK_STALE`.",
    state=Serving.DEGRADED,
)
BRICK_OFFLINE = Code(
    "BRICK_OFFLINE",
    Severity.WARNING,
    "A brick of a started volume is not running. The finding shows how the process exited and "
    "the first errors in its log. A brick that crashed is restarted automatically. A brick "
    "that an administrator stopped stays offline until `gd2 volume start VOLUME force`.",
    "Fix the error that the finding shows. The brick's log on its peer has the details. The "
    "daemon keeps restarting the brick, and `gd2 volume start VOLUME force` retries at once.",
    "gd2 volume start {volume} force",
    expected=Expected.WITHOUT_BRICKS,
    events=Events("BRICK_DISCONNECTED", "BRICK_CONNECTED"),
    followed=True,
    state=Serving.DEGRADED,
    caused_by=(
        BRICKS_OUTDATED,
        BRICK_MISPLACED,
        BRICK_STALE,
        BRICK_REVERTED,
        DISK_FAILED,
        machine.SERVER_QUORUM_LOST,
    ),
)
BRICK_HANGS = Code(
    "BRICK_HANGS",
    Severity.WARNING,
    "A brick's disk has not responded for 20 seconds, or its process is suspended. Clients wait "
    "for the brick, even if the other copies are good "
    "([a disk that hangs](../operate/failures.md#a-disk-that-hangs)).",
    "Isolate the brick, so that clients continue with the other copies. Then check `dmesg` on its "
    "peer. The brick restarts and is healed when its disk responds again.",
    "gd2 volume isolate-brick {volume} {name}",
    events=Events("BRICK_HANGS", "BRICK_WORKS"),
    state=Serving.DEGRADED,
)
BRICK_LINKS_BROKEN = Code(
    "BRICK_LINKS_BROKEN",
    Severity.ERROR,
    "A brick has files whose hard links in `.glusterfs` are missing or are separate files. This "
    "happens when a brick is copied without its hard links, as by `rsync` without `-H`. Clients "
    "can read outdated or truncated files from it without an error. A sample of the files is "
    "examined whenever a brick starts.",
    "Run `gd2 volume repair VOLUME --wait`, which links the files again. Leave the brick running, "
    "because the repair needs it. The finding clears a few seconds after the repair.",
    "gd2 volume repair {volume} --wait",
    events=Events("BRICK_LINKS_BROKEN", "BRICK_LINKS_RESTORED"),
    state=Serving.DAMAGED,
)
OLD_FILES = Code(
    "OLD_FILES",
    Severity.INFO,
    f"A refill has moved a brick's former files to `{SET_ASIDE_DIRECTORY}`, where they take space "
    "([restored bricks](../operate/recovery.md#restored-bricks)).",
    f"{OLD_FILES_ADVICE} with `gd2 volume reset-brick VOLUME BRICK purge`.",
)
OLD_FILES_FILL_BRICK = Code(
    "OLD_FILES_FILL_BRICK",
    Severity.WARNING,
    "A brick that is full or nearly full holds former files that a refill has set aside "
    "([restored bricks](../operate/recovery.md#restored-bricks)).",
    OLD_FILES.do,
)
BRICK_FULL = Code(
    "BRICK_FULL",
    Severity.WARNING,
    "At least 90 % of the space or of the inodes of a brick's disk are used. While another set of "
    "the volume takes the new files, space is reported only from 95 % "
    "([a full set beside one with room](../operate/full.md#one-set-is-full-and-another-has-room)).",
    "First look for files on that disk that are outside the brick's directory, and move them "
    "away. Otherwise enlarge the file system, or add a set with `gd2 volume add-brick`. "
    "A volume that was created by size grows with `gd2 volume resize VOLUME SIZE`. "
    "Delete the volume's own files only through a mount. "
    "If `rm` fails for lack of space, run `truncate -s 0` on the file first. On a sharded volume, "
    "`gd2 volume repair VOLUME --wait` finds the shards that deleted files have left. "
    "Then check the free space of each brick.",
    "gd2 volume status {volume} detail",
    events=Events("BRICK_NEARLY_FULL", "BRICK_HAS_SPACE"),
    followed=True,
    remark="nearly full",
    caused_by=(OLD_FILES_FILL_BRICK,),
)
SERVICE_OFFLINE = Code(
    "SERVICE_OFFLINE",
    Severity.WARNING,
    "A service that a volume needs is not running. Without the self-heal daemon (glustershd), "
    "nothing is healed. Without quotad, quota limits are not enforced.",
    "Read the service's log on that peer. `gd2 volume start VOLUME force` starts the service.",
    "gd2 volume status",
    expected=Expected.WITHOUT_BRICKS,
    events=Events("SVC_DISCONNECTED", "SVC_CONNECTED"),
    followed=True,
    remark="not self-healing",
)
PROCESS_CRASHED = Code(
    "PROCESS_CRASHED",
    Severity.WARNING,
    "A brick or a service has crashed, and the daemon has restarted it. The finding counts the "
    "crashes until there has been none for 24 hours. It is only a notice for the first two exits "
    "that may have been deliberate, such as by `kill -9`. A stop with SIGTERM and a reboot do not "
    "count. A process that hangs after its crash is killed once it has not answered for about half "
    "a minute. If it still answers, the finding says how to end it.",
    "Read the end of that run in the log, where a backtrace follows `signal received`. Without "
    "one, check `dmesg` for a lack of memory or a disk error. Then run `gd2 health acknowledge "
    "PROCESS_CRASHED`, which ends the finding until the next crash.",
    "gd2 health acknowledge PROCESS_CRASHED",
    followed=True,
    is_past=True,
)
