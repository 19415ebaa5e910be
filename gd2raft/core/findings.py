"""The catalog of health codes, with the meaning of each code and the advice for it.

The checks that produce findings are in core/monitoring/health_checks.py and
core/monitoring/reachability.py.

Codes are stable because scripts, alert rules and runbooks rely on them. `CODES` is the only list of
codes. It starts with the most severe ones, and docs/reference/health.md is generated from it.
"""

from __future__ import annotations

import enum
import shlex
from collections.abc import Mapping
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

    `means` explains the code. The dashboard uses its first sentence as a summary. `do` is the advice
    for the administrator. `command` is the first command to run, in which {name}, {peer} and
    {volume} are replaced with the finding's values.
    """

    name: str
    severity: Severity
    means: str
    do: str
    command: str = ""


CODES = (
    Code(
        "NO_QUORUM",
        Severity.ERROR,
        "most voters can't be reached: reads go on, changes are refused",
        "start the daemons of more voters (with store = etcd: more members of etcd): changes of the pool are refused until most of them are up. If they are lost for good: docs/operate/recovery.md",
        "gd2 cluster status",
    ),
    Code(
        "DISK_FULL",
        Severity.ERROR,
        "the disk that holds the pool's state is full or read-only on the peer that was asked, or on a voter "
        "(these are asked, for a second at most): it neither leads nor acknowledges before there "
        "is space again. Its bricks don't follow changes, and it serves no volume that has changed meanwhile: running mounts go to another peer, new ones have to name one",
        "free space on the disk of that peer's state folder (localstatedir), or mount it writable; it goes on by itself. Stop the daemon first if the disk has to be repaired",
        "ssh {peer} df -h",
    ),
    Code(
        "ETCD_FULL",
        Severity.ERROR,
        "the pool is kept in etcd, whose database is full: reads go on, changes are refused",
        "compact and defragment etcd, or raise its --quota-backend-bytes; then: etcdctl alarm disarm",
        "gd2 cluster status",
    ),
    Code(
        "VOLUME_OFFLINE",
        Severity.ERROR,
        "too few bricks of some set of a volume are online: clients can't reach its files",
        "too few bricks are online to serve: bring them back first",
        "gd2 volume status {volume}",
    ),
    Code(
        "TLS_UNUSABLE",
        Severity.ERROR,
        "a started volume has `client.ssl` or `server.ssl` on, and a peer with bricks of it lacks a "
        "certificate where GlusterFS looks for it, or can't use what is there; or only one of the "
        "two is on; or a peer has `secure-access` without such files. Clients can't use the volume",
        "put the files there, on every peer and client (ssl.own-cert, ssl.private-key and ssl.ca-list name other places), then stop the volume and start it",
        "ssh {peer} ls -lL /etc/ssl /usr/lib/ssl",
    ),
    Code(
        "VOLUME_UNKNOWN",
        Severity.WARNING,
        "a volume needs bricks of peers that are offline. If only their daemons are down, clients "
        "go on; if the machines are, files can't be reached",
        "bring the peers of its bricks back first; try a mount to see whether clients are affected",
        "gd2 volume status {volume}",
    ),
    Code(
        "NO_LEADER",
        Severity.WARNING,
        "the pool has no leader at the moment; an election takes seconds",
        "wait a few seconds; if it stays, look at gd2 cluster status and the daemons' logs",
        "gd2 cluster status",
    ),
    Code(
        "PEER_OFFLINE",
        Severity.WARNING,
        "a daemon is not online. Its bricks may well run: nobody can ask it",
        "start gd2raft there, or see why it can't be reached",
        "ssh {peer} systemctl restart gd2raft",
    ),
    Code(
        "PEER_STRANGER",
        Severity.WARNING,
        "at the address of an offline peer answers a daemon of another pool: mostly its own machine, "
        "whose disk was wiped and which is a healthy pool of one now. The command that gives it "
        "the lost peer's place and bricks is named ([replace a "
        "peer](../operate/replace.md#a-peer)); with another join secret it has to get the pool's "
        "first. Or the peer itself answers, with another key than the pool knows. The leader looks every 5 s, and its log says so once",
        "see that it is the right machine, and what became of the old one; then do as it says (docs/operate/replace.md)",
        "gd2 peer status offline",
    ),
    Code(
        "PEER_UNREACHABLE",
        Severity.WARNING,
        "a peer is online, but another one can't connect to it: commands fail, or the quorum is "
        "lost, when the leader changes ([networks](../operate/networks.md))",
        "open port 24008 between all peers, in both directions; correct DNS or /etc/hosts where it names them",
        "gd2 peer status",
    ),
    Code(
        "BRICK_UNREACHABLE",
        Severity.WARNING,
        "a peer can't connect to a brick by the name that clients are told: self-heal, rebalance "
        "and mounts on that peer go without the brick",
        "make the name resolve to that machine on all peers and clients; open port 24007 and the ports of bricks (baseport to maxport)",
        "gd2 volume status {volume}",
    ),
    Code(
        "CLIENT_CUT_OFF",
        Severity.WARNING,
        "a client has mounted a volume, and is not connected to a brick that runs: it writes fewer "
        "copies, or misses files. Mounts on the peers' own machines are not looked at",
        "on the client, make the name resolve; open or forward port 24007 and the brick's port; see that auth.allow and TLS let it in. It connects by itself, unless auth.allow has ended its mount",
        "gd2 volume status {volume} clients",
    ),
    Code(
        "CLIENT_NO_DAEMON",
        Severity.WARNING,
        "a mount uses the bricks, but no daemon of the pool: it has stayed with the last of its volfile "
        "servers, which is down or was detached. It misses new bricks, options and TLS. Looked for in "
        "pools of up to 50 peers",
        "start the daemons that are down; if it stays, mount anew on that machine before you change the volume",
        "gd2 volume status {volume} clients",
    ),
    Code(
        "LOG_LOST",
        Severity.WARNING,
        "a voter did not have any more what it had acknowledged: an old copy of its state folder "
        "was put back, or its disk forgets what it has fsynced. The leader has brought it up to "
        "date; had the leader died first, changes could have been lost. Shown until that daemon "
        "is started again or the leader changes, and in that leader's log. Only the leader that "
        "had those acknowledgements itself can know it: after a change of leaders an old copy is "
        "brought up to date without a word",
        "never put an old copy of a peer's state folder back: replace the peer instead, or its disk if that is the cause. "
        "It is shown until that daemon is started again or the leader changes",
        "gd2 cluster status",
    ),
    Code(
        "OPTIONS_UNUSABLE",
        Severity.WARNING,
        "a started volume has options with which clients fail: taken over from glusterd, set before "
        "an upgrade, an auth.reject that lists a peer, or a cache that is larger than the memory of a peer",
        "change the option that is named: gd2 volume set, or gd2 volume reset VOLUME OPTION",
        "gd2 volume info",
    ),
    Code(
        "SOCKET_LOST",
        Severity.WARNING,
        "the run folder was emptied under a running brick or service. Clients go on; profile, top, "
        "status of clients and heal commands can't reach that process",
        "kill PID on that peer: it is started again at once. One brick at a time, with gd2 volume heal VOLUME info empty in between",
        "gd2 volume status",
    ),
    Code(
        "FOLDER_UNWRITABLE",
        Severity.WARNING,
        "a peer's folder for logs, run files or state, or its /tmp, is on a full or read-only disk, or a brick on a read-only one. All goes on "
        "that can: log lines are lost, and without the run folder no brick is started",
        "free space on that disk, or mount it writable; it goes on by itself",
        "ssh {peer} df -h",
    ),
    Code(
        "BRICK_OFFLINE",
        Severity.WARNING,
        "a brick of a started volume does not run. The finding says how it ended, with the first "
        "errors of its log",
        "if its disk is not mounted, mount it: the brick starts by itself. If the disk was exchanged "
        "for an empty one: `gd2 volume reset-brick VOLUME PEER:/path start`, then `commit` (in a "
        "distribute volume: remove-brick with force). Otherwise "
        "read the brick's log on its peer; `gd2 volume start VOLUME force` tries at once, unless "
        "server quorum is lost",
        "gd2 volume start {volume} force",
    ),
    Code(
        "BRICK_HANGS",
        Severity.WARNING,
        "the process of a brick is there, but has missed three of its own health checks: it is "
        "stopped, or its file system is frozen. Clients wait for it, or go on without it. Found "
        "after about two minutes; never with `storage.health-check-interval` 0",
        "`gd2 volume status VOLUME` has its pid. In state T it is stopped: `kill -CONT PID`. "
        "In state D it waits for its disk: see `dmesg`, or `fsfreeze -u` if it was frozen. Otherwise `kill -9 PID`: it is started again",
        "ssh {peer} ps -eLo pid,stat,wchan:30,comm | grep ' [DT]'",
    ),
    Code(
        "SPLIT_BRAIN",
        Severity.WARNING,
        "copies of a file contradict each other: clients can't read it, and it is not healed by "
        "itself. Found when a self-heal daemon or a client has reported the file (`AFR_SPLIT_BRAIN`), "
        "for as long as a brick lists it as waiting to be healed",
        "say which copy of each file is right: `gd2 volume heal VOLUME split-brain source-brick PEER:/path FILE`, or `latest-mtime FILE`, or `bigger-file FILE`. The other copy is overwritten",
        "gd2 volume heal {volume} info split-brain",
    ),
    Code(
        "BRICK_FULL",
        Severity.WARNING,
        "the disk of a brick is 90 % full or more",
        "delete files, or add bricks: gd2 volume add-brick, then gd2 volume rebalance VOLUME start",
        "gd2 volume status {volume} detail",
    ),
    Code(
        "SERVICE_OFFLINE",
        Severity.WARNING,
        "a service of a volume doesn't run: without the self-heal daemon (glustershd) nothing is "
        "healed, without quotad no limit holds",
        "see its log on that peer; gd2 volume start VOLUME force starts it",
        "gd2 volume status",
    ),
    Code(
        "CERTIFICATE_ENDS",
        Severity.WARNING,
        "the certificate with which the bricks of a volume talk TLS on a peer ends within three weeks",
        "put a new one in its place (ssl.own-cert), then stop the volume and start it",
        "gd2 volume get {volume} ssl.own-cert",
    ),
    Code(
        "DEVICE_FAILED",
        Severity.WARNING,
        "a device that is set `failed` still has bricks: which volumes have them, and why the "
        "last one could not be moved yet",
        "its bricks are moved by themselves, where there is room: gd2 device info DEVICE says what is in "
        "the way; gd2 device add gives room; a distribute volume needs add-brick and remove-brick instead",
        "gd2 device info {name}",
    ),
    Code(
        "DEVICE_OFFLINE",
        Severity.WARNING,
        "a device that is set `offline` still has bricks: it gets no new ones, and these stay",
        "gd2 device set DEVICE online when its disk is well, or failed: then its bricks are moved away",
        "gd2 device info {name}",
    ),
    Code(
        "DEVICE_SHORT",
        Severity.WARNING,
        "the file system of a device's folder has less than its size says (something else fills "
        'it): bricks can get "no space" while their volume shows some. Its peer looks once a '
        "minute",
        "free space in the file system of its folder, or enlarge it; gd2 device resync DEVICE takes what is there as its size",
        "gd2 device resync {name}",
    ),
    Code(
        "JOB_FAILING",
        Severity.WARNING,
        "a process of a rebalance or remove-brick ended without saying how, and is started again "
        "and again: on which peer, and how it ended",
        "its files wait: see VOLUME-rebalance.log on that peer; stop ends it (gd2 volume rebalance VOLUME stop, or remove-brick ... stop)",
        "gd2 volume status {volume} tasks",
    ),
    Code(
        "TRANSACTION_STUCK",
        Severity.WARNING,
        "a command could not be undone and still holds its locks",
        "mend the peer that it names, or leave it to that peer: gd2 transaction list, then show, resume or abort",
        "gd2 transaction show {name}",
    ),
    Code(
        "UNDO_LEFT",
        Severity.WARNING,
        "a peer that was away, or that lacks a disk or package, has something to undo; it does it "
        "when it is back and has them",
        "bring the peer back, or the disk or package that it lacks (its log says which): it undoes by itself what is left there (gd2 transaction list shows it)",
        "gd2 transaction list",
    ),
    Code(
        "WEBHOOK_FAILING",
        Severity.WARNING,
        "a webhook has refused an event, or not answered, for 30 s or more. The leader tries again "
        "every minute, and then sends what it has missed",
        "bring the receiver back, and see that the voters reach it (gd2 webhook test URL); or gd2 webhook remove URL",
        "gd2 webhook list",
    ),
    Code(
        "HEAL_PENDING",
        Severity.INFO,
        "files wait to be healed: a copy or fragment missed changes while its brick was away",
        "the self-heal daemon heals all but split-brains by itself, once all bricks run and unless "
        "it is switched off (`gd2 volume heal VOLUME enable`): `gd2 volume heal VOLUME info` shows what is left",
        "gd2 volume heal {volume} info summary",
    ),
    Code(
        "CLOCK_SKEW",
        Severity.INFO,
        "a peer's clock differs from most others by more than 30 s. The pool goes on, but tokens and "
        "certificates may seem expired or not yet valid, and events are dated wrongly. In a large "
        "pool the voters and a sample of the others are compared",
        "set the clock of that peer, and keep it right by NTP",
        "ssh {peer} timedatectl",
    ),
    Code(
        "MOUNT_FAILED",
        Severity.INFO,
        "in the last ten minutes a client fetched a volfile from a peer, and left without asking "
        "for that peer's bricks, or was refused as too old or by a brick's TLS; or a mount on a former peer is connected to no brick",
        "on the client, make the names of the bricks resolve to addresses that it reaches, and mount again",
        "gd2 volume info {volume}",
    ),
    Code(
        "HOOK_UNUSABLE",
        Severity.INFO,
        "a [hook script](../operate/hooks.md) of a peer is passed over, or is likely to fail: it is "
        "not executable, was saved on Windows, or lacks its interpreter",
        "on that peer, type what is named; or give the script a name that doesn't begin with S",
    ),
    Code(
        "PROCESS_OUTDATED",
        Severity.INFO,
        "GlusterFS was upgraded on a peer, and bricks or services there still run the version of before",
        "restart gd2raft on that peer, then kill PID: it is started again at once. One brick at a time, with gd2 volume heal VOLUME info empty in between",
        "gd2 volume status",
    ),
    Code(
        "VOLUME_KEYS_KNOWN",
        Severity.INFO,
        "a volume has `auth.allow` or squashing, and a peer that was detached knows its password. It "
        "changes by itself, but waits for peers with bricks that are down, a rebalance, and mounts "
        "on peers that need the old one",
        "this changes it now, or says what it waits for; the volume goes on",
        "gd2 volume rekey {volume}",
    ),
    Code(
        "CLIENT_KEYS_OLD",
        Severity.INFO,
        "the files of client machines trust an authority whose key a detached peer has had, or "
        "their replacement is under way",
        "start, give each machine new files of `gd2 client certificate NAME`, then `gd2 client rekey commit`; mounts go on",
        "gd2 client rekey start",
    ),
    Code(
        "KEYS_RESTORED",
        Severity.INFO,
        "users or client machines have the keys of an export that was restored: any that were revoked "
        "after it was made count again",
        "`gd2 user remove` or `gd2 user renew` for each user; for the machines `gd2 client rekey start`, new files of `gd2 client certificate NAME`, then `gd2 client rekey commit`",
        "gd2 user list",
    ),
    Code(
        "PASSWORD_IN_CLEAR",
        Severity.INFO,
        "a volume without TLS has squashing, or an `auth.allow` that peers pass by its password. Who "
        "reads the network can do the same",
        "let the volume talk TLS",
        "gd2 volume tls {volume} status",
    ),
    Code(
        "TLS_PENDING",
        Severity.WARNING,
        "`client.ssl` or `server.ssl` was changed on a started volume, which still runs as before",
        "set both alike and, for on, put certificates on all its peers and clients; only then stop the volume and start it. One with copies changes over by `gd2 volume tls VOLUME on` or `off`",
        "gd2 volume tls {volume} status",
    ),
    Code(
        "PLAIN_HTTP",
        Severity.INFO,
        "REST is answered without TLS, too, so that programs of before go on: who reads the network "
        "reads their requests",
        "once all programs use https, switch it off; `local` leaves it to the peers' own machines",
        "gd2 cluster set rest.plain-http local",
    ),
)
BY_NAME: Mapping[str, Code] = {code.name: code for code in CODES}
ASKED_MAX = 50
"""If more peers than this are online, only the voters are queried for their notices."""
ON_REQUEST = frozenset(
    {"DISK_FULL", "ETCD_FULL", "PEER_STRANGER", "LOG_LOST", "CLIENT_NO_DAEMON", "JOB_FAILING"}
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
