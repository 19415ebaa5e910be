"""Warnings about a command that has succeeded.

Warnings about the reachability of peers are in connectivity.py.
"""

import asyncio
from collections.abc import Collection

from msgspec.structs import replace

from gd2raft.commands.cluster_rekey import ClusterRekey
from gd2raft.commands.cluster_set import ClusterSet
from gd2raft.commands.health_mute import HealthMute
from gd2raft.commands.peer_remove import PeerRemove
from gd2raft.commands.peer_replace import PeerReplace
from gd2raft.commands.rebalance_start import RebalanceStart
from gd2raft.commands.remove_brick_commit import RemoveBrickCommit
from gd2raft.commands.remove_brick_start import RemoveBrickStart
from gd2raft.commands.volume_create import VolumeCreate
from gd2raft.commands.volume_expand import VolumeExpand
from gd2raft.commands.volume_reset import VolumeReset
from gd2raft.commands.volume_set import VolumeSet
from gd2raft.commands.webhook_add import URL, WebhookAdd
from gd2raft.core import model
from gd2raft.core.addresses import is_loopback
from gd2raft.core.findings import brick_name, catalog
from gd2raft.core.monitoring import recovery_advice
from gd2raft.core.security import exposure, removed_acls, volume_tls
from gd2raft.core.storage import devices
from gd2raft.core.unknown import at_least
from gd2raft.core.volumes import availability, careful_migration, read_mostly, tcp_timeouts
from gd2raft.core.volumes.client_addresses import ALLOW, REJECT, host_names
from gd2raft.core.volumes.open_files import PROTECT
from gd2raft.core.volumes.option_effects import (
    awaiting_restart,
    moving_bricks,
    without_effect,
)
from gd2raft.core.volumes.option_values import truth
from gd2raft.core.volumes.own_bricks import rejected_peers
from gd2raft.core.wording import listed, misspellings
from gd2raft.daemon.admission.volume_options import has_option, option_names
from gd2raft.extension.admission import Admission
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.evidence.open_files import survey
from gd2raft.gluster.multiplexing import bricks_per_process
from gd2raft.peers.reach import Reach
from gd2volgen.tables import option_table

NAMES_MAX = 16
"""The most host names in auth.allow and auth.reject that are resolved."""


def client_list_entries(reach: Reach) -> list[Admission]:
    """Return the entries that warn when auth.allow or auth.reject cannot work as intended."""

    async def check(
        context: FeatureContext, request: VolumeCreate | VolumeSet, name: str
    ) -> list[str]:
        view = context.view()
        given = [o for o in (ALLOW, REJECT) if has_option(request, o)]
        if not given or (volume := view.volume(name)) is None:
            return []
        hosts = [host for option in given for host in host_names(volume.options.get(option, ""))]
        problems = await asyncio.gather(*map(reach.name_problem, hosts[:NAMES_MAX]))
        return [
            *(f"{why}, so it matches no client until that is fixed" for why in problems if why),
            rejected_peers(volume, filter(None, map(view.peer, volume.peer_ids()))),
        ]

    return [
        Admission(requests=(VolumeCreate,), warnings=lambda c, r: check(c, r, r.name)),
        Admission(requests=(VolumeSet,), warnings=lambda c, r: check(c, r, r.volume)),
    ]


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


async def _warn_after_mute(_: FeatureContext, request: HealthMute) -> list[str]:
    if (code := catalog().get(request.code)) is None or not code.always_counts:
        return []
    return [
        f"{request.code} still affects the health status, because clients may be unable to use a volume"
    ]


async def _warn_after_webhook_add(_: FeatureContext, request: WebhookAdd) -> list[str]:
    url = URL.fullmatch(request.url)
    in_clear = request.url.startswith("http://") and url and not is_loopback(url[1].strip("[]"))
    if not (request.token and in_clear):
        return []
    return ["the token is sent unencrypted with each event; use an https:// URL"]


async def _warn_after_cluster_set(context: FeatureContext, request: ClusterSet) -> list[str]:
    view = context.view()
    warnings = without_effect(option_table(), request.options, view.global_options())
    pending = awaiting_restart(option_table(), request.options)
    return warnings + pending if pending and any(map(_is_started, view.volumes())) else warnings


def _is_started(volume: model.Volume) -> bool:
    return volume.state is model.VolumeState.STARTED


async def _warn_after_expand(context: FeatureContext, request: VolumeExpand) -> list[str]:
    volume = context.view().volume(request.volume)
    if volume is None or not request.replica:
        return []
    if truth(volume.options.get("cluster.self-heal-daemon", "on")):
        return []
    return [
        f"the self-heal daemon of volume {volume.name} is disabled, so new copies stay empty until "
        f"you run: gd2 volume heal {volume.name} enable"
    ]


async def _warn_before_removal(
    context: FeatureContext, request: RemoveBrickStart, _: float
) -> list[str]:
    volume = context.view().volume(request.volume)
    if volume is None or not _is_started(volume):
        return []
    # This is only advice. The commit searches the bricks itself.
    if not (found := at_least(await survey(context, volume))).files:
        return []
    if truth(volume.options.get(careful_migration.OPTION, "off")):
        return [
            f"locked files, and large ones that are being written, will not move; these files are open: {found.describe()}"
        ]
    return [
        "files that are being written will not move, and the commit is refused until they have; "
        f"stop the programs that write to these open files: {found.describe()}"
    ]


async def _warn_after_create(context: FeatureContext, request: VolumeCreate) -> list[str]:
    volume = context.view().volume(request.name)
    return without_effect(option_table(), request.options, volume.options) if volume else []


