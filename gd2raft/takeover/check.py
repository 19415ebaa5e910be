"""The checks before a takeover. They report all problems at once, each with a remedy.

This module performs no I/O. It works on the `Facts` that look.py collects on this machine.
"""

import re
import shlex
from collections.abc import Callable, Iterator

import msgspec

from gd2raft.config import Config
from gd2raft.core import model
from gd2raft.core.glusterd.takeover import NOT_IN_11
from gd2raft.core.glusterd.workdir import WORKDIR
from gd2raft.core.monitoring.pool import two_servers
from gd2raft.core.pool import server_quorum
from gd2raft.core.volumes.gluster_versions import GLUSTERFS_11
from gd2raft.features.quota import records as quotas
from gd2raft.gluster.glusterd_directory import GlusterdDirectory, GlusterdVolume
from gd2raft.takeover import snapshots
from gd2raft.takeover.records import TYPES, volume_of

IN_CLUSTER = "Peer in Cluster"
ON = ("on", "enable", "yes", "true", "1")
RESTART = (
    "kill only the glusterd process and start it again (on Debian, stopping its service also "
    "stops the bricks, unless the unit has KillMode=process)"
)
DETACH = (
    "replace or remove its bricks, then run: gluster peer detach {0} (add `force` if other peers "
    "are also down or rejected)"
)
HERE = "this peer"
BEFORE_GD2RAFT = frozenset({"network.target", "network-online.target", "local-fs.target"})
STARTED, QUOTAD = "1", "gluster/quotad"
ALLOW = "auth.allow "
NOT_STORED = (*NOT_IN_11, f"old.{ALLOW}")
"""glusterd 11 shows these only until it restarts, so peers that agree may differ in them."""
NOT_COMPARED = (
    *NOT_STORED,
    f"{server_quorum.TYPE} ",
    "snap-max-",
    "features.limit-usage ",
    "features.soft-limit ",
)
"""Options that are ignored when comparing with the pool.

Server quorum is off during the takeover, and glusterd stores but does not show the last three.
"""

Copies = dict[str, dict[str, frozenset[str]]]
"""Maps a peer and a volume name to the lines with which that peer describes the volume."""


class Problem(msgspec.Struct, frozen=True):
    code: str
    message: str
    hint: str


FILES = Problem(
    "glusterd-files",
    "after the takeover, /var/lib/glusterd does not hold the pool's configuration. Its vols/*/info "
    "stay frozen until `gd2 takeover finish`, and a backup of the directory is outdated or empty",
    "make backups with `gd2 cluster export FILE`, and let scripts read `gluster volume info`",
)
"""A notice for every takeover."""


class Site(msgspec.Struct, frozen=True, kw_only=True):
    """What the site has configured for glusterd outside glusterd.vol.

    arguments       glusterd's arguments, if they are not the usual ones
    lacks_service   True if the machine has systemd but no gd2raft.service
    own_unit        the file with which the site has replaced the whole glusterd.service
    settings        the file and the text of each line in its drop-ins and environment files
    starts_after    the units that are ordered before glusterd, but not before gd2raft
    bound_units     the units that systemd stops whenever glusterd.service stops
    starts_at_boot  False if the machine has systemd, and glusterd.service is not enabled
    """

    arguments: tuple[str, ...] = ()
    lacks_service: bool = False
    own_unit: str = ""
    settings: tuple[tuple[str, str], ...] = ()
    starts_after: tuple[str, ...] = ()
    bound_units: tuple[str, ...] = ()
    starts_at_boot: bool = True


class OtherPeer(msgspec.Struct, frozen=True):
    """Another peer as glusterd sees it. `over` is True if gd2raft responds there with its id."""

    id: str
    name: str
    connected: bool
    state: str
    over: bool = False


