"""Chooses the connectivity checks for the peers to run, and turns their results into findings.

A small pool is checked completely. A large pool is sampled to bound the cost. The sample always
includes the voters, followed by other peers and volumes in the order that the caller has shuffled.
"""

import itertools
import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Literal, NamedTuple

import msgspec

from gd2raft.core import model
from gd2raft.core.addresses import ip_address, is_loopback
from gd2raft.core.findings import About, Finding, brick_name
from gd2raft.core.monitoring.network.codes import (
    BRICK_UNREACHABLE,
    CLIENT_CUT_OFF,
    CLIENT_NO_DAEMON,
    MOUNT_FAILED,
    PEER_UNREACHABLE,
)
from gd2raft.core.options import option_conflicts
from gd2raft.core.options.options import ADDRESS_FAMILY
from gd2raft.core.security import client_lists, former_peers
from gd2raft.core.wording import listed

GROUP_MAX = 12
"""The most peers of a pool or a volume that all check each other."""
NEWCOMERS_MAX, MEMBERS_MAX = 4, 6
"""The most new peers and existing members that check each other during a probe."""
VOLUMES_MAX, VOLUME_PEERS_MAX, BRICK_CHECKS_MAX = 32, 32, 256
NAMED_MAX = 5
CLIENT_MEMORY_BYTES = 256 << 20
"""Every client has this much memory. One that has less than a cache's size fails to mount."""
BY_ADDRESS = (
    "Let the client reach port 24007 at these addresses. Behind NAT, give the bricks host names, "
    "which peers and clients can resolve differently: gd2 peer edit ADDRESS address NAME"
)


class Check(NamedTuple):
    """One connectivity check that the peer `by` runs. `by` and `target` are ids.

    Depending on `kind`, the peer connects to another peer's daemon, resolves another peer's name,
    or connects to a brick or the thin arbiter of `volume` as a client would.
    """

    by: str
    kind: Literal["peer", "name", "brick", "thin-arbiter"]
    target: str
    volume: str = ""


NEW_FILES = (
    "Install the three files from `gd2 client certificate NAME` (or from your own authority) where "
    "the client's GlusterFS looks for them. If the mount has failed, mount again."
)
TLS_REFUSALS = {
    "no-files": ("it presented no certificate", NEW_FILES),
    "distrusts": ("its glusterfs.ca does not contain the bricks' authority", NEW_FILES),
    "broke-off": (
        "it closed the connection during the handshake, probably because its glusterfs.ca does not "
        "contain the bricks' authority. The client's log has the exact reason",
        NEW_FILES,
    ),
    "distrusted": (
        "its certificate comes from another authority, was revoked, or is expired or not yet valid "
        "according to the peer's clock",
        NEW_FILES,
    ),
    "clock": (
        "according to its clock, the bricks' certificates or its glusterfs.ca are expired or not "
        "yet valid",
        "Set the client's clock. If the clock is correct, renew the expired certificates. Then "
        "mount again.",
    ),
    "not-allowed": (
        "auth.ssl-allow lacks the name in the client's certificate, or the list of clients lacks "
        "its address",
        "Add the name with `gd2 volume set`, or the address with `gd2 client allow ADDRESS`. Then mount again.",
    ),
}
"""The reasons why a brick's TLS rejects a client, each with an explanation and advice."""


class BrickClients(msgspec.Struct, frozen=True):
    """The addresses of one brick's clients.

    `connected` holds the current clients, and `mounts` the FUSE mounts among them. `asked` holds
    the clients that recently looked up the brick's port. `refused` maps each client whose last TLS
    handshake failed to a key of TLS_REFUSALS.
    """

    port: int
    connected: frozenset[str]
    asked: frozenset[str]
    mounts: frozenset[str] = frozenset()
    refused: dict[str, str] = {}


class VolumeClients(msgspec.Struct, frozen=True):
    """What one peer knows about a volume's clients.

    bricks: The peer's running bricks, by id.
    mounted: The clients that have the volfile from this peer.
    gave_up: The clients that fetched the volfile and disconnected without looking up a brick.
    served: `mounted` plus clients that have just connected, or None if the daemon cannot tell.
    too_old: The clients that were refused the volfile because of their GlusterFS version.
    without_password: The clients whose volfile from this peer lacks the volume's password.
    of_snapshots: Likewise for the volume's snapshots, whose bricks have the same lists.
    """

    bricks: dict[str, BrickClients] = {}
    mounted: frozenset[str] = frozenset()
    gave_up: frozenset[str] = frozenset()
    served: frozenset[str] | None = None
    too_old: frozenset[str] = frozenset()
    without_password: frozenset[str] = frozenset()
    of_snapshots: frozenset[str] = frozenset()