async def _warn_after_option_change(
    context: FeatureContext, request: VolumeSet | VolumeReset, names: Collection[str]
) -> list[str]:
    if (volume := context.view().volume(request.volume)) is None:
        return []
    may_share = _is_started(volume) and bricks_per_process(context.view().global_options()) != 1
    return [
        removed_acls.still_in_effect(volume),
        *(moving_bricks(option_table(), names)[:1] if may_share else ()),
        *without_effect(option_table(), request.options, volume.options),
        *(awaiting_restart(option_table(), request.options) if _is_started(volume) else ()),
        tcp_timeouts.awaiting_remount(names) if _is_started(volume) else "",
        volume_tls.pending(volume),
    ]


def _warn_of_missing_failover(view: model.View, name: str) -> list[str]:
    """Warn about a replica that the volume's quorum cannot spare."""
    volume = view.volume(name)
    if volume is None or volume.kind != "replicate" or volume.subvols[0].thin_arbiter:
        return []
    alone = (replace(volume, subvols=(subvol,)) for subvol in volume.subvols)
    needed = [b for one in alone for b in one.bricks() if not availability.usable(one, {b.id})]
    if not needed:
        return []
    advice = f"run `gd2 volume reset {name} {availability.TYPE}`"
    if volume.replicas == 2:
        advice = f"add an arbiter, or accept the risk of a split-brain and {advice}"
    return [
        f"volume {name} has no failover: with {availability.TYPE} "
        f"{volume.options.get(availability.TYPE)}, clients get errors whenever "
        f"{listed([brick_name(view, b) for b in needed], 3, ' or ')} is offline; {advice}"
    ]


def _quorum_set(view: model.View, request: VolumeSet) -> list[str]:
    named = any(has_option(request, each) for each in (availability.TYPE, availability.COUNT))
    return _warn_of_missing_failover(view, request.volume) if named or request.group else []


def _misspelled_guard(view: model.View, request: VolumeSet) -> list[str]:
    guards = PROTECT, careful_migration.OPTION
    return [warning for guard in guards for warning in misspellings(request.options, guard)]


def _short_timeouts(view: model.View, name: str, given: Collection[str] = ()) -> list[str]:
    """Warn about short timeouts without a quorum, or state their price if they were `given`."""
    if (volume := view.volume(name)) is None:
        return []
    if danger := tcp_timeouts.danger(volume):
        return [f"{danger}; run `{tcp_timeouts.reset_command(volume)}`, and mount it again"]
    chosen = tcp_timeouts.GROUP in given or tcp_timeouts.CLIENT_TIMEOUT in given
    return [tcp_timeouts.price(name)] if chosen and tcp_timeouts.in_use(volume.options) else []


def _prices(view: model.View, name: str, request: VolumeCreate | VolumeSet) -> list[str]:
    """State the drawbacks of the groups that the request applies, by name or by their options."""
    given = {request.group, *request.options}
    volume = view.volume(name)
    found = _short_timeouts(view, name, given)
    chosen = given & {read_mostly.GROUP, *read_mostly.SETTINGS}
    if chosen and volume and read_mostly.in_use(volume.options):
        found.append(read_mostly.price(name))
    return found


ENTRIES = (
    Admission(requests=(PeerRemove,), warnings=_warn_after_detach),
    Admission(requests=(PeerReplace,), warnings=_warn_after_replace),
    Admission(requests=(ClusterRekey,), warnings=_warn_after_rekey),
    Admission(requests=(HealthMute,), warnings=_warn_after_mute),
    Admission(requests=(WebhookAdd,), warnings=_warn_after_webhook_add),
    Admission(requests=(ClusterSet,), warnings=_warn_after_cluster_set),
    Admission(
        requests=(VolumeCreate,),
        warnings=_warn_after_create,
        cautions=lambda v, r: _prices(v, r.name, r),
    ),
    Admission(requests=(VolumeExpand,), warnings=_warn_after_expand),
    Admission(
        requests=(VolumeSet,),
        warnings=lambda c, r: _warn_after_option_change(c, r, option_names(c, r)),
        cautions=lambda v, r: _prices(v, r.volume, r),
    ),
    Admission(
        requests=(VolumeReset,), warnings=lambda c, r: _warn_after_option_change(c, r, r.options)
    ),
    Admission(requests=(VolumeSet,), cautions=_misspelled_guard),
    Admission(
        requests=(VolumeReset, VolumeExpand, RemoveBrickCommit),
        cautions=lambda v, r: _short_timeouts(v, r.volume),
    ),
    Admission(requests=(RemoveBrickStart,), wait=_warn_before_removal),
    Admission(
        requests=(RebalanceStart, RemoveBrickStart),
        cautions=lambda v, r: careful_migration.risks(v, r.volume),
    ),
    Admission(requests=(VolumeCreate,), cautions=lambda v, r: _warn_of_missing_failover(v, r.name)),
    Admission(requests=(VolumeSet,), cautions=_quorum_set),
    Admission(requests=(VolumeSet,), cautions=lambda v, r: careful_migration.too_late(v, r.volume)),
    Admission(
        requests=(VolumeSet,),
        cautions=lambda v, r: careful_migration.ignored_lookup_options(v, r.volume, r.options),
    ),
    Admission(
        requests=(VolumeExpand, RemoveBrickCommit),
        cautions=lambda v, r: _warn_of_missing_failover(v, r.volume),
    ),
)
