"""Decides which callers get a mount's volfile, and remembers the machines that were refused.

The bricks enforce the lists of clients. This module keeps volfiles from the machines that the bricks
would refuse, and sees those refusals coming, because a client asks the daemon for a brick's port
from the address with which it then connects.
"""

import time
from collections.abc import Awaitable, Callable, Sequence

import structlog

from gd2raft.core import model
from gd2raft.core.addresses import is_loopback
from gd2raft.core.monitoring.clients.client_reports import Reason, Refusal, remedy
from gd2raft.core.security import client_lists, former_peers
from gd2raft.core.security.peer_access import ip_addresses
from gd2raft.core.volumes.shared_storage import is_for_peers_only
from gd2raft.membership import Membership
from gd2raft.sunrpc.backend import ConnectionInfo

KEPT_MAX = 256
KEPT_S = 3600.0

MayMean = Callable[[Sequence[str], Sequence[str]], Awaitable[bool]]
"""Receives host names and addresses, and returns whether a name may resolve to one of those."""

log = structlog.get_logger("gluster")


class ClientScreening:
    def __init__(self, membership: Membership, may_mean: MayMean) -> None:
        self._membership = membership
        self._may_mean = may_mean
        self._refused: dict[tuple[str, str], Refusal] = {}  # The oldest comes first.

    async def serves(self, volume: model.Volume, connection: ConnectionInfo) -> bool:
        """Return whether a caller that is not root on this machine gets the volume's volfile."""
        view, address = self._membership.view(), connection.peer_host
        if is_for_peers_only(volume.name):
            log.warning(
                "refused a mount, because only peers may mount this volume; on a peer, mount it "
                "as root from that peer's own address",
                volume=volume.name,
                client=address,
            )
            return False
        if client_lists.is_rejected(volume, address):
            return not client_lists.is_closed(view)
        own = self._own_addresses(connection)
        if await self._admits(volume, [address, *own]):
            return True
        if own:
            self._note(volume, own[0], "local-user")
        elif peers := view.find_peers(address):
            others = [each for peer in peers for each in ip_addresses(peer)]
            if not client_lists.is_closed(view) and await self._admits(volume, others):
                return True  # It may reach the bricks over another network, as under glusterd.
            self._note(volume, address, "other-peer")
        else:
            self._note(volume, address, "volfile")
        return not client_lists.is_closed(view)

    async def _admits(self, volume: model.Volume, addresses: Sequence[str]) -> bool:
        """Return whether the bricks would admit one of a machine's addresses.

        A machine that a host name admits is no longer listed as refused.
        """
        view = self._membership.view()
        if not client_lists.admits(view, volume, addresses):
            return False
        names = client_lists.deciding_names(view, volume, addresses)
        if names and not await self._may_mean(names, addresses):
            return False
        for address in addresses if names else ():
            self._refused.pop((address, volume.name), None)
        return True

    def _own_addresses(self, connection: ConnectionInfo) -> list[str]:
        """Return the addresses at which bricks may see a caller on this machine, or else []."""
        address, me = connection.peer_host, self._membership.peer_id
        peer = self._membership.view().peer(me)
        if peer is None or not (is_loopback(address) or address == connection.local_address):
            return []
        in_use = model.host_of(peer.addresses[0])
        others = sorted(ip_addresses(peer), key=lambda each: each != in_use)
        return sorted([address, *others], key=is_loopback)

    async def asked_for_port(self, brick_path: str, connection: ConnectionInfo) -> None:
        """Note a client that a local brick is about to refuse."""
        view, address = self._membership.view(), connection.peer_host
        if connection.is_local or view.find_peers(address):
            return
        claim = view.brick_claims(self._membership.peer_id).get(brick_path)
        volume = view.volume(claim.volume) if claim else None
        if volume is None or is_for_peers_only(volume.name):
            return
        if client_lists.is_rejected(volume, address) or await self._admits(volume, [address]):
            return
        if (address, volume.name) not in self._refused and address in former_peers.addresses(view):
            return  # Its services may still be running.
        self._note(volume, address, "bricks")

    def refusals(self) -> list[Refusal]:
        oldest = time.time() - KEPT_S
        return [refusal for refusal in self._refused.values() if refusal.at > oldest]

    def _note(self, volume: model.Volume, address: str, reason: Reason) -> None:
        refusal = Refusal(volume.name, address, reason, time.time())
        if self._refused.pop((address, volume.name), None) is None:
            why, command = remedy(self._membership.view(), refusal)
            log.warning(
                "a machine may not mount a volume; if it is a client of yours, run the command in "
                "the `hint` field",
                volume=volume.name,
                client=address,
                why=why,
                hint=command,
            )
        self._refused[address, volume.name] = refusal
        if len(self._refused) > KEPT_MAX:
            del self._refused[next(iter(self._refused))]
