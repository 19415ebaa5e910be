"""What each peer knows about client machines, and the mounts and refusals that follow from it.

A mount has one connection to the daemon that serves its volfile, and one to each brick. It may use
another source address for the bricks than for the daemon, so both kinds of address are in use.
"""

import shlex
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from typing import Literal, NamedTuple

import msgspec

from gd2raft.core import model
from gd2raft.core.addresses import is_loopback
from gd2raft.core.glusterd import takeover
from gd2raft.core.options.client_addresses import ALLOW
from gd2raft.core.pool import feature_levels
from gd2raft.core.security import client_lists, exposure
from gd2raft.core.volumes import mount_lines
from gd2raft.core.volumes.shared_storage import is_for_peers_only

Reason = Literal["volfile", "bricks", "other-peer", "local-user"]
"""Why a machine was refused.

    volfile: The address from which it asked for the volfile is not listed.
    bricks: The address from which it reaches a brick is not listed.
    other-peer: It is a peer that asked another peer for the volfile.
    local-user: It is a peer, but the program does not run as root.
"""


class Holder(msgspec.Struct, frozen=True):
    """A client that has a volume's volfile from the reporting peer, since a time in epoch seconds."""

    volume: str
    address: str
    op_version: int
    since: float
    has_password: bool


class BrickClient(msgspec.Struct, frozen=True):
    address: str
    op_version: int


class Refusal(msgspec.Struct, frozen=True):
    volume: str
    address: str
    reason: Reason
    at: float


class Wanted(msgspec.Struct, frozen=True):
    """An empty `volume` stands for all. Bricks are queried for at most `bricks_s` seconds."""

    volume: str = ""
    mounts: bool = True
    bricks_s: float = 0.0


class Report(msgspec.Struct, frozen=True):
    """One peer's answer. `at_bricks` has the mounts that one of its bricks sees, by volume."""

    holders: list[Holder] = []
    at_bricks: dict[str, list[BrickClient]] = {}
    refusals: list[Refusal] = []
    is_complete: bool = True


Reports = Mapping[str, Report]
"""By peer id."""


class Mount(NamedTuple):
    """`server` is the id of the peer that serves the volfile. Without one, `since` is 0."""

    volume: str
    machine: str
    op_version: int
    since: float
    server: str


def mounts(view: model.View, reports: Reports) -> list[Mount]:
    """Return one entry for each mount, without the pool's own services."""
    at_bricks: dict[str, list[Counter[str]]] = defaultdict(list)
    versions: dict[str, int] = {}
    for peer_id, report in reports.items():
        for volume, clients in report.at_bricks.items():
            machines = [_machine(view, client.address, peer_id) for client in clients]
            at_bricks[volume].append(Counter(machines))
            versions |= {name: c.op_version for name, c in zip(machines, clients, strict=True)}
    found = []
    served: dict[str, Counter[str]] = defaultdict(Counter)
    for peer_id, report in reports.items():
        for holder in sorted(report.holders, key=lambda each: each.since):
            volume, machine = holder.volume, _machine(view, holder.address, peer_id)
            # Services fetch the same volfile as root's mounts, and only a brick tells them apart.
            counts = [seen[machine] for seen in at_bricks.get(volume, ())]
            if holder.has_password and counts and served[volume][machine] >= max(counts):
                continue
            served[volume][machine] += 1
            found.append(Mount(volume, machine, holder.op_version, holder.since, peer_id))
    for volume, bricks in at_bricks.items():
        # Each brick may see a client at another address, so only their numbers can be compared.
        most = max(bricks, key=len)
        if len(most) > len(served[volume]):
            unserved = sorted(most.keys() - served[volume].keys())
            found += [Mount(volume, machine, versions[machine], 0.0, "") for machine in unserved]
    return sorted(mount for mount in found if not is_for_peers_only(mount.volume))


def _machine(view: model.View, address: str, seen_by: str) -> str:
    if not address or is_loopback(address):
        return view.host(seen_by)
    return next((peer.hostname for peer in view.find_peers(address)), address)


