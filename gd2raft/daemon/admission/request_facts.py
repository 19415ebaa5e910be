"""Adds external facts to a request before it is planned.

Planning is a pure function of the state and the request. Anything else that a plan needs, such as
which daemon answers at an address or which directory a path refers to, is looked up here once, on
the initiator. Most commands need nothing.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any

import msgspec

from gd2raft.commands import lookup, quota
from gd2raft.commands.peer_add import FoundPeer, PeerAdd
from gd2raft.commands.peer_edit import PeerEdit, meant
from gd2raft.commands.peer_replace import PeerReplace
from gd2raft.commands.peers_add import Newcomer, PeersAdd, all_of
from gd2raft.commands.quota_limit import QuotaSetLimit
from gd2raft.commands.quota_remove import QuotaRemove
from gd2raft.commands.volume_create import VolumeCreate
from gd2raft.commands.volume_expand import VolumeExpand
from gd2raft.commands.volume_replace_brick import VolumeReplaceBrick
from gd2raft.commands.volume_set import VolumeSet, group_options
from gd2raft.config import Config, join_address
from gd2raft.core import model
from gd2raft.core.addresses import identifies
from gd2raft.core.kv import ABSENT, Commit, Expect, Put
from gd2raft.core.plan import (
    REGAIN_QUORUM,
    CommandError,
    Failed,
    NotFound,
    Refused,
    Request,
    Unavailable,
    View,
)
from gd2raft.core.pool.feature_levels import enabled
from gd2raft.core.volumes.options import user_xlators
from gd2raft.daemon.admission import client_compatibility
from gd2raft.daemon.admission.replica_reachability import NewCopies
from gd2raft.daemon.volume_queries import VolumeQueries
from gd2raft.gluster import option_groups
from gd2raft.peers.address_change import Movers, local_addresses_towards
from gd2raft.peers.names import Names
from gd2raft.peers.pool_membership import PoolMembership
from gd2raft.peers.probe import Prober
from gd2raft.store.interface import StoreError
from gd2raft.transaction.initiator import QUORUM_GRACE_S, RETRY_EVERY_S
from gd2raft.transaction.results import unavailable
from gd2volgen.tables import option_table

ASKED_AT_ONCE = 16
"""Maximum number of concurrent probes. Each needs a handshake, and a silent address is slow."""
HOSTS_MAX = 1024
"""Maximum number of host names that are resolved for one request."""


class RequestFacts:
    """Completes each kind of request with the facts that its plan needs."""

    def __init__(
        self,
        config: Config,
        pool: PoolMembership,
        prober: Prober,
        movers: Movers,
        queries: VolumeQueries,
        names: Names,
        instance: str,
    ) -> None:
        self._config = config
        self._pool = pool
        self._prober = prober
        self._movers = movers
        self._queries = queries
        self._names = names
        self._instance = instance
        self._new_copies = NewCopies(config, queries, names)
        self._finders: Mapping[type[Request], Callable[[Any], Awaitable[Request]]] = {
            PeerAdd: self.found,
            PeersAdd: self.all_found,
            PeerReplace: self.found,
            PeerEdit: self.placed,
            QuotaSetLimit: self.looked_up,
            QuotaRemove: self.looked_up,
            VolumeExpand: self.safe_for_mounts,
            VolumeReplaceBrick: self.within_reach,
            VolumeSet: self.fit_for_clients,
        }

    async def complete(self, request: Request) -> Request:
        """Return the request with the facts filled in. Raises CommandError."""
        find = self._finders.get(type(request))
        return request if find is None else await find(request)

    async def looked_up_hosts(self, request: Request) -> Mapping[str, tuple[str, ...]]:
        """Resolve the request's host names. A new volume needs all, to pick its address family."""
        hosts, view = lookup.hosts_in(request), self._pool.view()
        if isinstance(request, PeerAdd) and request.found and view.peer(request.found.id):
            return await self._names.addresses([request.found.hostname])  # Another name for a peer.
        if isinstance(request, VolumeCreate):
            return await self._names.addresses(h for h in hosts[:HOSTS_MAX] if not view.peer(h))
        return await self.look_up(hosts)

    async def look_up(self, hosts: Sequence[str]) -> Mapping[str, tuple[str, ...]]:
        """Resolve the names that do not identify exactly one peer."""
        view = self._pool.view()
        unknown = [
            model.host_of(host) for host in hosts if host and len(view.find_peers(host)) != 1
        ]
        return await self._names.addresses(unknown[:HOSTS_MAX]) if unknown else {}

    async def found(self, request: PeerAdd | PeerReplace) -> Request:
        """Probe the request's addresses and add the peer that answers."""
        await self._check_quorum()
        possible = isinstance(request, PeerAdd) or enabled(self._pool.view(), "replace-tokens")
        if possible and not request.invitation:
            self._check_probing()
        answered = await self._find(request.addresses)
        if answered.id != self._pool.peer_id:
            await self._know_own_address(answered)
        return msgspec.structs.replace(request, found=answered)

    async def all_found(self, request: PeersAdd) -> Request:
        """Probe the addresses of all new peers, a few at a time."""
        await self._check_quorum()
        self._check_probing()
        few = asyncio.Semaphore(ASKED_AT_ONCE)

        async def ask(newcomer: Newcomer) -> FoundPeer | CommandError:
            async with few:
                try:
                    return await self._find(newcomer.addresses)
                except CommandError as error:
                    return error

        answers = await asyncio.gather(*(ask(newcomer) for newcomer in request.peers))
        if problems := [answer for answer in answers if isinstance(answer, CommandError)]:
            raise all_of(problems, len(request.peers))
        answered = [answer for answer in answers if isinstance(answer, FoundPeer)]
        instances: dict[str, str] = {}
        for number, found in enumerate(answered):  # New peers may be clones of each other.
            if instances.setdefault(found.id, found.instance) != found.instance:
                answered[number] = await self._prober.renew(found)
        if others := [found for found in answered if found.id != self._pool.peer_id]:
            await self._know_own_address(others[0])
        return msgspec.structs.replace(request, found=answered)

    async def _find(self, addresses: Sequence[str]) -> FoundPeer:
        """Return the peer that answers. A clone of a member must first take a new id."""
        found = await self._prober.find(addresses)
        if found.id == self._pool.peer_id:
            cloned = bool(found.instance) and found.instance != self._instance
        else:
            known = self._pool.view().peer(found.id)
            cloned = known is not None and found.pool != self._pool.pool_id
            if known is not None and not cloned:
                await self._movers.check_no_copy(known, found.address, found.instance)
        return await self._prober.renew(found) if cloned else found

    def _check_probing(self) -> None:
        if self._config.joinneedstoken:
            raise Refused(
                "peers can only join this pool with a token (joinneedstoken is set on this peer)",
                hint="run `gd2 peer invite` to get a token (add `replace PEER` to replace a lost "
                "peer), then run `gd2 peer join TOKEN` on the new machine",
                code="needs-token",
            )

    async def _check_quorum(self) -> None:
        """Raise Unavailable if there is no quorum after a short grace period.

        A peer that gains or loses its vote, as after a probe or detach, briefly sees no quorum.
        """
        now = asyncio.get_running_loop().time
        deadline = now() + QUORUM_GRACE_S
        while not self._pool.store.status().quorum and now() < deadline:  # noqa: ASYNC110
            await asyncio.sleep(RETRY_EVERY_S)
        if not self._pool.store.status().quorum:
            raise Unavailable(
                "no quorum: no peer can join now, and nothing was changed",
                hint=REGAIN_QUORUM,
            )

    async def placed(self, request: PeerEdit) -> Request:
        """Query the peer at its new address and add its details to the request."""
        if not request.address:
            return request
        view = self._pool.view()
        view.resolved = await self.look_up([request.peer])
        return await self._movers.placed(meant(view, request), request)

    async def fit_for_clients(self, request: VolumeSet) -> Request:
        """Check that the bricks and their clients support the options."""
        request = await self.with_group(request)
        view = View(self._pool.view().reader, options=option_table())
        names = list(request.options)
        with contextlib.suppress(NotFound):  # The leader may already know the group.
            names += group_options(view, request.group)
        await client_compatibility.check_options(view, self._queries, request.volume, names)
        await self._check_xlators(view, request.volume, list(user_xlators(names)))
        return request

    async def safe_for_mounts(self, request: VolumeExpand) -> Request:
        await client_compatibility.check_copies(
            View(self._pool.view().reader), self._queries, request
        )
        return await self.within_reach(request)

    async def within_reach(self, request: VolumeExpand | VolumeReplaceBrick) -> Request:
        resolved = await self.look_up(lookup.hosts_in(request))
        await self._new_copies.check(View(self._pool.view().reader, resolved=resolved), request)
        return request

    async def _check_xlators(self, view: View, name: str, options: Sequence[str]) -> None:
        """Check that the user xlators are installed. A stopped volume is checked when it starts."""
        volume = view.volume(name) if options else None
        if volume is None or volume.state is not model.VolumeState.STARTED:
            return
        answers = await self._queries.ask(
            volume,
            "missing-xlators",
            {"options": options},
            peers=list(volume.peer_ids()),
            timeout_s=client_compatibility.ASK_S,
        )
        for peer_id, answered in answers.items():
            if not answered.error and (trouble := answered.value["trouble"]):
                raise Refused(
                    f"peer {lookup.peer(view, peer_id).name}: {trouble}",
                    hint="install it on all peers of the volume first",
                    code="bad-option",
                )

    async def with_group(self, request: VolumeSet) -> VolumeSet:
        """Expand the option group into options, if the group is a file on this machine."""
        if not request.group:
            return request
        found = await asyncio.to_thread(option_groups.read, self._config.hooksdir, request.group)
        if found is None:
            return request
        return msgspec.structs.replace(request, options={**found, **request.options}, group="")

    async def looked_up(self, request: QuotaSetLimit | QuotaRemove) -> Request:
        """Resolve the request's path to the directory's gfid."""
        volume = quota.quota_volume(View(self._pool.view().reader), request.volume)
        path = quota.check_path(request.path)
        answered = await self._queries.answer(volume.name, "quota-resolve", {"path": path})
        if answered.error:
            raise Failed(answered.error, hint=answered.hint(volume.name), code="not-mounted")
        gfid = str(answered.value["gfid"])
        if not gfid and isinstance(request, QuotaSetLimit):
            raise NotFound(
                f"there is no directory {path} in volume {volume.name}",
                hint="give the path inside the volume, not the path on a mount",
                code="no-directory",
            )
        return msgspec.structs.replace(request, gfid=gfid)

    async def _know_own_address(self, other: FoundPeer) -> None:
        """Record the address through which this peer reaches the first peer that it probes.

        Until then, a peer that listens on all addresses is known by its host name. If the other
        peer has both IPv4 and IPv6 addresses, IPv4 is preferred, as it is for volumes.
        """
        if self._config.peer_host:
            return
        key = model.peer_key(self._pool.peer_id)
        item, peer = self._pool.store.get(key), self._pool.view().peer(self._pool.peer_id)
        if item is None or peer is None or len(self._pool.view().peers()) > 1:
            return
        ways = (*other.other_addresses, *self._names.remembered(other.address), other.address)
        hosts = sorted(local_addresses_towards(ways), key=lambda ip: ":" in ip)
        if not hosts:
            return
        host = hosts[0]
        addresses = tuple(join_address(ip, self._config.peer_port) for ip in hosts)
        if peer.addresses != addresses:
            known = msgspec.structs.replace(
                peer,
                hostname=host,
                addresses=addresses,
                client_addresses=(
                    join_address(self._config.client_host or host, self._config.client_port),
                ),
                other_names=tuple(
                    name
                    for name in dict.fromkeys((peer.hostname, *peer.other_names))
                    if identifies(name) and name != host
                ),
            )
            put = (Put(key, model.dump(known, item.value)), Put("peers", b"1"))
            try:
                await self._pool.store.commit(
                    Commit((Expect(key, item.modified if item else ABSENT),), put), timeout_s=5.0
                )
            except StoreError as error:
                raise unavailable(error) from error
