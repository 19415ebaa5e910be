"""The catalog of health codes, with the meaning of each code and the advice for it.

The checks that produce findings are in core/monitoring/health_checks.py and
core/monitoring/reachability.py.

Codes are stable because scripts, alert rules and runbooks rely on them. `CODES` is the only list of
codes. It starts with the most severe ones, and docs/reference/health.md is generated from it.
"""

from __future__ import annotations

import enum
import shlex
from typing import NamedTuple

from gd2raft.core import model


class Severity(enum.Enum):
    """How serious a finding is.

    An error means that clients cannot use a volume or that the configuration cannot be changed. A
    warning may lead to an error. An info finding does not make the pool unhealthy.
    """

    ERROR = "error"
    WARNING = "warning"
    INFO = "info"


class Code(NamedTuple):
    """One health code.

    `means` explains the code. The dashboard uses its first sentence as a summary. `do` is the
    advice for the administrator. `command` is the first command to run, in which {name}, {peer} and
    {volume} are replaced with the finding's values.
    """

    name: str
    severity: Severity
    means: str
    do: str
    command: str = ""


_RESTART_PROCESS = (
    "To restart one, run `kill PID` and then `gd2 volume start VOLUME force`. Killing a shared "
    "process stops every brick or service that it serves, so check `gd2 peer ok-to-stop PEER` "
    "first, and start each of their volumes. Wait until `gd2 volume heal VOLUME info` is empty "
    "before the next process."
)

