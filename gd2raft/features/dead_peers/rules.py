"""Decides which clients may be disconnected from the bricks of a silent machine.

The machine may only be cut off, so a reset must be harmless if it returns a moment later. Each
function returns what forbids the reset, or "" if nothing does.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from collections.abc import Set as AbstractSet
from typing import NamedTuple

import msgspec

from gd2raft.core import model
from gd2raft.core.security.peer_access import ip_addresses
from gd2raft.core.volumes import availability, tcp_timeouts
from gd2raft.core.volumes.multi_client import STRICT_LOCKS
from gd2raft.core.volumes.option_values import truth
from gd2raft.core.volumes.rating import Fault

OPTION = "user.isolate-dead-peers"
SILENT_S = 5.0
"""The witnesses are asked after this much silence. Their own test takes another second."""
TOGETHER_S = 5.0
"""Connections that were first seen within this time count as equally old."""


class BrickConnection(msgspec.Struct, frozen=True):
    """A socket that leads to the brick with the id `brick`. `seen_at` is when it was first listed."""

    inode: int
    brick: str
    address: str
    port: int
    seen_at: float


class Client(msgspec.Struct, frozen=True, kw_only=True):
    """A process on this machine. `reset_before` has the ids of bricks that it was reset from."""

    pid: int
    started_at: int
    connections: tuple[BrickConnection, ...]
    reset_before: frozenset[str] = frozenset()
    has_strict_locks: bool = False


class Testimony(msgspec.Struct, frozen=True):
    """One peer's view. `client_machines` counts the machines that use each of its bricks, by id.

    `unfit_client` is the address of one of them that is no peer, or that is a server of the set.
    """

    is_silent: bool
    client_machines: dict[str, int] = {}
    unfit_client: str = ""


class Suspicion(NamedTuple):
    """The peer `observer` no longer hears the peer `silent`, which has a brick in this set."""

    volume: model.Volume
    subvol: model.Subvolume
    silent: str
    observer: str

    @property
    def silent_bricks(self) -> list[model.Brick]:
        return [brick for brick in self.subvol.bricks if brick.peer_id == self.silent]

    @property
    def going(self) -> frozenset[str]:
        """The ids of the silent bricks."""
        return frozenset(brick.id for brick in self.silent_bricks)

    @property
    def staying(self) -> frozenset[str]:
        return frozenset(b.id for b in self.subvol.bricks if b.peer_id != self.silent)

    @property
    def witnesses(self) -> frozenset[str]:
        """The peers that must confirm the silence, including the observer."""
        return frozenset({self.observer, *servers_of(self.subvol)} - {self.silent})

    def connections_of(self, client: Client) -> list[BrickConnection]:
        """Return the connections that a reset of this client would end."""
        going = self.going
        return [each for each in client.connections if each.brick in going]


def servers_of(subvol: model.Subvolume) -> set[str]:
    return {brick.peer_id for brick in subvol.bricks}


def unfit_client(view: model.View, subvol: model.Subvolume, addresses: AbstractSet[str]) -> str:
    """Return a client's address that does not belong to a peer outside the set, or "".

    Nobody resets a client outside the pool, or on the silent server, so it would read old data from
    that server's brick. A client on another server loses two bricks if that one is cut off next.
    """
    servers = servers_of(subvol)
    others = (peer for peer in view.peers() if peer.id not in servers)
    return min(addresses.difference(*map(ip_addresses, others)), default="")


def is_enabled(volume: model.Volume) -> bool:
    return bool(truth(volume.options.get(OPTION, "off")))


def volume_obstacle(volume: model.Volume) -> str:
    if not tcp_timeouts.has_client_quorum(volume):
        return "the volume has no client quorum"
    # Such a client never opens a locked file on the brick again, so the file would never heal.
    if truth(volume.options.get(STRICT_LOCKS, "off")):
        return f"{STRICT_LOCKS} is on"
    if not any(_can_spare_a_peer(volume, subvol) for subvol in volume.subvols):
        return "no set of the volume can spare a peer and keep a majority of its bricks"
    return ""


def _can_spare_a_peer(volume: model.Volume, subvol: model.Subvolume) -> bool:
    return any(
        _can_spare(Suspicion(volume, subvol, brick.peer_id, observer="")) for brick in subvol.bricks
    )


def _can_spare(suspicion: Suspicion) -> bool:
    only_this_set = msgspec.structs.replace(suspicion.volume, subvols=(suspicion.subvol,))
    return availability.can_spare(only_this_set, suspicion.going, frozenset())


def local_obstacle(suspicion: Suspicion, silent_s: float | None, steady: AbstractSet[str]) -> str:
    """Judge what the observer knows itself. It has heard the `steady` peers for SILENT_S."""
    if not is_enabled(suspicion.volume):
        return f"{OPTION} is off"
    if obstacle := volume_obstacle(suspicion.volume):
        return obstacle
    if suspicion.observer in servers_of(suspicion.subvol):
        return "this peer is a server of the set"
    if not _can_spare(suspicion):
        return "the set cannot spare that peer's bricks"
    if silent_s is None or silent_s < SILENT_S:
        return "its machine is not known to be silent"
    others = suspicion.witnesses - {suspicion.observer}
    # The ports of a switch that has rebooted do not all return at the same moment.
    if not others <= steady:
        return "another peer of the set is silent too, so this peer may be cut off"
    return ""


def copies_obstacle(suspicion: Suspicion, faults: Mapping[str, Fault]) -> str:
    """Require that all other copies are good, even in a set that could spare a second brick."""
    for brick in suspicion.subvol.bricks:
        if brick.id in suspicion.staying and brick.id in faults:
            return f"the set's brick {brick.path} on another peer {faults[brick.id].why}"
    return ""


def witness_obstacle(suspicion: Suspicion, testimonies: Mapping[str, Testimony]) -> str:
    """Judge the answers of the witnesses, by peer id."""
    if not suspicion.witnesses <= testimonies.keys():
        return "a peer of the set has not answered"
    # If two servers that are cut off from each other both reset, each writes to other bricks.
    if not all(testimonies[peer_id].is_silent for peer_id in suspicion.witnesses):
        return "its machine answers a peer of the set"
    machines: dict[str, int] = {}
    for testimony in testimonies.values():
        if testimony.unfit_client:
            return f"the client at {testimony.unfit_client} is no peer, or is a server of the set"
        machines |= testimony.client_machines
    if not suspicion.staying <= machines.keys():
        return "another brick of the set does not respond"
    # A client that lacks another brick needs the silent one, and would find it stale on its return.
    if len({machines[brick] for brick in suspicion.staying}) > 1:
        return "some client is not connected to all other bricks of the set"
    return ""


def client_obstacle(suspicion: Suspicion, client: Client) -> str:
    """Judge a client that is connected to a brick on the silent machine."""
    if client.has_strict_locks:
        return "it was mounted with strict-locks"
    # A brick forgets the locks of a client that reconnects. Resets in turn would leave none.
    if client.reset_before & suspicion.staying:
        return "it has already been disconnected from another brick of the set"
    counts = Counter(each.brick for each in client.connections)
    graphs = max(counts[brick] for brick in suspicion.going)
    if any(counts[brick] < graphs for brick in suspicion.staying):
        return "it is not connected to all other bricks of the set"
    staying = [each for each in client.connections if each.brick in suspicion.staying]
    if _oldest(staying) > _oldest(suspicion.connections_of(client)) + TOGETHER_S:
        return "it has reconnected to all other bricks, so only this one may know its locks"
    return ""


def _oldest(connections: Sequence[BrickConnection]) -> float:
    return min(each.seen_at for each in connections)