class Facts(msgspec.Struct, frozen=True, kw_only=True):
    """What is known about this machine and its cluster before a takeover.

    workdir          the path of `directory`
    peers            the other peers, or None if glusterd is not running
    copies           the volumes as each glusterd describes them
    pool_copies      the volumes as some of the peers that already run gd2raft describe them
    geo_replication  the volumes with a geo-replication session that cannot be imported
    session_notices  warnings about the other sessions, each with what to do
    missing_copies   the copies of bricks that LVM does not find here, each with what to do
    rebalancing      the volumes that are being rebalanced
    healing          the volumes with pending heals
    port             the port that glusterd listens on
    config           the configuration that gd2raft will have
    cannot_listen    the reason why gd2raft cannot listen on its peer address
    quota_at_risk    see quotad_filter.py
    running          the paths of this machine's running bricks and the volfile ids of its other
                     GlusterFS processes, or None if they are unknown
    """

    directory: GlusterdDirectory
    peers: tuple[OtherPeer, ...] | None
    workdir: str = WORKDIR
    copies: Copies = {}
    pool_copies: Copies = {}
    geo_replication: tuple[str, ...] = ()
    session_notices: tuple[tuple[str, str], ...] = ()
    missing_copies: tuple[tuple[str, str], ...] = ()
    rebalancing: tuple[str, ...] = ()
    healing: tuple[str, ...] = ()
    port: int = 24007
    config: Config = Config()
    state_in_use: bool = False
    cannot_listen: str = ""
    lost_settings: tuple[str, ...] = ()
    unknown_options: tuple[str, ...] = ()
    quota_at_risk: tuple[str, ...] = ()
    running: frozenset[str] | None = None
    site: Site = Site()


def problems(facts: Facts) -> list[Problem]:
    known = facts.directory
    if facts.state_in_use and facts.peers is None and not (known.volumes or known.peers):
        # The other checks would advise starting glusterd on a machine that gd2raft manages.
        return [
            Problem(
                "state",
                f"gd2raft already manages this peer (its state is in {facts.config.state}), and "
                "glusterd has no volumes or peers here",
                "there is nothing to take over; `gd2 peer list` shows the pool",
            )
        ]
    found = [*_of_peers(facts), *_of_copies(facts.copies), *_of_machine(facts), *_of_daemon(facts)]
    found += _of_service(facts.site)
    differences = [list(_of_pool(facts, peer)) for peer in facts.pool_copies]
    if differences and all(differences):
        found += differences[0]
    for volume in facts.directory.volumes:
        found += _of_volume(volume)
    return found


def notices(facts: Facts) -> Iterator[Problem]:
    """Yield warnings that do not prevent the takeover."""
    if facts.running is not None:
        yield from _of_processes(facts.directory, facts.running)
    if facts.peers is not None and len(facts.peers) == 1:
        yield _two_servers(facts.peers[0])
    for name in facts.healing:
        yield Problem(
            "heal",
            f"volume {name} has files that are waiting for self-heal or are being written, or "
            "a heal index that cannot be read; healing continues during the takeover",
            f"if a brick is down, start it and let it heal first: gluster volume heal {name} info summary",
        )
    if facts.quota_at_risk:
        yield Problem(
            "quota-daemon",
            "the quota daemon of GlusterFS 11 crashes when it serves several volumes. gd2raft "
            "restarts it with a configuration that avoids the crash, so writes to "
            f"{', '.join(facts.quota_at_risk)} may pause for a few seconds",
            "if `gluster volume status` already shows a Quota Daemon offline, run: gluster "
            f"volume start {facts.quota_at_risk[0]} force",
        )
    for message, hint in facts.session_notices:
        yield Problem("geo-replication", message, hint)
    if facts.lost_settings:
        yield Problem(
            "settings",
            f"options of glusterd.vol that are not taken over: {', '.join(facts.lost_settings)}",
            "keep glusterd if you depend on them",
        )
    yield from _of_site(facts.site)
    if facts.unknown_options:
        yield Problem(
            "unknown-options",
            "volume options that are kept but have no effect in gd2raft: "
            f"{', '.join(facts.unknown_options)}",
            "keep glusterd if you depend on them",
        )
    if facts.config.client_host:
        yield Problem(
            "bind-address",
            f"gd2raft will listen on {facts.config.clientaddress} only",
            f"use that address as the endpoint: export GD2_ENDPOINTS=http://{facts.config.clientaddress}",
        )