class ClientSurvey(NamedTuple):
    """The reports about one volume's clients, by peer id.

    `of_pool` adds the other peers to the volume's own. It is empty unless a mount seems to have no
    daemon, or if the pool is too large to ask them all.
    """

    of_volume: Mapping[str, VolumeClients]
    of_pool: Mapping[str, VolumeClients]

    def findings(self, view: model.View, volume: model.Volume) -> list[Finding]:
        cut_off = of_clients(view, volume, list(self.of_volume.values()))
        return [*cut_off, *without_daemon(view, volume, self.of_pool)]


class Probes(NamedTuple):
    """The results of the checks that peers have run for `health`.

    failed: The reason for each check that has failed.
    clients: The surveys that show a problem, by the volume's name.
    ahead_s: The lead of each peer's clock over this peer's, if any of them differs.
    """

    failed: Mapping[Check, str] = {}
    clients: Mapping[str, ClientSurvey] = {}
    ahead_s: Mapping[str, float] = {}


def peer_checks(peers: Iterable[str]) -> list[Check]:
    """Return checks in both directions among the first GROUP_MAX of these peers."""
    group = list(dict.fromkeys(peers))[:GROUP_MAX]
    return [Check(by, "peer", target) for by, target in itertools.permutations(group, 2)]


def probe_checks(view: model.View, newcomers: Sequence[str], members: Iterable[str]) -> list[Check]:
    """Return checks in both directions between the first few new peers and members."""
    new = newcomers[:NEWCOMERS_MAX]
    old = [peer for peer in dict.fromkeys(members) if peer not in newcomers][:MEMBERS_MAX]
    pairs = [(a, b) for a, b in itertools.permutations((*new, *old), 2) if a in new or b in new]
    return [
        *(Check(a, "peer", b) for a, b in pairs),
        *(Check(a, "name", b) for a, b in pairs if ip_address(view.host(b)) is None),
    ]


def sample_volumes(volumes: Iterable[model.Volume], online: Sequence[str]) -> dict[str, list[str]]:
    """Select the first started volumes, each with those of its peers that are first in `online`."""
    rank = {peer: number for number, peer in enumerate(online)}
    started = (volume for volume in volumes if volume.state is model.VolumeState.STARTED)
    sample: dict[str, list[str]] = {}
    involved: set[str] = set()
    for volume in itertools.islice(started, VOLUMES_MAX):
        peers = sorted(rank.keys() & volume.peer_ids(), key=rank.__getitem__)[:GROUP_MAX]
        if len(involved.union(peers)) <= VOLUME_PEERS_MAX:
            involved.update(peers)
            sample[volume.name] = peers
    return sample


def brick_checks(view: model.View, sample: Mapping[str, Sequence[str]]) -> list[Check]:
    """Have every peer of a volume check each host name, and one other peer each further brick."""
    checks = []
    tried: set[tuple[str, str]] = set()
    for volume in filter(None, map(view.volume, sorted(sample))):
        peers = sample[volume.name]
        checks += thin_arbiter_checks(volume, peers[:1])
        for brick in (b for b in volume.bricks() if b.peer_id in peers):
            host = view.brick_host(brick)
            neighbour = peers[peers.index(brick.peer_id) - 1]
            for by in peers:
                if by == neighbour or (by, host) not in tried:
                    tried.add((by, host))
                    checks.append(Check(by, "brick", brick.id, volume.name))
    return checks[:BRICK_CHECKS_MAX]


def thin_arbiter_of(volume: model.Volume | None) -> model.ThinArbiter | None:
    return volume.subvols[0].thin_arbiter if volume else None


def thin_arbiter_checks(volume: model.Volume, peers: Iterable[str]) -> list[Check]:
    """Return the checks of a thin arbiter. It is not a peer, so `target` is the checking peer."""
    return [Check(by, "thin-arbiter", by, volume.name) for by in peers if thin_arbiter_of(volume)]


def find_brick(view: model.View, volume: str, brick_id: str) -> model.Brick | None:
    found = view.volume(volume)
    return next((b for b in found.bricks() if b.id == brick_id), None) if found else None


