"""Expands option groups from files, and checks that user xlators are installed."""

import asyncio

import msgspec

from gd2raft.commands import lookup
from gd2raft.commands.volume_create import VolumeCreate
from gd2raft.commands.volume_reset import VolumeReset
from gd2raft.commands.volume_set import VolumeSet
from gd2raft.core import model
from gd2raft.core.guards.effects import OptionsChanged
from gd2raft.core.options import tcp_timeouts
from gd2raft.core.options.options import user_xlators
from gd2raft.core.plan import Refused, View
from gd2raft.extension.admission import Admission
from gd2raft.extension.rule import Caller, Rule
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import option_groups
from gd2raft.gluster.evidence import xlators

QUERY_S = 10.0


def has_option(request: VolumeCreate | VolumeSet | VolumeReset, option: str) -> bool:
    """Return whether the request names the option by its full or its short name."""
    return not {option, option.partition(".")[2]}.isdisjoint(request.options)


def group_expansion(hooksdir: str) -> tuple[Admission, ...]:
    """Return the entries that replace a group with its options, if it is a file on this peer."""

    async def expand[R: (VolumeCreate, VolumeSet)](
        request: R, volume: model.Volume | None
    ) -> R | None:
        if not request.group:
            return None
        found = await asyncio.to_thread(option_groups.read, hooksdir, request.group)
        if found is None:
            return None
        if volume is not None:
            found = tcp_timeouts.preserved(found, volume.options)
        return msgspec.structs.replace(request, options={**found, **request.options}, group="")

    return (
        Admission(requests=(VolumeCreate,), prepare=lambda _, r: expand(r, None)),
        Admission(requests=(VolumeSet,), prepare=lambda c, r: expand(r, c.view().volume(r.volume))),
    )


async def _check_user_xlators(
    context: FeatureContext, effect: OptionsChanged, _: Caller
) -> list[str]:
    """Refuse a user xlator that a peer lacks. A stopped volume is checked when it starts."""
    options = list(user_xlators(sorted(effect.names & effect.after.options.keys())))
    if not options or (volume := effect.running) is None:
        return []
    replies = await xlators.MISSING.send(
        context, volume, xlators.Options(options), timeout_s=QUERY_S
    )
    for peer_id, missing in replies.values.items():
        if trouble := missing.trouble:
            raise Refused(
                f"peer {lookup.peer(View(context.view().reader), peer_id).name}: {trouble}",
                hint="install it on all peers of the volume first",
                code="bad-option",
            )
    return []


USER_XLATORS = Rule(
    effect=OptionsChanged,
    summary="Every peer of a started volume has its user xlators.",
    check=_check_user_xlators,
)
