"""What is wrong with the pool and its volumes, found from its state and from what is seen of its
peers. PURE.

Codes are stable: scripts, alert rules and runbooks rely on them. `CODES` is the only table of them:
the worst come first, docs/reference/health.md is made of it.
"""

from __future__ import annotations

import enum
import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from collections.abc import Set as AbstractSet
from typing import NamedTuple

import msgspec

from gd2raft.core import devices, exposure, jobs, model, takeover, volume_tls, webhooks
from gd2raft.core.availability import usable
from gd2raft.core.conditions import MACHINE, POOL, Condition, of_peers
from gd2raft.core.phases import Leftover, Phase, Transaction
from gd2raft.core.placement import shown
from gd2raft.core.rest_options import plain_http
from gd2raft.core.wording import counted


class Severity(enum.Enum):
    """error: clients can't use a volume, or nothing can be changed. warning: it can come to that.
    info: good to know, and no reason to call the pool unhealthy.
    """

    ERROR = "error"
    WARNING = "warning"
    INFO = "info"


class Code(NamedTuple):
    """`means`: for docs/reference/health.md. `do`: what an administrator types or looks at.
    `command`: the first one to type, with {name}, {peer} and {volume} of what it concerns.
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
        "start the daemons of more voters: changes of the pool are refused until most of them are up. If they are lost for good: docs/operate/recovery.md",
        "gd2 cluster status",
    ),
    Code(
        "DISK_FULL",
        Severity.ERROR,
        "the disk that holds the pool's state is full on the peer that was asked, or on a voter "
        "(these are asked, for a second at most): it neither leads nor acknowledges before there "
        "is space again",
        "free space on the disk of that peer's state folder (localstatedir); it goes on by itself. One that is read-only: stop the daemon, repair and mount the disk, start it",
        "ssh {peer} df -h",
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
        "first. The leader looks every 5 s, and its log says so once",
        "see that it is the right machine, and what became of the old one; then replace the peer, as it says (docs/operate/replace.md)",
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
        "copies, or misses files",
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
        "BRICK_FULL",
        Severity.WARNING,
        "the disk of a brick is 90 % full or more. Its peer looks every 20 s",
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
        "the self-heal daemon does it by itself: gd2 volume heal VOLUME info shows what is left",
        "gd2 volume heal {volume} info summary",
    ),
    Code(
        "MOUNT_FAILED",
        Severity.INFO,
        "in the last ten minutes a client fetched a volfile from a peer, and left without asking "
        "for that peer's bricks; or a mount on a former peer is connected to no brick",
        "on the client, make the names of the bricks resolve to addresses that it reaches, and mount again",
        "gd2 volume info {volume}",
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
        "`gd2 user remove` or `gd2 user renew` for each user; `gd2 client rekey` for the machines",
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
        "stop the volume and start it; one with copies changes over by `gd2 volume tls VOLUME on` or `off`",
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
"""In a pool with more peers online, only the voters are asked for their notices."""
ON_REQUEST = frozenset(
    {"DISK_FULL", "PEER_STRANGER", "LOG_LOST", "CLIENT_NO_DAEMON", "JOB_FAILING"}
    | {"PEER_UNREACHABLE", "BRICK_UNREACHABLE", "CLIENT_CUT_OFF", "MOUNT_FAILED"}
)
"""Found by asking other peers, which a scrape never does: metrics leave them out."""
_RANK = {code.name: rank for rank, code in enumerate(CODES)}
ALWAYS_TOLD = frozenset({"VOLUME_OFFLINE", "VOLUME_UNKNOWN", "TLS_UNUSABLE"})
"""Muted or not, a pool with one of these isn't healthy: clients can't use a volume, or may not."""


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
    """`name`: of the thing that it concerns: a peer's or volume's, PEER:/path of a brick or device.

    `peer_id`, `volume`: where that is, "" for none. `since`: epoch seconds, 0 when that isn't known.
    `do`: in place of its code's advice and command.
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
        """The first one to type; "" where that depends."""
        if self.do:
            return ""
        code, peer = BY_NAME[self.code], self.name.partition(":/")[0]
        names = {"name": self.name, "peer": peer, "volume": self.volume}
        return code.command.format(**{k: shlex.quote(v) for k, v in names.items()})

    @property
    def key(self) -> str:
        """The same for the same trouble, whatever words it is told in."""
        return f"{self.code} {self.peer_id} {self.name}"


