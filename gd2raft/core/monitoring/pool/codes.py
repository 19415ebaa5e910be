"""The health codes for the pool's store and its peers."""

from gd2raft.core.findings import Code, Events, Expected, Severity
from gd2raft.core.monitoring.network import codes as network

HISTORY_DIVERGED = Code(
    "HISTORY_DIVERGED",
    Severity.ERROR,
    "Two peers each have configuration changes that the other lacks. One of them accepted "
    "changes after it was restored from a backup, or while the pool was recovered without it. "
    "Both refuse further changes. A peer without which the pool was recovered also stops its "
    "bricks. See [recovery](../operate/recovery.md#choose-between-two-histories).",
    "Choose the side to keep, and name one of its peers in `gd2 cluster recover keep NAME`. The "
    "command lists what the other side gives up, and asks before it changes anything.",
    "gd2 cluster recover show",
    on_request=True,
)
NO_QUORUM = Code(
    "NO_QUORUM",
    Severity.ERROR,
    "No majority of the voters is reachable. Configuration changes are refused, but the "
    "configuration can still be read.",
    "Start gd2raft on more voters until a majority is online. With `store = etcd`, start more "
    "etcd members instead. A firewall can make running voters look stopped, so check on their "
    "own machines. If they are off and cannot come back soon, run "
    "`gd2 cluster recover begin` on a surviving peer "
    "(see /usr/share/doc/gd2raft/docs/operate/recovery.md).",
    "gd2 cluster status",
)
DISK_FULL = Code(
    "DISK_FULL",
    Severity.ERROR,
    "The disk that holds the pool's state is full, read-only or failing on a peer. That peer cannot "
    "lead or acknowledge changes, and its bricks do not follow changes. It does not serve "
    "volfiles of volumes that have changed since, so running mounts switch to another peer "
    "and new mounts must name another peer. The check covers the queried peer, the voters "
    "and, in a small pool, the learners. It waits at most one second for them.",
    "Free space on the disk of that peer's state directory (localstatedir), or remount it "
    "read-write. The peer then resumes automatically. If the disk has space and is writable, look "
    "for I/O errors in the kernel's log. If it needs repair, stop the daemon first.",
    "ssh {peer} df -h",
    on_request=True,
)
STATE_DISK_SLOW = Code(
    "STATE_DISK_SLOW",
    Severity.WARNING,
    "The disk that holds the pool's state needs about a second or more for each flush on a peer, "
    "or a write to it does not finish. Commands and elections wait for it, and a command that "
    "timed out may still take effect. A leader whose disk hangs is replaced if the other voters "
    "form a majority. The disk is measured only when the configuration changes. The finding "
    "clears after a fast flush, or after ten minutes without a change.",
    "Check the load on the disk of that peer's state directory (localstatedir), and the kernel's "
    "log for errors. If the disk is always slow, move that directory to a faster one. "
    "`gd2 transaction list` shows the commands that are waiting.",
    "ssh {peer} dmesg --level=err,warn",
    on_request=True,
)
ETCD_FULL = Code(
    "ETCD_FULL",
    Severity.ERROR,
    "The etcd database that stores the pool is full. Configuration changes are refused, but "
    "the configuration can still be read.",
    "Compact and defragment etcd, or raise its --quota-backend-bytes. Then run "
    "`etcdctl alarm disarm`. To prevent this, start etcd with --auto-compaction-retention=1h.",
    "gd2 cluster status",
    on_request=True,
)
NO_LEADER = Code(
    "NO_LEADER",
    Severity.WARNING,
    "The pool currently has no leader, or the queried peer cannot reach it. An election takes a "
    "few seconds.",
    "Wait a few seconds. If there is still no leader, check `gd2 cluster status` and the "
    "daemons' logs.",
    "gd2 cluster status",
    caused_by=(STATE_DISK_SLOW,),
)
ZONE_OFFLINE = Code(
    "ZONE_OFFLINE",
    Severity.WARNING,
    "All peers of a zone are offline, which points to its power or its network. The findings about "
    "those peers and their volumes follow from this one. A zone of one peer is reported only as "
    "`PEER_OFFLINE`. See [large pools](../operate/large-pools.md#when-a-zone-is-offline).",
    "Check the zone's power and its network. Leave the bricks where they are, because self-heal "
    "copies only what they have missed when the zone returns. Until then, do not stop peers in "
    "other zones.",
    "gd2 peer status offline zone {name}",
)
PEER_STRANGER = Code(
    "PEER_STRANGER",
    Severity.WARNING,
    "A daemon from another pool answers at the address of an offline peer. Usually this is the "
    "same machine with a wiped disk, which now forms a healthy pool of one. The finding names "
    "the command that gives it the lost peer's place and bricks ([replace a "
    "peer](../operate/replace.md#a-peer)). "
    "This code is also reported if the peer itself answers with a key that the "
    "pool does not know. The leader checks every 5 seconds and logs the problem once.",
    "Check that this is the right machine and find out what happened to the old one. Then "
    "follow the instructions in the finding (see /usr/share/doc/gd2raft/docs/operate/replace.md).",
    "gd2 peer status offline",
    on_request=True,
)
PEER_OFFLINE = Code(
    "PEER_OFFLINE",
    Severity.WARNING,
    "A peer's daemon is offline. Its bricks may still be running, but their status is unknown. "
    "The finding also shows how to [replace the peer or continue without it](../operate/replace.md).",
    "The peer does not answer. Check that the machine has power and a network connection. If it "
    "is running, restart its daemon.",
    "ssh {peer} systemctl restart gd2raft",
    expected=Expected.IN_MAINTENANCE,
    events=Events("PEER_DISCONNECT", "PEER_CONNECT"),
    caused_by=(
        PEER_STRANGER,
        network.PEER_UNREACHABLE,
        NO_QUORUM,
        HISTORY_DIVERGED,
        ZONE_OFFLINE,
    ),
)
PEER_BEHIND = Code(
    "PEER_BEHIND",
    Severity.WARNING,
    "A peer is online, but has lacked a configuration change for more than ten seconds. Its bricks "
    "do not follow changes, and commands that involve them fail. The usual causes are a link that "
    "loses large packets, a slow link and a slow state disk.",
    "If no other finding names the cause, check the network and the load of peer PEER. The finding "
    "clears when the peer has caught up.",
    "gd2 cluster status",
    on_request=True,
    caused_by=(network.PEER_UNREACHABLE, DISK_FULL, STATE_DISK_SLOW),
)
UPGRADE_BLOCKED = Code(
    "UPGRADE_BLOCKED",
    Severity.ERROR,
    "A peer runs this release, while another one still runs a release before 1.4. The new daemon "
    "refuses commands, and neither starts nor stops bricks. Bricks that were running keep running. "
    "See [upgrading from an older release](../operate/upgrade.md#from-a-release-before-14).",
    "Stop the daemons on all peers, install this release everywhere, and start them again. Or "
    "install 1.4 on all peers, run `gd2 cluster upgrade finish`, and then install this release.",
    "gd2 cluster upgrade",
    on_request=True,
)
LOG_LOST = Code(
    "LOG_LOST",
    Severity.WARNING,
    "A voter has lost log entries that it had acknowledged. Either an old copy of its state "
    "directory was restored, or its disk loses data after fsync. The leader has brought the "
    "voter up to date, but changes could have been lost if the leader had failed first. The "
    "leader also logs the problem. Only the leader that received the acknowledgements can "
    "detect this, so a later leader updates an old copy without a warning.",
    "No configuration change was lost. If peer PEER was not restored from a backup, its disk "
    "loses data and must be replaced. In either case, restart its daemon to clear this "
    "finding. Its bricks keep running.",
    "ssh {peer} systemctl restart gd2raft",
    on_request=True,
)
SINGLE_COPY = Code(
    "SINGLE_COPY",
    Severity.WARNING,
    "In a pool of two, the learner is offline or does not store changes. Changes continue, but "
    "only the voter has them, so they are lost if the voter is lost before the learner catches "
    "up. See [two servers](../operate/two-servers.md).",
    "Bring that peer back, or check the disk of its state directory. It catches up on its own.",
    "gd2 cluster status",
    on_request=True,
    expected=Expected.IN_MAINTENANCE,
    caused_by=(PEER_OFFLINE, DISK_FULL, STATE_DISK_SLOW),
)
ETCD_NOT_COMPACTED = Code(
    "ETCD_NOT_COMPACTED",
    Severity.WARNING,
    "The etcd that stores the pool keeps more than 250,000 old revisions. Without compaction "
    "its database fills up, and configuration changes are then refused. gd2raft does not "
    "compact etcd, because other programs may need its history.",
    "Restart etcd's members one at a time with --auto-compaction-retention=1h, or with a "
    "shorter time if that option is already set.",
    "gd2 cluster status",
    on_request=True,
    caused_by=(ETCD_FULL,),
)
PEER_DETACHED = Code(
    "PEER_DETACHED",
    Severity.INFO,
    "This peer was detached while it was offline. It has stopped its bricks and now forms an "
    "empty pool of its own. Its brick directories still hold their old files.",
    "To use this machine again, run `gd2 peer probe` with its address on a peer of the pool. "
    "The finding clears when it joins a pool or gets a volume.",
    on_request=True,
)
TWO_SERVERS = Code(
    "TWO_SERVERS",
    Severity.INFO,
    "The pool has two peers, and only one of them votes. The finding shows what happens to "
    "configuration changes and to each volume when either peer fails "
    "([two servers](../operate/two-servers.md)).",
    "To let either server fail without a manual step, add a third peer as a tie-breaker with "
    "`gd2 peer probe HOST`. It needs no bricks, so a small virtual machine is enough.",
    on_request=True,
)