def _of_service(site: Site) -> Iterator[Problem]:
    """Report what would keep gd2raft or the mounts that require glusterd.service from starting."""
    if site.lacks_service:
        yield Problem(
            "service",
            "this machine runs systemd, but gd2raft.service is not installed",
            "install gd2raft from its package or its bundle",
        )
    if site.own_unit:
        yield Problem(
            "glusterd-unit",
            f"{site.own_unit} replaces the whole unit glusterd.service, so gd2raft cannot provide "
            "that name",
            "move the file away and run `systemctl daemon-reload`, which leaves glusterd running. "
            "Add the settings that you still need with `systemctl edit gd2raft`",
        )
    for file, line in site.settings:
        name, _, value = line.partition("=")
        if name.strip() == "Before" and BEFORE_GD2RAFT.intersection(value.split()):
            yield Problem(
                "glusterd-unit",
                f"{file} has the line {line}, which would form an ordering cycle at boot, because "
                "gd2raft starts after the network and the local file systems",
                "remove that line and run `systemctl daemon-reload`. Mounts with the option "
                "_netdev start after gd2raft without it",
            )


def _of_site(site: Site) -> Iterator[Problem]:
    """Name each of the site's settings for glusterd that will not apply to gd2raft."""
    lines_of: dict[str, list[str]] = {}
    for file, line in site.settings:
        lines_of.setdefault(file, []).append(line)
    for file, lines in lines_of.items():
        yield Problem(
            "service-settings",
            f"these settings of glusterd.service in {file} will not apply to gd2raft: "
            f"{'; '.join(lines)}",
            "add those that you need with `systemctl edit gd2raft`. That service already restarts "
            "a daemon that fails, and stops the bricks at shutdown. The file can stay",
        )
    if site.starts_after:
        units = " ".join(site.starts_after)
        yield Problem(
            "service-order",
            f"glusterd starts after these units, but gd2raft will not wait for them: {units}",
            "if the bricks need them, run `systemctl edit gd2raft`, and add to the section "
            f"[Unit]: After={units}",
        )
    if site.bound_units:
        units = " ".join(site.bound_units)
        yield Problem(
            "bound-units",
            f"these units are bound to glusterd.service, and stop when the daemon stops: {units}",
            f"start them after the takeover: systemctl start {units}",
        )
    if site.arguments:
        yield Problem(
            "arguments",
            f"glusterd's arguments will not apply to gd2raft: {shlex.join(site.arguments)}",
            "set what you need in /etc/gd2raft/gd2raft.toml, for example loglevel",
        )
    if not site.starts_at_boot:
        yield Problem(
            "not-enabled",
            "glusterd.service is not enabled, but gd2raft will start at every boot",
            "if a cluster manager such as Pacemaker starts the daemon, let it manage "
            "gd2raft.service, and run `systemctl disable gd2raft` after the takeover",
        )


def _two_servers(other: OtherPeer) -> Problem:
    """Explain the roles in a pool of two, in which the peer that is taken over first votes."""
    roles = (other.name, "this server") if other.over else ("this server", other.name)
    return Problem(
        "two-servers",
        f"the pool has two servers, and only the one that is taken over first will vote. "
        f"{two_servers.failures(*roles)} Bricks and mounts on the survivor keep running",
        "to let either server fail without a manual step, install gd2raft on a third machine "
        "without bricks after the takeover, and add it as a tie-breaker: gd2 peer probe HOST",
    )


