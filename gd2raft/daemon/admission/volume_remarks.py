"""The rules that only remark on a volume's new options, its new bricks or its new job."""

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.copies import availability
from gd2raft.core.findings import brick_name
from gd2raft.core.guards.effects import BricksChanged, FilesMigrated, OptionsChanged
from gd2raft.core.options import protections, read_mostly, tcp_timeouts
from gd2raft.core.options.ineffective_options import awaiting_restart, moving_bricks, without_effect
from gd2raft.core.options.option_values import truth
from gd2raft.core.security import client_lists, removed_acls, volume_tls
from gd2raft.core.unknown import at_least
from gd2raft.core.volumes import careful_migration
from gd2raft.core.volumes.shared_storage import is_for_peers_only
from gd2raft.core.wording import listed
from gd2raft.extension.rule import Caller, Rule
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.evidence.open_files import survey
from gd2raft.gluster.multiplexing import bricks_per_process
from gd2volgen.tables import option_table


async def _on_delays(context: FeatureContext, effect: OptionsChanged, caller: Caller) -> list[str]:
    """Name the options that have no effect, or none yet."""
    after = effect.after
    names = sorted(effect.names)
    found = without_effect(option_table(), names, after.options)
    found += protections.awaiting_upgrade(after, effect.names)
    if effect.running is None:
        return found
    if bricks_per_process(context.view().global_options()) != 1:
        found += moving_bricks(option_table(), names)[:1]
    given = {name: after.options[name] for name in names if name in after.options}
    known = careful_migration.too_late(context.view(), after.name)
    late = careful_migration.too_late(caller.later, after.name)
    return [
        *found,
        *awaiting_restart(option_table(), names),
        *(text for text in late if text not in known or careful_migration.OPTION in names),
        *careful_migration.ignored_lookup_options(caller.later, after.name, given),
        removed_acls.still_in_effect(client_lists.applied(caller.later, after)),
        "" if is_for_peers_only(after.name) else tcp_timeouts.awaiting_remount(names),
        volume_tls.pending(after),
    ]


async def _on_prices(context: FeatureContext, effect: OptionsChanged, _: Caller) -> list[str]:
    """State the drawbacks of the groups and of the quorum that the volume gets."""
    after = effect.after
    found = _dangerous_timeouts(after)
    if is_for_peers_only(after.name):
        return found  # The daemon chooses the options of shared storage.
    if (
        not found
        and tcp_timeouts.CLIENT_TIMEOUT in effect.names
        and tcp_timeouts.in_use(after.options)
    ):
        found.append(tcp_timeouts.price(after.name))
    was_read_mostly = effect.volume is not None and read_mostly.in_use(effect.volume.options)
    if read_mostly.in_use(after.options) and not was_read_mostly:
        found.append(read_mostly.price(after.name))
    if not effect.names.isdisjoint((availability.TYPE, availability.COUNT)):
        found += _missing_failover(context.view(), after)
    return found


async def _on_new_shape(context: FeatureContext, effect: BricksChanged, _: Caller) -> list[str]:
    before = effect.volume
    after = effect.after
    if before is not None and before.set_size == after.set_size:
        return []
    found = [*_dangerous_timeouts(after), *_missing_failover(context.view(), after)]
    gains_copies = before is not None and before.set_size < after.set_size
    if gains_copies and not truth(after.options.get("cluster.self-heal-daemon", "on")):
        found.append(
            f"the self-heal daemon of volume {after.name} is disabled, so new copies stay empty "
            f"until you run: gd2 volume heal {after.name} enable"
        )
    return found


def _dangerous_timeouts(volume: model.Volume) -> list[str]:
    if not (danger := tcp_timeouts.danger(volume)):
        return []
    return [f"{danger}; run `{tcp_timeouts.reset_command(volume)}`, and mount it again"]


def _missing_failover(view: model.View, volume: model.Volume) -> list[str]:
    """Warn about a replica that the volume's quorum cannot spare."""
    name = volume.name
    if volume.kind != "replicate" or volume.subvols[0].thin_arbiter:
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


async def _on_open_files(context: FeatureContext, effect: FilesMigrated, _: Caller) -> list[str]:
    volume = effect.volume
    if not any(brick.decommissioned for brick in effect.after.bricks()):
        return []
    # This is only advice. The commit searches the bricks itself.
    if not (found := at_least(await survey(context, volume))).files:
        return []
    return [
        "a file that is locked or being written may not move, and the commit is refused until it "
        f"has; if the job leaves files behind, stop the programs that use these: {found.describe()}"
    ]


RULES = (
    Rule(
        effect=OptionsChanged,
        summary="Options that have no effect, or none yet, are named.",
        check=_on_delays,
    ),
    Rule(
        effect=OptionsChanged,
        summary="The drawbacks of timeouts, caches and quorums are stated.",
        check=_on_prices,
    ),
    Rule(
        effect=BricksChanged,
        summary="Options that do not suit the new number of copies are named.",
        check=_on_new_shape,
    ),
    Rule(
        effect=FilesMigrated,
        summary="Open files that may hold up a shrink are named.",
        check=_on_open_files,
    ),
)