class Notice(NamedTuple):
    """What a peer says of its machine, or the leader of another peer. `code`: of CODES, or of a newer daemon's."""

    code: str
    peer_id: str
    what: str


class FailingPart(NamedTuple):
    """Of a job: a peer's process ended without a word of its end, and is tried again and again."""

    job: jobs.Job
    peer_id: str
    note: str


class Seen(msgspec.Struct, frozen=True, kw_only=True):
    """What a peer knows of the pool beside its state. `disks_full`: ids of the peers with a full
    disk. `bricks_down`: id -> why, of started volumes' bricks whose peer says that they don't run;
    of a peer that is away nobody knows. `asked`: the peers whose `notices` these are; of the others
    counts what they have written down. `quorum_lost_at`: epoch seconds, 0 when that isn't known.
    """

    quorum: bool
    leader: str
    voters: int
    online: AbstractSet[str]
    disks_full: AbstractSet[str] = frozenset()
    notices: Sequence[Notice] = ()
    bricks_down: Mapping[str, str] = {}
    failing: Sequence[FailingPart] = ()
    asked: AbstractSet[str] = frozenset()
    quorum_lost_at: float = 0.0


def findings(view: model.View, seen: Seen, unreachable: Iterable[Finding] = ()) -> list[Finding]:
    """All that is wrong, the worst first. `unreachable`: of core/reachability.py."""
    said = {
        (condition.code, whose, condition.name): condition
        for whose, conditions in of_peers(view).items()
        if whose == POOL or whose in seen.online  # of a peer that is away nobody knows
        for condition in conditions.found
    }
    down = dict(seen.bricks_down)
    down |= {c.brick: c.why for c in said.values() if c.code == "BRICK_OFFLINE"}
    found = [
        *_of_pool(view, seen),
        *_of_peers(view, seen),
        *unreachable,
        *_of_devices(view),
        *_of_jobs(view, seen.failing),
        *_of_transactions(view),
        *of_webhooks(view),
        *_of_conditions(view, said, seen),
    ]
    for name in exposure.known_passwords(view):
        what = f"a former peer knows the password of volume {name}"
        found.append(Finding("VOLUME_KEYS_KNOWN", what, About.VOLUME, name, volume=name))
    if what := exposure.known_authority(view):
        found.append(Finding("CLIENT_KEYS_OLD", what, About.POOL))
    if what := exposure.restored(view):
        found.append(Finding("KEYS_RESTORED", what, About.POOL))
    if plain_http(view) == "on":
        found.append(
            Finding("PLAIN_HTTP", "REST is open without TLS to the whole network", About.POOL)
        )
    for volume in view.volumes():
        if volume.state is model.VolumeState.STARTED:
            found += _of_volume(view, volume, down)
            if what := exposure.overheard(volume):
                found.append(
                    Finding(
                        "PASSWORD_IN_CLEAR", what, About.VOLUME, volume.name, volume=volume.name
                    )
                )
            if what := volume_tls.pending(volume):
                found.append(
                    Finding("TLS_PENDING", what, About.VOLUME, volume.name, volume=volume.name)
                )
            found += _of_unknown_bricks(volume, down, seen, said)
    found = [finding if finding.since else _dated(finding, said) for finding in found]
    return sorted(found, key=lambda finding: _RANK[finding.code])


Said = Mapping[tuple[str, str, str], Condition]
"""What peers, and the leader for the pool, have written down: (code, whose, name) -> it."""


def _dated(finding: Finding, said: Said) -> Finding:
    """With the time since when it is so, where somebody has written that down."""
    path = finding.name.partition(":/")[2]
    known = said.get((finding.code, POOL, finding.peer_id)) or said.get(
        (finding.code, finding.peer_id, f"/{path}")
    )
    known = known or said.get((finding.code, finding.peer_id, MACHINE))
    if finding.code == "VOLUME_OFFLINE":  # since the last of its bricks went
        lost = [c for c in said.values() if (c.code, c.volume) == ("BRICK_OFFLINE", finding.volume)]
        known = max(lost, key=lambda condition: condition.since, default=None)
    return finding if known is None else finding._replace(since=known.since)