def _of_processes(directory: GlusterdDirectory, running: frozenset[str]) -> Iterator[Problem]:
    """Warn about bricks and a quota daemon that are not running.

    glusterd does not record `reset-brick start`, so such a brick looks like one that crashed.
    """
    started = [v for v in directory.volumes if v.info.get("status") == STARTED]
    for volume in started:
        if down := [path for path in directory.own_bricks(volume) if path not in running]:
            yield Problem(
                "brick-down",
                f"bricks of volume {volume.name} are not running here, and gd2raft will start "
                f"them: {', '.join(down)}",
                "if you are working on their disks, finish that first and then run: gluster "
                f"volume reset-brick {volume.name} BRICK BRICK commit force",
            )
    limited = [v.name for v in started if v.info.get(quotas.ON) in ON and directory.own_bricks(v)]
    if limited and QUOTAD not in running:
        yield Problem(
            "quota-daemon-down",
            "the quota daemon is not running here, so writes to directories with limits on "
            f"{', '.join(limited)} fail",
            f"gd2raft will start it; to start it now, run: gluster volume start {limited[0]} force",
        )


def _of_copies(copies: Copies) -> Iterator[Problem]:
    """Report volumes whose definitions differ between glusterds.

    Connected glusterds automatically adopt the higher version of a volume. Copies that still differ
    therefore have the same version, and the newest is that of the peers that stayed connected.
    """
    for name in sorted({name for volumes in copies.values() for name in volumes}):
        holders: dict[frozenset[str], list[str]] = {}
        for peer, volumes in copies.items():
            stored = (line for line in volumes.get(name, ()) if not line.startswith(NOT_STORED))
            holders.setdefault(frozenset(stored), []).append(peer)
        if problem := _of_allow_lists(name, list(holders)):
            yield problem
            continue
        (common, most), *others = sorted(holders.items(), key=lambda pair: -len(pair[1]))
        for copy, peers in others:
            what = (
                ", ".join(sorted(copy ^ common)[:6])
                if copy and common
                else "the volume is missing on some of these peers"
            )
            newest = (
                f"assume that the copy on {', '.join(most)} is the newest, since most peers have it"
                if len(most) > len(others[0][1])
                else f"the newest copy is the one whose vols/{name}/info in glusterd's working "
                "directory has the latest modification time"
            )
            yield Problem(
                "volume-differs",
                f"volume {name} on {', '.join(peers)} differs from that on {', '.join(most)}: {what}",
                f"{newest}. On each peer with an older copy, replace the directory vols/{name} "
                f"with the newest; then {RESTART}",
            )


def _of_allow_lists(name: str, copies: list[frozenset[str]]) -> Problem | None:
    """Report copies that differ only in auth.allow.

    When the bricks change, each glusterd 11 adds the other peers to that option.
    """
    differing = frozenset.union(*copies) - frozenset.intersection(*copies)
    if not differing or not all(line.startswith(ALLOW) for line in differing):
        return None
    lists = sorted(line.removeprefix(ALLOW) for line in differing)
    if len(lists) < len(copies):  # One copy has no list and so allows every client.
        return None
    everybody = ",".join(dict.fromkeys(host for hosts in lists for host in hosts.split(",")))
    return Problem(
        "volume-differs",
        f"the peers differ in auth.allow of volume {name}: {'; '.join(lists[:6])}",
        "set the same list on all peers; this combined list admits every current client: gluster "
        f"volume set {name} {ALLOW}{shlex.quote(everybody)}\n  then, on any peer that is "
        f"rejected: {RESTART}",
    )


