"""The health codes for the connections between peers, bricks and clients, and the peers' clocks."""

from gd2raft.core.findings import Code, Expected, Severity
from gd2raft.core.monitoring.bricks import codes as bricks

PEER_UNREACHABLE = Code(
    "PEER_UNREACHABLE",
    Severity.WARNING,
    "A peer is running, but another peer cannot connect to it, or large packets between them are "
    "lost. After a change of leader, commands may fail or quorum may be lost. The finding is an "
    "error if a peer already misses changes ([networks](../operate/networks.md)).",
    "Open port 24008 between all peers, in both directions. Correct any wrong entries for the "
    "peers in DNS or /etc/hosts.",
    "gd2 peer status",
    on_request=True,
    expected=Expected.IN_MAINTENANCE,
)
BRICK_UNREACHABLE = Code(
    "BRICK_UNREACHABLE",
    Severity.WARNING,
    "A peer cannot connect to a brick at the host name that clients use. Self-heal, rebalance "
    "and mounts on that peer run without the brick.",
    "Make the name resolve to the brick's machine on all peers and clients. Open port 24007 "
    "and the brick ports (baseport to maxport).",
    "gd2 volume status {volume}",
    on_request=True,
    expected=Expected.WITHOUT_BRICKS,
    remark="brick unreachable",
    caused_by=(bricks.BRICK_HANGS,),
)
CLIENT_CUT_OFF = Code(
    "CLIENT_CUT_OFF",
    Severity.WARNING,
    "A client has mounted a volume but is not connected to one of its running bricks. The "
    "client writes fewer copies or cannot see some files. Mounts on the peers themselves are "
    "not checked.",
    "If the brick has just been started or replaced, look again in half a minute. Otherwise "
    "make the brick's host name resolve on the client. Open or forward port 24007 and the "
    "brick's port. Check with `gd2 client list` that the client is admitted. The client reconnects "
    "automatically, unless a brick has refused it, which ends its mount.",
    "gd2 volume status {volume} clients",
    on_request=True,
    expected=Expected.WITHOUT_BRICKS,
    remark="client cut off",
    caused_by=(bricks.BRICK_HANGS, BRICK_UNREACHABLE),
)
CLIENT_NO_DAEMON = Code(
    "CLIENT_NO_DAEMON",
    Severity.WARNING,
    "A mount is connected to bricks but not to any daemon of the pool. The last of its volfile "
    "servers is down or was detached. The mount does not learn of new bricks, options or TLS "
    "settings. This is checked in pools of up to 50 peers.",
    "Start the daemons that are down. If the finding remains, remount the volume on that "
    "machine before you change the volume.",
    "gd2 volume status {volume} clients",
    on_request=True,
    remark="client without daemon",
)
MOUNT_FAILED = Code(
    "MOUNT_FAILED",
    Severity.INFO,
    "A client failed to mount a volume in the last ten minutes. It fetched a volfile from a "
    "peer and disconnected without looking up that peer's bricks, or it was rejected as too "
    "old or by a brick's TLS. This code is also reported if a mount on a former peer is not "
    "connected to any brick.",
    "On the client, make the bricks' host names resolve to reachable addresses, then mount again.",
    "gd2 volume info {volume}",
    on_request=True,
)
CLOCK_SKEW = Code(
    "CLOCK_SKEW",
    Severity.INFO,
    "A peer's clock differs from most other clocks by more than 30 seconds. The pool keeps "
    "working, but tokens and certificates may appear expired or not yet valid, and events get "
    "wrong timestamps. A large pool compares only the voters and a sample of the other peers.",
    "Set that peer's clock and keep it synchronized with NTP.",
    "ssh {peer} timedatectl",
    on_request=True,
)