def of_checks(view: model.View, failed: Mapping[Check, str]) -> Iterator[Finding]:
    """Yield one finding per unreachable peer or brick, saying who cannot reach it and why."""
    causes: dict[Check, dict[str, list[str]]] = {}
    for check, why in sorted(failed.items()):
        causes.setdefault(check._replace(by=""), {}).setdefault(why, []).append(view.host(check.by))
    for (_, kind, target, volume), by_cause in causes.items():
        who = "; ".join(f"from {_listed(peers)}: {why}" for why, peers in by_cause.items())
        if kind == "thin-arbiter":
            if thin := thin_arbiter_of(view.volume(volume)):
                name = f"{thin.host}:{thin.path}"
                what = (
                    f"volume {volume}: writes will fail if a brick goes down, because thin arbiter "
                    f"{name} can't be reached {who}"
                )
                do = (
                    "Start the thin arbiter on its machine (setup-thin-arbiter.sh), make its name "
                    "resolve, and open its port."
                )
                yield Finding(BRICK_UNREACHABLE, what, About.BRICK, name, volume=volume, do=do)
        elif kind != "brick":
            name = view.host(target)
            thing = f"peer {name}" if kind == "peer" else f"bricks named {name}:/PATH"
            what = f"{thing} can't be reached {who}"
            yield Finding(PEER_UNREACHABLE, what, About.PEER, name, target)
        elif (brick := find_brick(view, volume, target)) is not None:
            name = brick_name(view, brick)
            what = f"volume {volume}: brick {name} can't be reached {who}"
            reset = shlex.join(("gd2", "volume", "reset-brick", volume, name))
            rename = (
                "Give the brick's host an address of the volume's IP version (IPv4 or IPv6), or "
                f"rename the brick to a HOST that has one: {reset} start; {reset} "
                f"HOST:{shlex.quote(brick.path)} commit force"
            )
            do = rename if ADDRESS_FAMILY in who else ""
            yield Finding(BRICK_UNREACHABLE, what, About.BRICK, name, brick.peer_id, volume, do=do)


def is_outside(view: model.View, host: str) -> bool:
    """Return whether `host` is the address of a machine that is not a peer."""
    return not is_loopback(host) and not view.find_peers(host)


def unreached_bricks(
    view: model.View, hosts: Iterable[str], reports: Sequence[VolumeClients]
) -> dict[str, set[str]]:
    """Return, for each client machine, the ids of the running bricks that it is not connected to.

    A brick may see the client under another address. A brick therefore counts only if the client
    looked up its port from this address, or if it has fewer clients than are seen elsewhere.
    """
    bricks = {brick: seen for report in reports for brick, seen in report.bricks.items()}
    lists = [*(seen.connected for seen in bricks.values()), *(each.mounted for each in reports)]
    outside = {host for host in frozenset().union(*lists) if is_outside(view, host)}
    most = max(len(each & outside) for each in lists)
    fewer = {brick for brick, seen in bricks.items() if len(seen.connected & outside) < most}
    return {
        host: {
            brick
            for brick, seen in bricks.items()
            if host not in seen.connected and (host in seen.asked or brick in fewer)
        }
        for host in hosts
    }


