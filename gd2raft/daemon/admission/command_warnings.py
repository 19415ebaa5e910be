"""Remarks on the secrets and disks that a change of the peers leaves behind.

Warnings about the reachability of peers are in connectivity.py.
"""

from gd2raft.commands.cluster_rekey import ClusterRekey
from gd2raft.commands.peer_remove import PeerRemove
from gd2raft.commands.peer_replace import PeerReplace
from gd2raft.core.monitoring.pool import recovery_advice
from gd2raft.core.security import exposure
from gd2raft.core.storage import devices
from gd2raft.extension.admission import Admission
from gd2raft.feature_context import FeatureContext


async def _warn_after_detach(context: FeatureContext, request: PeerRemove) -> list[str]:
    return list(exposure.warnings(context.view(), kept=request.keep_secret))


async def _warn_after_replace(context: FeatureContext, request: PeerReplace) -> list[str]:
    view = context.view()
    inherited = devices.of_peer(view, request.found.id) if request.found else []
    lost = (
        f"the disk of device {each.path} is missing. {recovery_advice.advise_on_failed_device(view, each)}".strip()
        for each in inherited
        if each.lost
    )
    return [*exposure.warnings(view, kept=True), *lost]


async def _warn_after_rekey(context: FeatureContext, _: ClusterRekey) -> list[str]:
    return list(exposure.warnings(context.view(), kept=False))


ENTRIES = (
    Admission(requests=(PeerRemove,), warnings=_warn_after_detach),
    Admission(requests=(PeerReplace,), warnings=_warn_after_replace),
    Admission(requests=(ClusterRekey,), warnings=_warn_after_rekey),
)
