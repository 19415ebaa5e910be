"""The health codes for a peer's own machine."""

from gd2raft.core.findings import Code, Serving, Severity

_RESTART_PROCESS = (
    "To restart one, run `kill PID` and then `gd2 volume start VOLUME force`. Killing a shared "
    "process stops every brick or service that it serves, so check `gd2 peer ok-to-stop PEER` "
    "first, and start each of their volumes. Wait until `gd2 volume heal VOLUME info` is empty "
    "before the next process."
)

TLS_UNUSABLE = Code(
    "TLS_UNUSABLE",
    Severity.ERROR,
    "Clients cannot use a volume because its TLS setup is incomplete. There are three causes. "
    "A started volume has `client.ssl` or `server.ssl` on, but the certificate files on one of "
    "its peers are missing or unusable. Or only one of the two options is on. Or a peer has "
    "`secure-access` enabled without certificate files.",
    "Install the certificate files on every peer and client, or point ssl.own-cert, "
    "ssl.private-key and ssl.ca-list at them. Then stop and start the volume.",
    "ssh {peer} ls -lL /etc/ssl /usr/lib/ssl",
    always_counts=True,
    state=Serving.UNAVAILABLE,
)
OPTIONS_UNUSABLE = Code(
    "OPTIONS_UNUSABLE",
    Severity.WARNING,
    "A started volume has options that make clients fail. They may have been taken over from "
    "glusterd or set before an upgrade. Other causes are an auth.reject that lists a peer, and "
    "a cache that is larger than a peer's memory.",
    "Change the named option with `gd2 volume set`, or reset it with "
    "`gd2 volume reset VOLUME OPTION`.",
    "gd2 volume info",
)
SOCKET_LOST = Code(
    "SOCKET_LOST",
    Severity.WARNING,
    "The run directory was emptied while a brick or service was running. Clients keep working, "
    "but the profile, top, client status and heal commands cannot reach that process.",
    f"Restart each process on that peer. {_RESTART_PROCESS}",
    "gd2 volume status",
)
FOLDER_UNWRITABLE = Code(
    "FOLDER_UNWRITABLE",
    Severity.WARNING,
    "A directory that a peer needs is not writable. Its log, run or state directory or /tmp is "
    "on a full or read-only disk, or a brick is on a read-only disk. The daemon continues as "
    "far as it can. Log lines are lost, and no brick can start without the run directory.",
    "Free space on that disk, or remount it read-write. The peer then resumes automatically.",
    "ssh {peer} df -h",
)
TASK_FAILING = Code(
    "TASK_FAILING",
    Severity.WARNING,
    "A background task of a peer's daemon raised an unexpected error. The daemon restarts the "
    "task with growing pauses, and its work is delayed until it succeeds. The finding clears "
    "when the task succeeds or has run for five minutes without an error.",
    "Search the daemon's log on that peer for `background task`. The entry has a traceback. "
    "If the cause is not a problem of that machine, report the traceback as a bug (see `gd2 support-bundle --help`).",
)
SERVER_QUORUM_LOST = Code(
    "SERVER_QUORUM_LOST",
    Severity.WARNING,
    "A peer reaches too few other peers, and has stopped its bricks of the volumes that have "
    "`cluster.server-quorum-type server`.",
    "Bring the offline peers back, or repair the network. The bricks then start automatically. "
    "To run without those peers, run `gd2 volume set VOLUME cluster.server-quorum-type none`.",
    "gd2 peer list",
)
HTTPS_CERTIFICATE = Code(
    "HTTPS_CERTIFICATE",
    Severity.WARNING,
    "A peer's own certificate for HTTPS (cert-file and key-file) is missing, unusable, expired "
    "or about to expire. The warning begins three weeks before the expiry, or in the last "
    "quarter of the certificate's lifetime if that is shorter.",
    "Install a valid certificate and its key in the files that the finding names. The daemon "
    "does not renew this certificate, but it loads changed files without a restart.",
)
HOOK_UNUSABLE = Code(
    "HOOK_UNUSABLE",
    Severity.INFO,
    "A [hook script](../operate/hooks.md) on a peer is skipped or is likely to fail. It is not "
    "executable, was saved on Windows, or needs an interpreter that is missing.",
    "Run the suggested command on that peer. To disable the script instead, give it a name "
    "that does not start with S.",
)
NAMES_NOT_DURABLE = Code(
    "NAMES_NOT_DURABLE",
    Severity.INFO,
    "A power cut can undo the last renames and deletions on a brick, and with them the commits of "
    "programs such as SQLite and git. See [mount options](../operate/devices.md#mount-options).",
    "On ext4, run `gd2 volume upgrade VOLUME` and leave `user.durable-names` on. The notice ends "
    "when all directories have the attribute. "
    "On XFS, add wsync to /etc/fstab unless gd2raft mounts the brick, and reboot "
    "the peer in maintenance. A remount does not apply it. btrfs has no such option, so keep "
    "databases on XFS or ext4, and accept the limit with `gd2 health acknowledge NAMES_NOT_DURABLE`.",
)
MOUNT_SHOWS_PASSWORD = Code(
    "MOUNT_SHOWS_PASSWORD",
    Severity.INFO,
    "A mount that an earlier release, glusterd or /etc/fstab has made shows a volume's internal "
    "password to other users of the peer. See [local users](../security.md#local-users).",
    "For shared storage, remove its line from /etc/fstab if there is one. Then run "
    "`gd2 volume rekey gluster_shared_storage force`, which remounts it on all peers and interrupts "
    "SMB shares. For a secondary volume, restart the session, and then rotate that volume's password.",
)
CONNECTIONS_REFUSED = Code(
    "CONNECTIONS_REFUSED",
    Severity.WARNING,
    "A peer has refused or closed connections in the last five minutes, because callers without "
    "credentials have reached a [limit](../rest.md#limits). The pool's own processes are not affected.",
    "Find out why the named machine holds so many connections, and block it if they are not needed. "
    "If many machines hold a few each, spread their mounts over more peers.",
)
VOLUME_NOT_SERVED = Code(
    "VOLUME_NOT_SERVED",
    Severity.WARNING,
    "GlusterFS cannot start a volume's graph in a brick or a service. The other volumes are served "
    "without it. Without the quota daemon, writes below this volume's limits fail.",
    "Reset or correct the option that the finding names. Any change of the volume makes the daemon "
    "try again.",
    "gd2 volume info",
)
PROCESS_OUTDATED = Code(
    "PROCESS_OUTDATED",
    Severity.INFO,
    "GlusterFS was upgraded on a peer, but bricks or services there still run the old version.",
    f"Restart gd2raft on that peer, and then each process. {_RESTART_PROCESS}",
    "gd2 volume status",
)