def addresses_in_use(view: model.View, reports: Reports) -> list[str]:
    """Return the addresses that the pool's list must have, so that no mount ends.

    A peer needs an entry only for a mount that may lack the password. Bricks may see that mount at
    any of the peer's addresses.
    """
    found = set()
    doubted: dict[tuple[str, str], set[str]] = defaultdict(set)
    for peer_id, holder, volume in _holders(view, reports):
        if not client_lists.follows_pool(volume):
            continue
        if not holder.has_password:
            found.add(holder.address)
        elif exposure.surely_has_password(volume, holder.address):
            continue
        # This may be a service, so its address counts only if a brick sees a mount on its machine.
        addresses = doubted[volume.name, _machine(view, holder.address, peer_id)]
        if not is_loopback(holder.address):
            addresses.add(holder.address)
    for peer_id, report in reports.items():
        for volume in filter(None, map(view.volume, report.at_bricks)):
            if not client_lists.follows_pool(volume):
                continue
            for client in report.at_bricks[volume.name]:
                mount = volume.name, _machine(view, client.address, peer_id)
                if mount in doubted or not is_peer(view, client.address):
                    found |= {client.address, *doubted.get(mount, ())}
    return sorted(found - {""})


def unlisted_holders(view: model.View, reports: Reports) -> dict[str, list[str]]:
    """Return the addresses that a volume's own list lacks, although they fetch its volfile.

    An open pool serves them. They reach the bricks from another address, or with the password.
    """
    found: dict[str, set[str]] = defaultdict(set)
    for peer_id, holder, volume in _holders(view, reports):
        is_remote = _machine(view, holder.address, peer_id) != view.host(peer_id)
        has_own_list = ALLOW in volume.options
        if is_remote and has_own_list and not client_lists.admits(view, volume, [holder.address]):
            found[volume.name].add(holder.address)
    return {name: sorted(found[name]) for name in sorted(found)}


def _holders(view: model.View, reports: Reports) -> Iterator[tuple[str, Holder, model.Volume]]:
    """Yield each holder of a volfile, after the id of the peer that serves it."""
    for peer_id, report in reports.items():
        for holder in report.holders:
            if (volume := view.volume(holder.volume)) is not None:
                yield peer_id, holder, volume


def is_peer(view: model.View, address: str) -> bool:
    return is_loopback(address) or bool(view.find_peers(address))


def refusals(view: model.View, reports: Reports) -> list[Refusal]:
    """Return the latest refusal of each address and volume, unless it has been admitted since."""
    latest: dict[tuple[str, str], Refusal] = {}
    every = (refusal for report in reports.values() for refusal in report.refusals)
    for refusal in sorted(every, key=lambda each: each.at):
        volume = view.volume(refusal.volume)
        if volume is not None and not client_lists.surely_admits(view, volume, [refusal.address]):
            latest[refusal.address, refusal.volume] = refusal
    return [latest[key] for key in sorted(latest)]


def remedy(view: model.View, refusal: Refusal) -> tuple[str, str]:
    """Return the reason for a refusal in words, and the command that lets the machine mount."""
    volume = view.volume(refusal.volume)
    if refusal.reason == "other-peer":
        why = (
            "it is a peer and used another peer as its server. If its mount has failed, or "
            "`gd2 client list` shows no server for it, mount it again from localhost"
        )
        return why, mount_lines.peer_command(volume) if volume else ""
    own_list = (
        ["volume", refusal.volume] if volume and not client_lists.follows_pool(volume) else []
    )
    why = {
        "volfile": "its address is not listed",
        "bricks": "it reaches the bricks from this address, which is not listed",
        "local-user": "the program runs on a peer but not as root, and an entry admits all its users",
    }[refusal.reason]
    return why, shlex.join(["gd2", "client", "allow", refusal.address, *own_list])


def is_inherited_open(view: model.View) -> bool:
    """Return whether the pool admits every machine only because nobody has closed it yet."""
    cluster = view.cluster()
    return cluster is not None and not cluster.closed and can_close(view)


def can_close(view: model.View) -> bool:
    going = takeover.of(view.reader)
    is_moving = going is not None and going.under_way
    return feature_levels.enabled(view, client_lists.FEATURE) and not is_moving