CODES = (
    Code(
        "HISTORY_DIVERGED",
        Severity.ERROR,
        "Two peers each have configuration changes that the other lacks. One of them accepted "
        "changes after it was restored from a backup, or while the pool was recovered without it. "
        "Both refuse further changes. A peer without which the pool was recovered also stops its "
        "bricks. See [recovery](../operate/recovery.md#choose-between-two-histories).",
        "Choose the side to keep with `gd2 cluster recover keep PEER`. The command lists what the "
        "other side gives up, and asks before it changes anything.",
        "gd2 cluster recover show",
    ),
    Code(
        "NO_QUORUM",
        Severity.ERROR,
        "No majority of the voters is reachable. Configuration changes are refused, but the "
        "configuration can still be read.",
        "Start gd2raft on more voters until a majority is online. With `store = etcd`, start more "
        "etcd members instead. If the voters cannot come back soon, run "
        "`gd2 cluster recover begin` on a surviving peer (see docs/operate/recovery.md).",
        "gd2 cluster status",
    ),
    Code(
        "DISK_FULL",
        Severity.ERROR,
        "The disk that holds the pool's state is full or read-only on a peer. That peer cannot "
        "lead or acknowledge changes, and its bricks do not follow changes. It does not serve "
        "volfiles of volumes that have changed since, so running mounts switch to another peer "
        "and new mounts must name another peer. The check covers the queried peer and the voters, "
        "and waits at most one second for them.",
        "Free space on the disk of that peer's state directory (localstatedir), or remount it "
        "read-write. The peer then resumes automatically. If the disk needs repair, stop the "
        "daemon first.",
        "ssh {peer} df -h",
    ),
    Code(
        "ETCD_FULL",
        Severity.ERROR,
        "The etcd database that stores the pool is full. Configuration changes are refused, but "
        "the configuration can still be read.",
        "Compact and defragment etcd, or raise its --quota-backend-bytes. Then run "
        "`etcdctl alarm disarm`. To prevent this, start etcd with --auto-compaction-retention=1h.",
        "gd2 cluster status",
    ),
    Code(
        "VOLUME_OFFLINE",
        Severity.ERROR,
        "A subvolume has too few bricks online, so clients cannot access its files.",
        "Bring the volume's offline bricks back online first.",
        "gd2 volume status {volume}",
    ),
    Code(
        "TLS_UNUSABLE",
        Severity.ERROR,
        "Clients cannot use a volume because its TLS setup is incomplete. There are three causes. "
        "A started volume has `client.ssl` or `server.ssl` on, but the certificate files on one of "
        "its peers are missing or unusable. Or only one of the two options is on. Or a peer has "
        "`secure-access` enabled without certificate files.",
        "Install the certificate files on every peer and client, or point ssl.own-cert, "
        "ssl.private-key and ssl.ca-list at them. Then stop and start the volume.",
        "ssh {peer} ls -lL /etc/ssl /usr/lib/ssl",
    ),
    Code(
        "VOLUME_UNKNOWN",
        Severity.WARNING,
        "A volume depends on bricks whose peers are offline. If only the daemons are down, clients "
        "keep working. If the machines are down, files are inaccessible.",
        "Bring those peers back online first. To see whether clients are affected, try to mount "
        "the volume.",
        "gd2 volume status {volume}",
    ),
    Code(
        "NO_LEADER",
        Severity.WARNING,
        "The pool currently has no leader. An election takes a few seconds.",
        "Wait a few seconds. If there is still no leader, check `gd2 cluster status` and the "
        "daemons' logs.",
        "gd2 cluster status",
    ),
    Code(
        "PEER_OFFLINE",
        Severity.WARNING,
        "A peer's daemon is offline. Its bricks may still be running, but their status is unknown.",
        "Start gd2raft on that peer, or find out why it is unreachable.",
        "ssh {peer} systemctl restart gd2raft",
    ),
    Code(
        "PEER_STRANGER",
        Severity.WARNING,
        "A daemon from another pool answers at the address of an offline peer. Usually this is the "
        "same machine with a wiped disk, which now forms a healthy pool of one. The finding names "
        "the command that gives it the lost peer's place and bricks ([replace a "
        "peer](../operate/replace.md#a-peer)). If its join secret differs, it needs the pool's "
        "secret first. This code is also reported if the peer itself answers with a key that the "
        "pool does not know. The leader checks every 5 seconds and logs the problem once.",
        "Check that this is the right machine and find out what happened to the old one. Then "
        "follow the instructions in the finding (see docs/operate/replace.md).",
        "gd2 peer status offline",
    ),
    Code(
        "PEER_UNREACHABLE",
        Severity.WARNING,
        "A peer is online, but another peer cannot connect to it. After a change of leader, "
        "commands may fail or quorum may be lost ([networks](../operate/networks.md)).",
        "Open port 24008 between all peers, in both directions. Correct any wrong entries for the "
        "peers in DNS or /etc/hosts.",
        "gd2 peer status",
    ),
    Code(
        "BRICK_UNREACHABLE",
        Severity.WARNING,
        "A peer cannot connect to a brick at the host name that clients use. Self-heal, rebalance "
        "and mounts on that peer run without the brick.",
        "Make the name resolve to the brick's machine on all peers and clients. Open port 24007 "
        "and the brick ports (baseport to maxport).",
        "gd2 volume status {volume}",
    ),
    Code(
        "CLIENT_CUT_OFF",
        Severity.WARNING,
        "A client has mounted a volume but is not connected to one of its running bricks. The "
        "client writes fewer copies or cannot see some files. Mounts on the peers themselves are "
        "not checked.",
        "Make the brick's host name resolve on the client. Open or forward port 24007 and the "
        "brick's port. Check that auth.allow and TLS admit the client. The client reconnects "
        "automatically, unless auth.allow has terminated its mount.",
        "gd2 volume status {volume} clients",
    ),
    Code(
        "CLIENT_NO_DAEMON",
        Severity.WARNING,
        "A mount is connected to bricks but not to any daemon of the pool. The last of its volfile "
        "servers is down or was detached. The mount does not learn of new bricks, options or TLS "
        "settings. This is checked in pools of up to 50 peers.",
        "Start the daemons that are down. If the finding remains, remount the volume on that "
        "machine before you change the volume.",
        "gd2 volume status {volume} clients",
    ),
    Code(
        "LOG_LOST",
        Severity.WARNING,
        "A voter has lost log entries that it had acknowledged. Either an old copy of its state "
        "directory was restored, or its disk loses data after fsync. The leader has brought the "
        "voter up to date, but changes could have been lost if the leader had failed first. The "
        "leader also logs the problem. Only the leader that received the acknowledgements can "
        "detect this, so a later leader updates an old copy without a warning.",
        "If the peer was not restored from a backup, replace its disk. The finding clears when "
        "that daemon restarts or the leader changes.",
        "gd2 cluster status",
    ),
    Code(
        "SINGLE_COPY",
        Severity.WARNING,
        "In a pool of two, the learner is offline or does not store changes. Changes continue, but "
        "only the voter has them, so they are lost if the voter is lost before the learner catches "
        "up. See [two servers](../operate/two-servers.md).",
        "Bring that peer back, or check the disk of its state directory. It catches up on its own.",
        "gd2 cluster status",
    ),
    Code(
        "OPTIONS_UNUSABLE",
        Severity.WARNING,
        "A started volume has options that make clients fail. They may have been taken over from "
        "glusterd or set before an upgrade. Other causes are an auth.reject that lists a peer, and "
        "a cache that is larger than a peer's memory.",
        "Change the named option with `gd2 volume set`, or reset it with "
        "`gd2 volume reset VOLUME OPTION`.",
        "gd2 volume info",
    ),
    Code(
        "SOCKET_LOST",
        Severity.WARNING,
        "The run directory was emptied while a brick or service was running. Clients keep working, "
        "but the profile, top, client status and heal commands cannot reach that process.",
        f"Restart each process on that peer. {_RESTART_PROCESS}",
        "gd2 volume status",
    ),
    Code(
        "FOLDER_UNWRITABLE",
        Severity.WARNING,
        "A directory that a peer needs is not writable. Its log, run or state directory or /tmp is "
        "on a full or read-only disk, or a brick is on a read-only disk. The daemon continues as "
        "far as it can. Log lines are lost, and no brick can start without the run directory.",
        "Free space on that disk, or remount it read-write. The peer then resumes automatically.",
        "ssh {peer} df -h",
    ),
    Code(
        "TASK_FAILING",
        Severity.WARNING,
        "A background task of a peer's daemon raised an unexpected error. The daemon restarts the "
        "task with growing pauses, and its work is delayed until it succeeds. The finding clears "
        "when the task succeeds or has run for five minutes without an error.",
        "Search the daemon's log on that peer for `background task`. The entry has a traceback. "
        "If the cause is not a problem of that machine, report the traceback as a bug.",
    ),
    Code(
        "SERVER_QUORUM_LOST",
        Severity.WARNING,
        "A peer reaches too few other peers, and has stopped its bricks of the volumes that have "
        "`cluster.server-quorum-type server`.",
        "Bring the offline peers back, or repair the network. The bricks then start automatically. "
        "To run without those peers, run `gd2 volume set VOLUME cluster.server-quorum-type none`.",
        "gd2 peer list",
    ),
    Code(
        "DISK_FAILED",
        Severity.WARNING,
        "The disk of a brick returns input/output errors, or its file system has shut down. The "
        "brick's peer checks when the brick exits, and otherwise every 20 seconds.",
        "Move the brick to a working disk with `gd2 volume replace-brick`. The finding shows the "
        "command. If `dmesg` shows that only the file system is damaged, you can instead unmount, "
        "repair and mount it.",
        "ssh {peer} dmesg",
    ),
    Code(
        "BRICK_OFFLINE",
        Severity.WARNING,
        "A brick of a started volume is not running. The finding shows how the process exited and "
        "the first errors in its log. A brick that crashed is restarted automatically. A brick "
        "that an administrator stopped stays offline until `gd2 volume start VOLUME force`.",
        "If the brick's disk is not mounted, mount it, and the brick starts automatically. If the "
        "disk was replaced with an empty one, run `gd2 volume reset-brick VOLUME PEER:/path start` "
        "and then `commit` (in a distribute volume, use remove-brick with force). Otherwise, read "
        "the brick's log on its peer. `gd2 volume start VOLUME force` retries at once, unless "
        "server quorum is lost.",
        "gd2 volume start {volume} force",
    ),
    Code(
        "BRICK_STALE",
        Severity.WARNING,
        "A brick was rolled back to an earlier state, for example by a restore of its server or "
        "its disk. Self-heal has no record of the writes that it lost, so the brick is kept offline "
        "while another copy is newer ([restored bricks](../operate/recovery.md#restored-bricks)).",
        "Run `gd2 volume reset-brick VOLUME BRICK refill`, which sets the old files aside and fills "
        "the brick from a current copy. If no such copy is left, `gd2 volume reset-brick VOLUME "
        "BRICK trust` gives up the lost writes.",
    ),
    Code(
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
    ),
    Code(
        "BRICK_HANGS",
        Severity.WARNING,
        "A brick process exists but has missed three of its own health checks. The process is "
        "suspended or its file system is frozen. Clients wait for the brick or continue without "
        "it. Detection takes about two minutes, "
        "and is off if `storage.health-check-interval` is 0.",
        "Find the brick's pid with `gd2 volume status VOLUME`. If the process is in state T, "
        "resume it with `kill -CONT PID`. In state D it is waiting for its disk, so check `dmesg`, "
        "or run `fsfreeze -u` if the file system was frozen. Otherwise run `kill -9 PID`, and the "
        "brick is restarted. With multiplexing, that also interrupts every brick with the same pid.",
        "ssh {peer} ps -eLo pid,stat,wchan:30,comm | grep ' [DT]'",
    ),
    Code(
        "SPLIT_BRAIN",
        Severity.WARNING,
        "The copies of a file contradict each other. Clients cannot read the file, and self-heal "
        "cannot repair it. The finding appears when the copies blame each other or GlusterFS reports "
        "the file (`AFR_SPLIT_BRAIN`), and remains while a brick lists the file as needing heal.",
        "Choose the correct copy of each file with `gd2 volume heal VOLUME split-brain "
        "source-brick PEER:/path FILE`, or with `latest-mtime FILE` or `bigger-file FILE`. The "
        "other copy is overwritten.",
        "gd2 volume heal {volume} info split-brain",
    ),
    Code(
        "BRICK_FULL",
        Severity.WARNING,
        "A brick's disk is at least 90 % full.",
        "Delete files, or add bricks with `gd2 volume add-brick` and then run "
        "`gd2 volume rebalance VOLUME start`.",
        "gd2 volume status {volume} detail",
    ),
    Code(
        "SERVICE_OFFLINE",
        Severity.WARNING,
        "A service that a volume needs is not running. Without the self-heal daemon (glustershd), "
        "nothing is healed. Without quotad, quota limits are not enforced.",
        "Read the service's log on that peer. `gd2 volume start VOLUME force` starts the service.",
        "gd2 volume status",
    ),
    Code(
        "CERTIFICATE_ENDS",
        Severity.WARNING,
        "The TLS certificate of a volume's bricks on a peer expires within three weeks.",
        "Replace the certificate (ssl.own-cert) with a new one, then stop and start the volume.",
        "gd2 volume get {volume} ssl.own-cert",
    ),
    Code(
        "HTTPS_CERTIFICATE",
        Severity.WARNING,
        "A peer's own certificate for HTTPS (cert-file and key-file) is missing, unusable, expired "
        "or about to expire. The warning begins three weeks before the expiry, or in the last "
        "quarter of the certificate's lifetime if that is shorter.",
        "Install a valid certificate and its key in the files that the finding names. The daemon "
        "does not renew this certificate, but it loads changed files without a restart.",
    ),
    Code(
        "DEVICE_FAILED",
        Severity.WARNING,
        "A device that is marked `failed` still has bricks. The finding names their volumes and "
        "the reason why the last attempt to move a brick failed.",
        "The bricks are moved automatically if other devices have room. `gd2 device info DEVICE` "
        "shows what prevents the move, and `gd2 device add` adds room. For a distribute volume, "
        "use add-brick and remove-brick instead.",
        "gd2 device info {name}",
    ),
    Code(
        "DEVICE_OFFLINE",
        Severity.WARNING,
        "A device that is marked `offline` still has bricks. It keeps them but gets no new ones.",
        "If the disk is healthy, run `gd2 device set DEVICE online`. To move its bricks to other "
        "devices, run `gd2 device set DEVICE failed`.",
        "gd2 device info {name}",
    ),
    Code(
        "DEVICE_SHORT",
        Severity.WARNING,
        "A device's file system has less space than the device's recorded size. Something else is "
        'filling it, so bricks can fail with "no space" while their volume still shows free space. '
        "The device's peer checks once a minute.",
        "Free space in the file system of the device's directory, or enlarge it. Alternatively, "
        "run `gd2 device resync DEVICE` to record the actual size.",
        "gd2 device resync {name}",
    ),
    Code(
        "DEVICE_MISSING",
        Severity.WARNING,
        "LVM does not find a device's disk under any name, or cannot list the disks at all. The "
        "device's peer checks once a minute.",
        "Reconnect the disk. If it is lost, move its bricks with `gd2 device set DEVICE failed`, "
        "then run `gd2 device remove DEVICE force`.",
        "ssh {peer} pvs",
    ),
    Code(
        "BRICK_NOT_MOUNTED",
        Severity.WARNING,
        "The file system of a brick on a device, of a clone or of an activated snapshot cannot be "
        "mounted, or its mount hangs. The peer's other bricks do not wait for it.",
        "Check the disk with `dmesg`. The daemon keeps trying, and starts the brick when it is "
        "mounted. If the disk of a device is lost, run `gd2 device set DEVICE failed`. If a "
        "snapshot's copy is lost, deactivate the snapshot and activate it again, or delete it.",
        "ssh {peer} dmesg",
    ),
    Code(
        "DISK_COPY_LOST",
        Severity.WARNING,
        "A snapshot's copy of a brick is no longer on its disk, or that disk is missing. The "
        "snapshot has less redundancy, and it lacks files if no other brick has them. The copy's "
        "peer checks once a minute.",
        "If the disk is only disconnected, reconnect and mount it. Otherwise take a new snapshot, "
        "and delete the damaged one with `gd2 snapshot delete SNAPSHOT`.",
        "gd2 snapshot status",
    ),
    Code(
        "THIN_POOL_FULL",
        Severity.WARNING,
        "A brick's LVM thin pool has used 80 % of its metadata, or 80 % of its data while it also "
        "holds snapshots. `df` does not show this. When the pool is full, the brick's file system "
        "shuts down. New snapshots and clones are refused.",
        "Delete snapshots with `gd2 snapshot delete SNAPSHOT`, or your own with `lvremove`. You can "
        "also enlarge the pool with `lvextend`, or move the brick with replace-brick.",
        "ssh {peer} lvs",
    ),
    Code(
        "SPACE_NOT_FREED",
        Severity.WARNING,
        "A brick that was deleted or moved still occupies its device. Its disk is missing, its "
        "file system is in use, or its thin pool holds your own LVM snapshots. This code also "
        "reports a snapshot's copy that cannot be deleted, and a copy that belongs to no snapshot.",
        "Remove the cause that the finding names, and the space is freed automatically. If the "
        "disk is lost, run `gd2 device remove DEVICE force`.",
        "gd2 device list",
    ),
    Code(
        "JOB_FAILING",
        Severity.WARNING,
        "A rebalance or remove-brick process keeps exiting without a result and being restarted. "
        "The finding names the peer and shows how the process exited.",
        "Read VOLUME-rebalance.log on that peer. Its files are not migrated until the cause is "
        "fixed. To cancel, run `gd2 volume rebalance VOLUME stop` or `remove-brick ... stop`.",
        "gd2 volume status {volume} tasks",
    ),
    Code(
        "TRANSACTION_STUCK",
        Severity.WARNING,
        "A command could not be undone and still holds its locks.",
        "Find the cause with `gd2 transaction list` and `gd2 transaction show`. Fix the named peer "
        "and run `gd2 transaction resume`, or run `gd2 transaction abort` to release the locks "
        "and leave the undo to that peer.",
        "gd2 transaction show {name}",
    ),
    Code(
        "UNDO_LEFT",
        Severity.WARNING,
        "A peer still has to undo part of a command. It was offline, or it lacks a disk or a "
        "package.",
        "Bring the peer back online, or provide the disk or package that its log names. The peer "
        "then finishes the undo automatically. `gd2 transaction list` shows what is left.",
        "gd2 transaction list",
    ),
    Code(
        "WEBHOOK_FAILING",
        Severity.WARNING,
        "A webhook has rejected an event or failed to answer for at least 30 seconds. The leader "
        "retries every minute and sends the waiting events once the receiver is back. Events that "
        "the receiver rejected with a 4xx status (except 407, 408, 425 and 429) are skipped and "
        "are not sent again.",
        "Restore the receiver and check with `gd2 webhook test URL` that the voters can reach it. "
        "If it is no longer needed, run `gd2 webhook remove URL`.",
        "gd2 webhook list",
    ),
    Code(
        "ETCD_NOT_COMPACTED",
        Severity.WARNING,
        "The etcd that stores the pool keeps more than 250,000 old revisions. Without compaction "
        "its database fills up, and configuration changes are then refused. gd2raft does not "
        "compact etcd, because other programs may need its history.",
        "Restart etcd's members one at a time with --auto-compaction-retention=1h, or with a "
        "shorter time if that option is already set.",
        "gd2 cluster status",
    ),
    Code(
        "HEAL_PENDING",
        Severity.INFO,
        "Files are waiting for self-heal. A copy or fragment missed changes while its brick was "
        "offline.",
        "Once all bricks are running, the self-heal daemon heals everything except split-brains "
        "automatically. If it is disabled, run `gd2 volume heal VOLUME enable`. "
        "`gd2 volume heal VOLUME info` shows what is left.",
        "gd2 volume heal {volume} info summary",
    ),
    Code(
        "CLOCK_SKEW",
        Severity.INFO,
        "A peer's clock differs from most other clocks by more than 30 seconds. The pool keeps "
        "working, but tokens and certificates may appear expired or not yet valid, and events get "
        "wrong timestamps. A large pool compares only the voters and a sample of the other peers.",
        "Set that peer's clock and keep it synchronized with NTP.",
        "ssh {peer} timedatectl",
    ),
    Code(
        "MOUNT_FAILED",
        Severity.INFO,
        "A client failed to mount a volume in the last ten minutes. It fetched a volfile from a "
        "peer and disconnected without looking up that peer's bricks, or it was rejected as too "
        "old or by a brick's TLS. This code is also reported if a mount on a former peer is not "
        "connected to any brick.",
        "On the client, make the bricks' host names resolve to reachable addresses, then mount "
        "again.",
        "gd2 volume info {volume}",
    ),
    Code(
        "PEER_DETACHED",
        Severity.INFO,
        "This peer was detached while it was offline. It has stopped its bricks and now forms an "
        "empty pool of its own. Its brick directories still hold their old files.",
        "To use this machine again, run `gd2 peer probe` with its address on a peer of the pool. "
        "The finding clears when it joins a pool or gets a volume.",
    ),
    Code(
        "HOOK_UNUSABLE",
        Severity.INFO,
        "A [hook script](../operate/hooks.md) on a peer is skipped or is likely to fail. It is not "
        "executable, was saved on Windows, or needs an interpreter that is missing.",
        "Run the suggested command on that peer. To disable the script instead, give it a name "
        "that does not start with S.",
    ),
    Code(
        "PROCESS_OUTDATED",
        Severity.INFO,
        "GlusterFS was upgraded on a peer, but bricks or services there still run the old version.",
        f"Restart gd2raft on that peer, and then each process. {_RESTART_PROCESS}",
        "gd2 volume status",
    ),
    Code(
        "VOLUME_KEYS_KNOWN",
        Severity.INFO,
        "A detached peer knows the internal password of a volume that uses `auth.allow` or "
        "squashing. The password is rotated automatically. Rotation waits for offline peers with "
        "bricks, for a rebalance, and for mounts on peers that need the old password.",
        "Run `gd2 volume rekey VOLUME` to rotate the password now or to see what prevents it. The "
        "volume stays available.",
        "gd2 volume rekey {volume}",
    ),
    Code(
        "CLIENT_KEYS_OLD",
        Severity.INFO,
        "Clients trust a certificate authority whose key was known to a detached peer, or the "
        "authority is being replaced.",
        "Run `gd2 client rekey start`. Install new files from `gd2 client certificate NAME` on "
        "each client, then run `gd2 client rekey commit`. Mounts keep working.",
        "gd2 client rekey start",
    ),
    Code(
        "KEYS_RESTORED",
        Severity.INFO,
        "Users or clients have keys that were restored from an export. Any key that was revoked "
        "after the export was made is valid again.",
        "Run `gd2 user remove` or `gd2 user renew` for each user. For clients, run "
        "`gd2 client rekey start`, install new files from `gd2 client certificate NAME` on each "
        "one, then run `gd2 client rekey commit`.",
        "gd2 user list",
    ),
    Code(
        "PASSWORD_IN_CLEAR",
        Severity.INFO,
        "A volume without TLS sends its internal password unencrypted. Peers use the password to "
        "bypass squashing or `auth.allow`, and anyone who can read the network traffic can do the "
        "same.",
        "Enable TLS for the volume with `gd2 volume tls VOLUME on`.",
        "gd2 volume tls {volume} status",
    ),
    Code(
        "TLS_PENDING",
        Severity.WARNING,
        "`client.ssl` or `server.ssl` was changed on a started volume, but the volume still runs "
        "with the old setting.",
        "Set both options to the same value. To turn TLS on, first install certificates on all of "
        "the volume's peers and clients. Then stop and start the volume. A volume with redundancy "
        "can switch with `gd2 volume tls VOLUME on` or `off` instead.",
        "gd2 volume tls {volume} status",
    ),
    Code(
        "DEVICE_RENAMED",
        Severity.INFO,
        "A device's disk now has another name in `/dev`. The device keeps the name under which it "
        "was added, and gd2raft still works on the right disk.",
        "Use the old name in the `device` commands, and the new name with all other tools. Names "
        "in `/dev/disk/by-id` do not change, so prefer them for new devices.",
        "ssh {peer} pvs",
    ),
    Code(
        "TWO_SERVERS",
        Severity.INFO,
        "The pool has two peers, and only one of them votes. The finding shows what happens to "
        "configuration changes and to each volume when either peer fails "
        "([two servers](../operate/two-servers.md)).",
        "To let either server fail without a manual step, add a third peer as a tie-breaker with "
        "`gd2 peer probe HOST`. It needs no bricks, so a small virtual machine is enough.",
    ),
    Code(
        "PLAIN_HTTP",
        Severity.INFO,
        "The API also accepts plain HTTP for older clients. Anyone on the network can read that "
        "traffic.",
        "Once all programs use HTTPS, set rest.plain-http to `off`, or to `local` to allow plain "
        "HTTP only from each peer's own machine.",
        "gd2 cluster set rest.plain-http local",
    ),
)
BY_NAME: dict[str, Code] = {code.name: code for code in CODES}
"""All codes. Those of features are added at startup (monitoring/feature_checks.py)."""
ASKED_MAX = 50
"""If more peers than this are online, only the voters are queried for their notices."""
ON_REQUEST = frozenset(
    {"HISTORY_DIVERGED", "SINGLE_COPY", "PEER_DETACHED"}
    | {"DISK_FULL", "ETCD_FULL", "PEER_STRANGER", "LOG_LOST", "CLIENT_NO_DAEMON", "JOB_FAILING"}
    | {"ETCD_NOT_COMPACTED", "TWO_SERVERS"}
    | {"PEER_UNREACHABLE", "BRICK_UNREACHABLE", "CLIENT_CUT_OFF", "MOUNT_FAILED", "CLOCK_SKEW"}
)
"""Codes that require querying other peers. A scrape never does that, so metrics omit them."""
ALWAYS_TOLD = frozenset({"VOLUME_OFFLINE", "VOLUME_UNKNOWN", "TLS_UNUSABLE"})
"""Codes that make the pool unhealthy even when muted, because a volume is or may be unusable."""