def _of_pool(facts: Facts, peer: str) -> Iterator[Problem]:
    """Report changes that were made through glusterd after the first peer was taken over."""
    own, pool = facts.copies.get(HERE), facts.pool_copies[peer]
    if own is None or not pool:
        return
    for name in sorted(own.keys() | pool.keys()):
        here, there = own.get(name, frozenset()), pool.get(name, frozenset())
        lines = [
            f"{line} (only {'here' if line in here else 'there'})"
            for line in sorted(here ^ there)
            if not line.startswith(NOT_COMPARED)
        ]
        if not (here and there):
            lines = [f"it exists only {'here' if here else 'there'}"]
        if lines:
            yield Problem(
                "volume-differs",
                f"volume {name} differs from that on {peer}, which already runs gd2raft: "
                f"{', '.join(lines[:6])}",
                f"revert the change here (for an option: gluster volume set or reset {name} "
                "OPTION, with `all` as the name for a global option), and make it again after "
                "all peers are taken over. If glusterd cannot revert it (a new volume or a new "
                "user.* option), run gd2 takeover undo on the peers that run gd2raft, and start "
                "again",
            )


def _of_daemon(facts: Facts) -> Iterator[Problem]:
    config = facts.config
    if facts.port != config.client_port:
        yield Problem(
            "port",
            f"glusterd listens on port {facts.port}, but gd2raft would listen on "
            f"{config.client_port}, where clients would not find it",
            f"set clientaddress in gd2raft's configuration to :{facts.port}",
        )
    if facts.cannot_listen:
        yield Problem(
            "peer-port",
            f"gd2raft could not listen on {config.peeraddress}: {facts.cannot_listen}",
            "stop the program that listens there (see ss -ltnp), or set peeraddress to another "
            "port on all peers",
        )
    if facts.state_in_use:
        yield Problem(
            "state",
            f"{config.state} already holds the state of a gd2raft peer",
            "if that peer is in use (gd2 peer list), there is nothing to take over here; "
            "otherwise move the directory away, or set localstatedir to another one",
        )
    if config.store != "raft":
        yield Problem(
            "store",
            f"a takeover is not supported with the store {config.store}",
            "remove the key `store` from gd2raft's configuration",
        )


def _of_peers(facts: Facts) -> Iterator[Problem]:
    if facts.peers is None:
        yield Problem(
            "glusterd-down",
            "glusterd is not running or not responding here, so the state of the other peers is "
            "unknown",
            "start it (systemctl start glusterd), and check again",
        )
    for peer in facts.peers or ():
        if peer.over:
            continue
        if peer.state != IN_CLUSTER:
            yield Problem(
                "peer-rejected",
                f"{peer.name} is not a full member of the cluster: {peer.state or 'unknown state'}",
                _against_rejection(facts, peer),
            )
        elif not peer.connected:
            yield Problem(
                "peer-away",
                f"{peer.name} is disconnected",
                "start its daemon: gd2raft if it was taken over, otherwise glusterd. If the peer "
                f"is permanently lost, {DETACH.format(peer.name)}",
            )


def _against_rejection(facts: Facts, peer: OtherPeer) -> str:
    """Return the remedy for a rejected peer, beginning with the usual cause after an upgrade."""
    general = (
        "compare `gluster volume info` on both peers and fix the difference first. To remove the "
        f"peer instead, {DETACH.format(peer.name)}"
    )
    if facts.directory.op_version_max < GLUSTERFS_11:
        return f"its volumes may differ from those here: {general}"
    infos = (volume.info for volume in facts.directory.volumes)
    if not (
        dropped := sorted({key for info in infos for key in info if key.startswith(NOT_IN_11)})
    ):
        return (
            f"run `gd2 takeover check` on {peer.name} too, because its files may have options that "
            f"GlusterFS 11 no longer knows. If they have none, {general}"
        )
    script = "; ".join(f"/^{re.escape(key)}=/d".replace("\\-", "-") for key in dropped)
    return (
        f"this peer's files have options that GlusterFS 11 no longer knows ({', '.join(dropped)}), "
        "and peers that have already dropped them reject it. Remove them: sed -i "
        f"{shlex.quote(script)} {shlex.quote(facts.workdir)}/vols/*/info\n  then {RESTART}. Run "
        "`gd2 takeover check` on the other peers too"
    )