def of_clients(
    view: model.View, volume: model.Volume, reports: Sequence[VolumeClients]
) -> Iterator[Finding]:
    """Report clients that are not connected to a running brick, and mounts that failed.

    Each peer may see a client under a different address (NAT, several interfaces), so a brick is
    reported only if it has fewer clients than are seen elsewhere. A former peer that no brick
    admits does not count as cut off, because that is the purpose of a detach.
    """

    def outside(hosts: Iterable[str]) -> set[str]:
        return {host for host in hosts if is_outside(view, host)}

    bricks = {brick: seen for report in reports for brick, seen in report.bricks.items()}
    connected = {brick: outside(seen.connected) for brick, seen in bricks.items()}
    former = former_peers.addresses(view).difference(*connected.values())
    mounted = [outside(report.mounted) for report in reports]
    gave_up = outside(host for report in reports for host in report.gave_up)
    most = max([set(), *connected.values(), *(hosts - former for hosts in mounted)], key=len)
    for brick in volume.bricks():
        if brick.id in bricks and len(connected[brick.id]) < len(most):
            name = brick_name(view, brick)
            why = _why_missing(view.brick_host(brick), bricks[brick.id], most - connected[brick.id])
            what = f"volume {volume.name}: brick {name} runs, but {why}"
            yield Finding(CLIENT_CUT_OFF, what, About.BRICK, name, brick.peer_id, volume.name)
    yield from _refused_by_tls(view, volume, bricks.values(), but=most | former)
    if old := {host for report in reports for host in report.too_old}:
        what = (
            f"volume {volume.name}: client {_listed(old)} was refused: its GlusterFS is too old "
            "for the volume's options"
        )
        do = (
            "Upgrade the client and mount again. Alternatively, run "
            f"`gd2 volume reset {volume.name} OPTION` for each option that the daemon's log names "
            "(`a client is too old`)."
        )
        yield Finding(MOUNT_FAILED, what, About.VOLUME, volume.name, volume=volume.name, do=do)
    elif failed := {h for h in gave_up - former - most if client_lists.admits(view, volume, [h])}:
        hosts = {view.brick_host(brick) for brick in volume.bricks()}
        what = (
            f"volume {volume.name}: client {_listed(failed)} fetched the volfile and left without "
            f"finding the bricks. It must be able to reach {_listed(hosts)}"
        )
        do = BY_ADDRESS if all(map(ip_address, hosts)) else ""
        if large := option_conflicts.beyond_memory(volume.options, CLIENT_MEMORY_BYTES):
            sizes = listed([f"{name} ({volume.options[name]})" for name in large], NAMED_MAX)
            what += f", and must have more memory than {sizes}"
            do = (
                f"If the client has less memory, run `gd2 volume reset {volume.name} {large[0]}` "
                f"and mount again. If it has enough: {do or MOUNT_FAILED.do}"
            )
        yield Finding(MOUNT_FAILED, what, About.VOLUME, volume.name, volume=volume.name, do=do)
    elif bricks and (refused := former & gave_up.union(*mounted)):
        what = (
            f"volume {volume.name}: the former peer {_listed(refused)} fetched the volfile and is "
            "connected to no brick, because detaching a peer revokes its password and certificate"
        )
        do = (
            "Unmount the volume on that machine. If the machine is meant to be a client, check "
            "with `gd2 client list` that it is admitted, then remount."
        )
        yield Finding(MOUNT_FAILED, what, About.VOLUME, volume.name, volume=volume.name, do=do)


def _refused_by_tls(
    view: model.View, volume: model.Volume, bricks: Iterable[BrickClients], but: set[str]
) -> Iterator[Finding]:
    refused = {host: cause for seen in bricks for host, cause in seen.refused.items()}
    for cause, (why, do) in TLS_REFUSALS.items():
        if who := {h for h in refused if refused[h] == cause and is_outside(view, h)} - but:
            what = f"volume {volume.name} uses TLS, and client {_listed(who)} was rejected: {why}"
            yield Finding(MOUNT_FAILED, what, About.VOLUME, volume.name, volume=volume.name, do=do)


def without_daemon(
    view: model.View, volume: model.Volume, reports: Mapping[str, VolumeClients]
) -> list[Finding]:
    """Report mounts that the bricks see but no daemon does. `reports` is keyed by peer id.

    As in `of_clients`, the numbers of clients are compared, not their addresses.
    """

    def machine(host: str, seen_by: str) -> str:
        if not host or is_loopback(host):
            return view.host(seen_by)
        return next((peer.hostname for peer in view.find_peers(host)), host)

    if any(report.served is None for report in reports.values()):
        return []
    served = {machine(host, by) for by, report in reports.items() for host in report.served or ()}
    at_bricks = (
        {machine(host, by) for host in seen.mounts if not is_loopback(host)}
        for by, report in reports.items()
        for seen in report.bricks.values()
    )
    most = max([set(), *at_bricks], key=len)
    if len(most) <= len(served):
        return []
    what = (
        f"volume {volume.name}: the mount on {_listed(most - served)} is connected to no daemon "
        "of this pool and will miss configuration changes"
    )
    return [Finding(CLIENT_NO_DAEMON, what, About.VOLUME, volume.name, volume=volume.name)]


def _why_missing(host: str, seen: BrickClients, missing: set[str]) -> str:
    unknown = "" if ip_address(host) else f"cannot resolve {host} or "
    refused = {key: {h for h in missing if seen.refused.get(h) == key} for key in TLS_REFUSALS}
    missing = missing.difference(*refused.values())
    causes = (
        *((who, ". ".join(TLS_REFUSALS[key])) for key, who in refused.items()),
        (missing - seen.asked, f"it {unknown}cannot reach port 24007 of {host}"),
        (
            missing & seen.asked,
            f"it reached {host} recently, but cannot connect to port {seen.port} or can no longer "
            "reach port 24007 there",
        ),
    )
    return "; ".join(f"client {_listed(who)} is not connected: {why}" for who, why in causes if who)


def _listed(names: Iterable[str]) -> str:
    return listed(sorted(names), NAMED_MAX)