def _of_conditions(view: model.View, said: Said, seen: Seen) -> Iterator[Finding]:
    """What only the peer itself can know."""
    told = {(notice.code, notice.peer_id) for notice in seen.notices}
    for (code, peer_id, name), condition in said.items():
        host, volume = view.host(peer_id), condition.volume
        if name == MACHINE:
            if code in BY_NAME and peer_id not in seen.asked and (code, peer_id) not in told:
                yield Finding(code, condition.why, About.PEER, _name(view, peer_id), peer_id)
        elif code == "SERVICE_OFFLINE":
            why = f": {condition.why}" if condition.why else ""
            what = f"{name} on peer {host}{why}"
            yield Finding(code, what, About.SERVICE, name, peer_id, since=condition.since)
        elif code == "CERTIFICATE_ENDS":
            what = f"the certificate of volume {volume} on peer {host}: {condition.why}"
            yield Finding(code, what, About.VOLUME, volume, peer_id, volume, condition.since)
        elif code in ("BRICK_FULL", "HEAL_PENDING"):
            why = f": {condition.why}" if condition.why else ""
            what = f"volume {volume}: brick {host}:{name}{why}"
            brick = f"{host}:{name}"
            yield Finding(code, what, About.BRICK, brick, peer_id, volume, condition.since)


def _of_pool(view: model.View, seen: Seen) -> Iterator[Finding]:
    for peer_id in sorted(seen.disks_full):
        name = _name(view, peer_id)
        what = f"the disk that holds the pool's state is full on peer {name}"
        yield Finding("DISK_FULL", what, About.PEER, name, peer_id)
    for notice in seen.notices:
        if notice.code in BY_NAME:
            name = _name(view, notice.peer_id)
            yield Finding(notice.code, notice.what, About.PEER, name, notice.peer_id)
    if not seen.quorum:
        what = f"most of the {seen.voters} voters can't be reached"
        yield Finding("NO_QUORUM", what, About.POOL, since=seen.quorum_lost_at)
    elif not seen.leader:
        yield Finding("NO_LEADER", "no leader is known", About.POOL)


def _of_peers(view: model.View, seen: Seen) -> Iterator[Finding]:
    perhaps = (
        "" if seen.quorum else " is not seen; without a quorum that doesn't prove that it is down"
    )
    going = takeover.of(view.reader) or takeover.Takeover()
    for peer in view.peers():
        if peer.id in seen.online:
            continue
        if peer.id in going.glusterds:
            what = f"peer {peer.name} runs glusterd: a takeover is under way"
            do = (
                "gd2 takeover undo on the remaining peers"
                if going.back
                else "gd2 takeover run on this peer prints the line to type there"
            )
            yield Finding("PEER_OFFLINE", what, About.PEER, peer.name, peer.id, do=do)
        else:
            what = f"peer {peer.name} ({peer.id}){perhaps}"
            yield Finding("PEER_OFFLINE", what, About.PEER, peer.name, peer.id)


def _of_devices(view: model.View) -> Iterator[Finding]:
    """Those that should not have bricks, and have some; those that have less space than its record
    says.
    """
    for device in devices.all_devices(view):
        name = f"{view.host(device.peer_id)}:{device.path}"
        if device.short:
            less = f"{shown(device.short)} of its {shown(device.size)} are not there"
            what = f"device {name}: {less}: its bricks fill up before they should"
            yield Finding("DEVICE_SHORT", what, About.DEVICE, name, device.peer_id)
        if device.state is devices.State.ONLINE:
            continue
        staying = [space for space in devices.spaces(view, device.id) if not space.leaving]
        if staying:
            volumes = ", ".join(sorted({space.volume for space in staying}))
            what = f"device {name} still has {counted(len(staying), 'brick')}, of {volumes}"
            code = f"DEVICE_{device.state.value.upper()}"
            note = f": {device.note}" if device.note else ""
            yield Finding(code, what + note, About.DEVICE, name, device.peer_id)