def _of_machine(facts: Facts) -> Iterator[Problem]:
    directory = facts.directory
    if directory.op_version < model.OP_VERSION_MIN:
        yield Problem(
            "op-version",
            f"the cluster's op-version is {directory.op_version}, but gd2raft requires at least "
            f"{model.OP_VERSION_MIN}",
            "upgrade all peers and clients to GlusterFS 10 or later, then run: gluster volume "
            f"set all cluster.op-version {model.OP_VERSION_MIN}",
        )
    for message, hint in (*snapshots.obstacles(directory), *facts.missing_copies):
        yield Problem("snapshots", message, hint)
    if facts.geo_replication:
        yield Problem(
            "geo-replication",
            "the geo-replication sessions of these volumes are stored in a form that gd2raft "
            f"cannot read: {', '.join(facts.geo_replication)}",
            "stop and delete the sessions, and create them again with force. They keep their progress",
        )
    if directory.options.get("nfs-ganesha") in ON:
        yield Problem(
            "nfs-ganesha",
            "an NFS-Ganesha service that gluster manages is not taken over",
            "run `gluster nfs-ganesha disable`, and run NFS-Ganesha as a separate service",
        )
    for name in facts.rebalancing:
        yield Problem(
            "rebalance",
            f"volume {name} is being rebalanced",
            f"wait until the rebalance has finished, or stop it: gluster volume rebalance {name} "
            "stop",
        )


def _of_volume(volume: GlusterdVolume) -> Iterator[Problem]:
    info, name = volume.info, volume.name
    leaving = [
        f"{b['hostname']}:{b['path']}"
        for b in volume.bricks.values()
        if b.get("decommissioned") == "1"
    ]
    if leaving:
        yield Problem(
            "remove-brick",
            f"bricks are being removed from volume {name}: {', '.join(leaving)}",
            f"run `gluster volume remove-brick {name} {' '.join(leaving)} commit` first, or the "
            "same command with `stop`",
        )
    for code, stands_against, what in REFUSED:
        if stands_against(volume):
            yield Problem(
                code,
                f"volume {name} {what}, which gd2raft does not support",
                WAYS_OUT[code].format(name),
            )
    try:
        if info["type"] in TYPES:
            volume_of(volume)
    except (KeyError, ValueError) as error:
        yield Problem(
            "damaged",
            f"the files of volume {name} in glusterd's working directory are incomplete: {error}",
            f"copy vols/{name} from a healthy peer; then {RESTART}",
        )


MOVE_DATA = (
    "move its data to another volume, and delete {0}. Read the files with GlusterFS 5 or older: "
    "later versions may mount the volume, but cannot reassemble its files"
)
WAYS_OUT = {
    "tier": MOVE_DATA,
    "stripe": MOVE_DATA,
    "rdma": "stop the volume, then run: gluster volume set {0} config.transport tcp",
    "nfs": "export it with NFS-Ganesha instead, then run: gluster volume set {0} nfs.disable on",
    "nfs-ganesha": "export it in NFS-Ganesha's own configuration, then run: gluster nfs-ganesha disable. If "
    "that is already disabled, stop glusterd on all peers and remove ganesha.enable from their "
    "vols/{0}/info",
}
REFUSED: tuple[tuple[str, Callable[[GlusterdVolume], bool], str], ...] = (
    ("tier", lambda v: v.info.get("tier-enabled", "0") != "0" or v.info.get("type") == "5", "is tiered"),
    ("stripe", lambda v: v.info.get("type", "0") not in (*TYPES, "5"), "is striped"),
    ("rdma", lambda v: v.info.get("transport-type", "0") != "0", "uses RDMA"),
    ("nfs", lambda v: v.info.get("nfs.disable") in ("off", "disable", "no", "false", "0"), "is served by gluster's own NFS"),
    ("nfs-ganesha", lambda v: v.info.get("ganesha.enable") in ON, "is exported by NFS-Ganesha through gluster"),
)  # fmt: skip
"""The unsupported features, as (problem code, test of a volume, description)."""