class About(enum.Enum):
    """The kind of thing that a finding concerns."""

    POOL = "pool"
    PEER = "peer"
    VOLUME = "volume"
    BRICK = "brick"
    DEVICE = "device"
    SERVICE = "service"
    TRANSACTION = "transaction"


class Finding(NamedTuple):
    """One problem that a health check found.

    `what` describes the problem. `name` identifies the affected object: the name of a peer or a
    volume, or PEER:/path for a brick or a device. `peer_id` and `volume` locate the object, and are
    empty if they do not apply. `since` is in epoch seconds, or 0 if unknown. `do`, if set, replaces
    the code's advice and command.
    """

    code: str
    what: str
    about: About
    name: str = ""
    peer_id: str = ""
    volume: str = ""
    since: float = 0.0
    do: str = ""

    @property
    def command(self) -> str:
        """Return the first command to run, or "" if no single command applies."""
        if self.do:
            return ""
        code, peer = BY_NAME[self.code], self.name.partition(":/")[0].strip("[]")
        names = {"name": self.name, "peer": peer, "volume": self.volume}
        return code.command.format(**{k: shlex.quote(v) for k, v in names.items()})

    @property
    def key(self) -> str:
        """Return a key that identifies the problem regardless of how it is worded."""
        return f"{self.code} {self.peer_id} {self.name}"


def brick_name(view: model.View, brick: model.Brick) -> str:
    """Format a brick as PEER:/path, with the host name that `volume info` shows."""
    host = view.brick_host(brick)
    return f"[{host}]:{brick.path}" if ":" in host else f"{host}:{brick.path}"