def _of_jobs(view: model.View, failing: Iterable[FailingPart]) -> Iterator[Finding]:
    for job, peer_id, note in failing:
        name = view.host(peer_id)
        what = f"the {job.kind.value} of volume {job.volume} on peer {name}: {note}"
        yield Finding("JOB_FAILING", what, About.VOLUME, job.volume, peer_id, job.volume)


def of_webhooks(view: model.View) -> Iterator[Finding]:
    """Numbered as they are listed: the paths that tell them apart may be secrets."""
    for number, (webhook, reached) in enumerate(webhooks.hooks(view), 1):
        if reached.error:
            name = f"webhook {number} ({webhooks.without_secrets(webhook.url)})"
            what = f"{name} takes no events: {reached.error}"
            yield Finding("WEBHOOK_FAILING", what, About.POOL, name, since=reached.failing_since)


def _of_transactions(view: model.View) -> Iterator[Finding]:
    for key, item in view.reader.list(model.TRANSACTIONS):
        record = model.load(key, item.value, Transaction)
        if record.phase is Phase.STUCK:
            what = f"{record.command} ({record.id})"
            yield Finding(
                "TRANSACTION_STUCK", what, About.TRANSACTION, record.id, since=record.started
            )
    left: dict[tuple[str, str], float] = {}  # (peer, command) -> since when
    for key, item in view.reader.list(model.LEFTOVERS):
        if key.count("/") == 2:  # else the guard key of a peer's leftovers
            leftover = model.load(key, item.value, Leftover)
            where = key.split("/")[1], leftover.command
            left[where] = min(left.get(where, leftover.since), leftover.since)
    for (peer_id, command), since in sorted(left.items()):
        name = view.host(peer_id)
        what = f"{command} on peer {name}"
        yield Finding("UNDO_LEFT", what, About.PEER, name, peer_id, since=since)


def _of_volume(
    view: model.View, volume: model.Volume, down: Mapping[str, str]
) -> Iterator[Finding]:
    if not down:
        return
    for brick in volume.bricks():
        if brick.id in down:
            name = brick_name(view, brick)
            why = (
                "it is reset, and volume reset-brick ... commit brings it back"
                if brick.reset
                else down[brick.id]
            )
            cause = f": {why}" if why else ""
            what = f"volume {volume.name}: brick {name}{cause}"
            commit = shlex.join(("gd2", "volume", "reset-brick", volume.name, name, "commit"))
            do = f"when its disk is ready: {commit}" if brick.reset else ""
            yield Finding(
                "BRICK_OFFLINE", what, About.BRICK, name, brick.peer_id, volume.name, do=do
            )
    if not usable(volume, down.keys()):
        what = f"volume {volume.name}: a part of its files can't be reached"
        yield Finding("VOLUME_OFFLINE", what, About.VOLUME, volume.name, volume=volume.name)


def _of_unknown_bricks(
    volume: model.Volume, down: Mapping[str, str], seen: Seen, said: Said
) -> Iterator[Finding]:
    away = {b.id: b.peer_id for b in volume.bricks() if b.peer_id not in seen.online}
    if away and usable(volume, down.keys()) and not usable(volume, down.keys() | away.keys()):
        went = [said.get(("PEER_OFFLINE", POOL, peer_id)) for peer_id in away.values()]
        since = max(condition.since if condition else seen.quorum_lost_at for condition in went)
        what = f"volume {volume.name} has {counted(len(away), 'brick')} on offline peers"
        yield Finding("VOLUME_UNKNOWN", what, About.VOLUME, volume.name, "", volume.name, since)


def brick_name(view: model.View, brick: model.Brick) -> str:
    """As gluster writes it: PEER:/path."""
    host = view.host(brick.peer_id)
    return f"[{host}]:{brick.path}" if ":" in host else f"{host}:{brick.path}"


def _name(view: model.View, peer_id: str) -> str:
    peer = view.peer(peer_id)
    return peer.name if peer is not None else peer_id
