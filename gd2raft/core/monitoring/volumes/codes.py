"""The health codes for volumes and their copies."""

from gd2raft.core.findings import Code, Events, Serving, Severity
from gd2raft.core.monitoring.bricks import codes as bricks
from gd2raft.core.monitoring.network import codes as network
from gd2raft.core.monitoring.pool import codes as pool
from gd2raft.core.options import tcp_timeouts
from gd2raft.core.options.option_conflicts import ORDERED

HEAL_STOPPED = Code(
    "HEAL_STOPPED",
    Severity.ERROR,
    "A running brick is incomplete, and self-heal cannot fill it because another brick of its set "
    "is absent. GlusterFS heals replicas only while all of them are online. Clients usually cannot "
    "read the files that the brick lacks, although another brick has them. On a dispersed volume, "
    "renaming such a file or its directory now [destroys the file]"
    "(../operate/known-issues.md#files-are-lost-after-two-overlapping-outages).",
    "Bring the absent brick back, replace its peer, or continue without it. The finding shows the "
    "commands. Do not stop the bricks that are complete. On a dispersed volume, rename no directory "
    "or file until self-heal has finished.",
    "gd2 volume status {volume}",
    always_counts=True,
    state=Serving.UNAVAILABLE,
)
SPLIT_BRAIN = Code(
    "SPLIT_BRAIN",
    Severity.WARNING,
    "The copies of a file contradict each other. Clients cannot read the file, and self-heal "
    "cannot repair it. The finding appears when the copies blame each other or GlusterFS reports "
    "the file (`AFR_SPLIT_BRAIN`), and remains while a brick lists the file as needing heal.",
    "Choose the correct copy of each file. A repair shows the size, time and digest of each copy, "
    "and the command that chooses one.",
    "gd2 volume repair {volume} --wait",
    state=Serving.SPLIT_BRAIN,
)
HEAL_STUCK = Code(
    "HEAL_STUCK",
    Severity.WARNING,
    "Self-heal cannot finish, and waiting will not help. A brick has no free space or inodes, "
    "it lists a file that no longer exists, a program keeps changing a file, or several passes "
    "have failed on the same files "
    "([my heal does not finish](../operate/check.md#my-heal-does-not-finish)).",
    "Make room on a full brick, and pause a program that keeps changing a file. "
    "For any other cause, repair the volume.",
    "gd2 volume repair {volume} --wait",
    followed=True,
)
VOLUME_DEGRADED = Code(
    "VOLUME_DEGRADED",
    Severity.WARNING,
    "Clients can use a volume, but a copy of its data is missing or out of date. A brick is "
    "offline, its peer is offline, self-heal has not finished, or the brick was rolled back. "
    "Another failure could make "
    "files inaccessible. The finding shows how many files are known to need healing. That "
    "number can rise while self-heal enters new directories. Writes in progress do not count.",
    "Bring offline bricks back or replace them. Self-heal then runs automatically, and "
    "`gd2 volume heal VOLUME` starts it at once. Do not stop other bricks of the volume until "
    "the finding has cleared.",
    "gd2 volume heal {volume} info summary",
    state=Serving.DEGRADED,
    caused_by=(
        HEAL_STOPPED,
        bricks.BRICK_MISPLACED,
        bricks.BRICK_STALE,
        bricks.BRICK_REVERTED,
        bricks.BRICK_OFFLINE,
        pool.PEER_OFFLINE,
        bricks.BRICK_HANGS,
        SPLIT_BRAIN,
        HEAL_STUCK,
        bricks.SERVICE_OFFLINE,
        network.BRICK_UNREACHABLE,
        network.CLIENT_CUT_OFF,
    ),
)
VOLUME_OFFLINE = Code(
    "VOLUME_OFFLINE",
    Severity.ERROR,
    "A subvolume has too few bricks online, so clients cannot access its files.",
    "Bring the volume's offline bricks back online first.",
    "gd2 volume status {volume}",
    always_counts=True,
    state=Serving.UNAVAILABLE,
    caused_by=(bricks.BRICK_OFFLINE,),
)
VOLUME_UNKNOWN = Code(
    "VOLUME_UNKNOWN",
    Severity.ERROR,
    "A volume depends on bricks whose peers are offline, so a new mount cannot read all files. "
    "Existing mounts keep working if only the daemons are down.",
    "Bring those peers back online, or replace them. The findings about the peers show the commands.",
    "gd2 volume status {volume}",
    always_counts=True,
    state=Serving.UNKNOWN,
    caused_by=(pool.PEER_OFFLINE,),
)
FORMAT_MISMATCH = Code(
    "FORMAT_MISMATCH",
    Severity.ERROR,
    "A volume's settings do not fit the files on its bricks, so clients read wrong data. It has "
    "shards but no sharding, or its bricks come from a volume of another type "
    "([settings that files depend on](../operate/stored-format.md)).",
    "Stop all writers. If only sharding is missing, turn `features.shard` on again. Otherwise, "
    "stop and delete the volume, and create it again with `--reuse-bricks`, the former type and "
    "the bricks in their former order. Do not delete a volume that was created by size, because "
    "that destroys its bricks.",
    "gd2 volume info {volume}",
    state=Serving.DAMAGED,
    followed=True,
)
HEAL_PENDING = Code(
    "HEAL_PENDING",
    Severity.INFO,
    "Files are waiting for self-heal. A copy or fragment missed changes while its brick was "
    "offline.",
    "Once all bricks are running, the self-heal daemon heals everything except split-brains "
    "automatically. If it is disabled, run `gd2 volume heal VOLUME enable`. "
    "`gd2 volume heal VOLUME info` shows what is left. If that does not shrink, run `gd2 health` "
    "again in two minutes, because it then names the cause.",
    "gd2 volume heal {volume} info summary",
    events=Events("HEAL_PENDING", "HEAL_DONE"),
    state=Serving.DEGRADED,
    caused_by=(VOLUME_DEGRADED, VOLUME_OFFLINE, VOLUME_UNKNOWN),
)
SHARD_WRITES_UNORDERED = Code(
    "SHARD_WRITES_UNORDERED",
    Severity.INFO,
    "A sharded volume lets clients send buffered writes in parallel. GlusterFS can then record too "
    "large a size for a growing file, which ends in zeros that nobody wrote "
    "([sharding](../operate/options.md#sharding)).",
    f"Turn on `{ORDERED}`. To accept the risk instead, set it to `off`.",
    f"gd2 volume set {{volume}} {ORDERED} on",
)
TIMEOUTS_UNSAFE = Code(
    "TIMEOUTS_UNSAFE",
    Severity.WARNING,
    "A volume has short timeouts but no client quorum. In a network break of a few seconds, each "
    "client continues with the copy that it still reaches, which causes a split-brain. Release 1.0 "
    "created `replica 2` volumes this way ([short timeouts](../operate/failures.md#a-shorter-pause)).",
    "Reset the timeouts, and then mount the volume again on every client. With brick "
    "multiplexing, unmount it first, because its bricks move to another process.",
    f"gd2 volume reset {{volume}} group {tcp_timeouts.GROUP}",
)
OLD_DEFAULTS = Code(
    "OLD_DEFAULTS",
    Severity.WARNING,
    "Some volumes still have glusterd's defaults, which give wrong results in ordinary use. An "
    "earlier release or glusterd created them, and an upgrade or a takeover does not change a "
    "volume ([safe defaults](../operate/defaults.md)).",
    "Run `gd2 volume upgrade all` when the volumes are idle. It shows what changes and what that "
    "costs before it asks you. To keep the old defaults instead, mute this finding.",
    "gd2 volume upgrade all --dry-run",
    is_inherited=True,
)
LAYOUTS_STALE = Code(
    "LAYOUTS_STALE",
    Severity.WARNING,
    "A rebalance or a shrink has changed the layouts of directories, and the mounts still wait for "
    "the new graph that makes them forget the old ones. The graph is withheld while it would do "
    "harm, usually because a database is open. Until it arrives, a program can lose the files that "
    "it saves in its working directory. "
    "See [the new graph](../operate/grow-and-shrink.md#the-new-graph).",
    "Stop the programs that use the named files, and start them again when this finding has gone. "
    "The graph follows automatically within seconds.",
    remark="mounts have old layouts",
)
