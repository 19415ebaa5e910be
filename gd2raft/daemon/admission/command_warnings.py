"""Produces warnings for a successful command from this peer's own knowledge.

Warnings that require querying other peers are in daemon/network_checks.py.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator

from gd2raft.commands.cluster_rekey import ClusterRekey
from gd2raft.commands.cluster_set import ClusterSet
from gd2raft.commands.health_mute import HealthMute
from gd2raft.commands.peer_add import PeerAdd
from gd2raft.commands.peer_remove import PeerRemove
from gd2raft.commands.peer_replace import PeerReplace
from gd2raft.commands.peers_add import PeersAdd
from gd2raft.commands.volume_create import VolumeCreate
from gd2raft.commands.volume_reset import VolumeReset
from gd2raft.commands.volume_set import VolumeSet
from gd2raft.commands.webhook_add import URL, WebhookAdd
from gd2raft.core import model
from gd2raft.core.addresses import is_loopback
from gd2raft.core.findings import ALWAYS_TOLD
from gd2raft.core.plan import Request
from gd2raft.core.security import exposure, removed_acls, volume_tls
from gd2raft.core.volumes.client_addresses import ALLOW, REJECT, host_names
from gd2raft.core.volumes.option_values import truth
from gd2raft.core.volumes.options import idle_nfs_options
from gd2raft.core.volumes.own_bricks import rejected_peers
from gd2raft.peers.reach import Reach

SHARED_STORAGE, MULTIPLEX = "cluster.enable-shared-storage", "cluster.brick-multiplex"
NAMES_MAX = 16
"""Maximum number of names in auth.allow and auth.reject that are looked up."""


def has_option(request: VolumeCreate | VolumeSet | VolumeReset, option: str) -> bool:
    """Return whether the request names the option by its full or short name."""
    return not {option, option.partition(".")[2]}.isdisjoint(request.options)


async def of_client_lists(view: model.View, request: Request, reach: Reach) -> list[str]:
    """Return warnings about auth.allow and auth.reject entries that will not work as intended."""
    if not isinstance(request, VolumeCreate | VolumeSet):
        return []
    given = [o for o in (ALLOW, REJECT) if has_option(request, o)]
    name = request.volume if isinstance(request, VolumeSet) else request.name
    if not given or (volume := view.volume(name)) is None:
        return []
    hosts = [host for option in given for host in host_names(volume.options.get(option, ""))]
    problems = await asyncio.gather(*map(reach.name_problem, hosts[:NAMES_MAX]))
    said = [f"{why}, so it matches no client until that is fixed" for why in problems if why]
    rejected = rejected_peers(volume, filter(None, map(view.peer, volume.peer_ids())))
    return [*said, rejected] if rejected else said


def after(view: model.View, request: Request) -> list[str]:
    return list(filter(None, _after(view, request)))


def _after(view: model.View, request: Request) -> Iterator[str]:
    yield from _joined_in_clear(request)
    if isinstance(request, HealthMute) and request.code in ALWAYS_TOLD:
        yield (
            f"{request.code} still affects the health status, because clients may be unable to "
            "use a volume"
        )
    elif isinstance(request, WebhookAdd) and request.token and _is_overheard(request.url):
        yield "the token is sent unencrypted with each event; use an https:// URL"
    elif isinstance(request, ClusterSet):
        yield from _idle_pool_options(view, request)
    elif isinstance(request, PeerRemove):
        yield from exposure.warnings(view, kept=request.keep_secret)
    elif isinstance(request, PeerReplace | ClusterRekey):
        yield from exposure.warnings(view, kept=isinstance(request, PeerReplace))
    elif isinstance(request, VolumeCreate) and (volume := view.volume(request.name)):
        yield idle_nfs_options(request.options, volume.options)
    elif isinstance(request, VolumeSet | VolumeReset) and (volume := view.volume(request.volume)):
        yield removed_acls.still_in_effect(volume)
        yield idle_nfs_options(request.options, volume.options)
        yield volume_tls.pending(volume)


def _is_overheard(url: str) -> bool:
    found = URL.fullmatch(url)
    return url.startswith("http://") and found is not None and not is_loopback(found[1].strip("[]"))


def _joined_in_clear(request: Request) -> Iterator[str]:
    """Warn about peers that joined without TLS, which only happens during an upgrade from 0.1.0."""
    one = [request.found] if isinstance(request, PeerAdd | PeerReplace) else []
    for found in request.found if isinstance(request, PeersAdd) else one:
        if found is not None and not found.tls_key:
            yield (
                f"{found.hostname} runs a gd2raft without TLS, so the pool's secret was sent to "
                "it unencrypted; run `gd2 cluster rekey` once all peers are upgraded"
            )


def _idle_pool_options(view: model.View, request: ClusterSet) -> Iterator[str]:
    given = {name if "." in name else f"cluster.{name}" for name in request.options}
    if SHARED_STORAGE in given:
        yield (
            f"{SHARED_STORAGE}: stored without effect; create, mount or delete the volume "
            "gluster_shared_storage like any other volume"
        )
    if MULTIPLEX in given and truth(view.global_options().get(MULTIPLEX, "off")):
        yield f"{MULTIPLEX}: stored without effect, because every brick runs in its own process"
