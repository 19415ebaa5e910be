"""Checks that peers and clients can reach what a command adds or changes.

daemon/monitoring/network_checks.py runs the checks. This module chooses them for each command.
"""

from gd2raft.commands.peer_add import PeerAdd
from gd2raft.commands.peer_edit import PeerEdit
from gd2raft.commands.peer_replace import PeerReplace
from gd2raft.commands.peers_add import PeersAdd
from gd2raft.commands.step_kinds import FILL_REPLICA
from gd2raft.commands.volume_expand import VolumeExpand
from gd2raft.commands.volume_replace_brick import VolumeReplaceBrick
from gd2raft.commands.volume_reset import VolumeReset
from gd2raft.commands.volume_reset_brick_commit import VolumeResetBrickCommit
from gd2raft.commands.volume_set import VolumeSet
from gd2raft.commands.volume_start import VolumeStart
from gd2raft.commands.volume_tls import VolumeTls, has_own_certificates
from gd2raft.core.options.options import ADDRESS_FAMILY
from gd2raft.core.plan import CommandError, Refused
from gd2raft.daemon.admission.volume_options import has_option
from gd2raft.daemon.monitoring.network_checks import NetworkChecks
from gd2raft.extension.admission import Admission
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import tls_files

StartsBricks = VolumeStart | VolumeExpand | VolumeReplaceBrick | VolumeResetBrickCommit


class Connectivity:
    def __init__(self, network: NetworkChecks) -> None:
        self._network = network

    def entries(self) -> list[Admission]:
        return [
            Admission(requests=(VolumeTls,), prepare=self._check_tls_change),
            Admission(requests=(PeerAdd, PeerReplace, PeerEdit), warnings=self._check_peer),
            Admission(requests=(PeersAdd,), warnings=self._check_peers),
            Admission(
                requests=(VolumeStart, VolumeExpand, VolumeReplaceBrick, VolumeResetBrickCommit),
                failed=self._explain_failed_fill,
                warnings=self._check_bricks,
            ),
            Admission(requests=(VolumeSet, VolumeReset), warnings=self._check_address_family),
        ]

    async def _check_tls_change(self, context: FeatureContext, request: VolumeTls) -> None:
        """Refuse a TLS change that self-heal could not follow."""
        view = context.view()
        if request.force or (volume := view.volume(request.volume)) is None:
            return
        of_pool = request.tls == "on" and not has_own_certificates(volume)
        if of_pool and (
            outdated := tls_files.secure_access_outdated(tls_files.client_issuers(view))
        ):
            raise Refused(
                f"TLS cannot be used on this peer: {outdated}",
                hint="fix that, then repeat the command",
                code="not-possible",
            )

    async def _check_peer(
        self, _: FeatureContext, request: PeerAdd | PeerReplace | PeerEdit
    ) -> list[str]:
        return await self._network.check_peers([request.found.id]) if request.found else []

    async def _check_peers(self, _: FeatureContext, request: PeersAdd) -> list[str]:
        return await self._network.check_peers([found.id for found in request.found])

    async def _check_bricks(self, _: FeatureContext, request: StartsBricks) -> list[str]:
        return await self._network.check_bricks(request.volume)

    async def _check_address_family(
        self, _: FeatureContext, request: VolumeSet | VolumeReset
    ) -> list[str]:
        changed = has_option(request, ADDRESS_FAMILY)
        return await self._network.check_bricks(request.volume) if changed else []

    async def _explain_failed_fill(
        self, context: FeatureContext, request: StartsBricks, error: CommandError
    ) -> None:
        """Add connectivity problems to the hint if self-heal could not populate a new brick."""
        if error.fields.get("step") != FILL_REPLICA.name:
            return
        if why := await self._check_bricks(context, request):
            error.hint = "; ".join(("fix this first: " + "; ".join(why), error.hint))
