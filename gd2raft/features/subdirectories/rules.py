"""Checks a change after which a volume should refuse the mounts of subdirectories."""

import msgspec

from gd2raft.core import model
from gd2raft.core.guards.effects import DefaultsUpgraded, OptionsChanged
from gd2raft.core.guards.harms import Concern, Harm, Kind
from gd2raft.core.security import whole_mounts
from gd2raft.core.wording import listed
from gd2raft.extension.rule import Caller, Rule
from gd2raft.feature_context import FeatureContext
from gd2raft.features.subdirectories import lookups
from gd2raft.features.subdirectories.new_bricks import PEERS_MAX
from gd2raft.gluster.descriptors import printable
from gd2raft.gluster.diagnostics.query import Query, QueryFailed

QUERY_S = 15.0
NAMED_MAX = 3
ADVICE = "mount the whole volume there instead, and give each application a bind mount"


class Subdirectories(msgspec.Struct, frozen=True):
    paths: list[str] = []


async def _answer(
    context: FeatureContext, volume: model.Volume, _: Subdirectories
) -> Subdirectories:
    try:
        paths = await lookups.mounted(context, volume)
    except OSError as error:
        raise QueryFailed(f"cannot list the mounts of volume {volume.name}: {error}") from error
    return Subdirectories([printable(path) for path in paths or ()])


async def _check(
    context: FeatureContext, effect: OptionsChanged | DefaultsUpgraded, _: Caller
) -> list[Concern]:
    before = effect.volume
    if before is None or before.state is not model.VolumeState.STARTED:
        return []
    if whole_mounts.are_required(before) or not whole_mounts.are_required(effect.after):
        return []
    peers = [peer for peer in before.peer_ids() if peer in context.online()][:PEERS_MAX]
    replies = await QUERY.send(context, before, Subdirectories(), peers=peers, timeout_s=QUERY_S)
    why = f"a sharded volume refuses mounts of subdirectories, so volume {before.name} would end"
    if not replies.values:
        return [f"{why} any that it has, which is unknown; {ADVICE}"]
    paths = sorted({path for reply in replies.values.values() for path in reply.paths})
    if not paths:
        return []
    text = f"{why} those of {listed(paths, NAMED_MAX)}"
    return [Harm(text, ADVICE, Kind.MOUNTS, subjects=tuple(paths))]


async def _check_certificates(
    _context: FeatureContext, effect: OptionsChanged | DefaultsUpgraded, _: Caller
) -> list[Concern]:
    was_bypassed = effect.volume is not None and whole_mounts.are_bypassed(effect.volume)
    if was_bypassed or not whole_mounts.are_bypassed(effect.after):
        return []
    return [
        f"the sharded volume {effect.after.name} cannot refuse the mount of a subdirectory while "
        "auth.ssl-allow is set, and one such mount makes large files read as zeros; mount it only "
        "as a whole, or admit its clients by address, reset that option and restart the volume"
    ]


QUERY = Query("mounted-subdirectories", _answer, Subdirectories, members_only=True)
RULES = (
    Rule(
        effect=OptionsChanged,
        summary="Sharding ends no mount of a subdirectory.",
        check=_check,
    ),
    Rule(
        effect=DefaultsUpgraded,
        summary="The protection of a sharded volume ends no mount of a subdirectory.",
        check=_check,
    ),
    Rule(
        effect=OptionsChanged,
        summary="Options with which a sharded volume admits subdirectories are named.",
        check=_check_certificates,
    ),
    Rule(
        effect=DefaultsUpgraded,
        summary="A sharded volume that would still admit subdirectories is named.",
        check=_check_certificates,
    ),
)
