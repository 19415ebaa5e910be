"""What a user should know after a command that has succeeded, as far as the state tells it.

What takes asking other peers is in network_checks.py.
"""

from __future__ import annotations

from collections.abc import Iterator

from gd2raft.commands.cluster_rekey import ClusterRekey
from gd2raft.commands.cluster_set import ClusterSet
from gd2raft.commands.health_mute import HealthMute
from gd2raft.commands.peer_remove import PeerRemove
from gd2raft.commands.peer_replace import PeerReplace
from gd2raft.commands.volume_create import VolumeCreate
from gd2raft.commands.volume_reset import VolumeReset
from gd2raft.commands.volume_set import VolumeSet
from gd2raft.core import exposure, lifted_lists, model, volume_tls
from gd2raft.core.findings import ALWAYS_TOLD
from gd2raft.core.option_values import truth
from gd2raft.core.options import idle_nfs_options
from gd2raft.core.plan import Request

SHARED_STORAGE, MULTIPLEX = "cluster.enable-shared-storage", "cluster.brick-multiplex"


def after(view: model.View, request: Request) -> list[str]:
    return list(filter(None, _after(view, request)))


def _after(view: model.View, request: Request) -> Iterator[str]:
    if isinstance(request, HealthMute) and request.code in ALWAYS_TOLD:
        yield f"{request.code} still counts: a pool isn't healthy while clients may be unable to use a volume"
    elif isinstance(request, ClusterSet):
        yield from _idle_pool_options(view, request)
    elif isinstance(request, PeerRemove):
        yield from exposure.warnings(view, kept=request.keep_secret)
    elif isinstance(request, PeerReplace | ClusterRekey):
        yield from exposure.warnings(view, kept=isinstance(request, PeerReplace))
    elif isinstance(request, VolumeCreate) and (volume := view.volume(request.name)):
        yield idle_nfs_options(request.options, volume.options)
    elif isinstance(request, VolumeSet | VolumeReset) and (volume := view.volume(request.volume)):
        yield lifted_lists.still_in_effect(volume)
        yield idle_nfs_options(request.options, volume.options)
        yield volume_tls.pending(volume)


def _idle_pool_options(view: model.View, request: ClusterSet) -> Iterator[str]:
    given = {name if "." in name else f"cluster.{name}" for name in request.options}
    if SHARED_STORAGE in given:
        yield f"{SHARED_STORAGE}: stored without effect; create and mount, or delete, the volume gluster_shared_storage like any other"
    if MULTIPLEX in given and truth(view.global_options().get(MULTIPLEX, "off")):
        yield f"{MULTIPLEX}: stored without effect, since every brick has a process of its own"
