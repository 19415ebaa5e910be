"""Makes whoever creates a `replica 2` volume choose between availability and consistency.

Two copies cannot give both. The quorum is no default, because it stops the volume whenever the
first brick is offline. The choice is made once, so no later command asks again.
"""

from gd2raft.core.copies import availability
from gd2raft.core.guards.consent import TWO_COPIES
from gd2raft.core.guards.effects import BricksChanged
from gd2raft.core.guards.harms import Harm, Kind
from gd2raft.core.volumes.shared_storage import is_for_peers_only
from gd2raft.extension.rule import Caller, Rule
from gd2raft.feature_context import FeatureContext

CHOICES = (
    "choose one of three ways:\n"
    "* `replica 2 arbiter 1` is safe, and needs a small brick on a third peer\n"
    f"* `replica 2 {availability.TYPE} auto` is safe, but stops whenever the first brick is offline\n"
    "* `accept-split-brain` keeps running on either brick, but you resolve split-brains yourself"
)


async def _check(_: FeatureContext, effect: BricksChanged, __: Caller) -> list[Harm]:
    volume = effect.after
    if effect.volume is not None or not effect.are_chosen or is_for_peers_only(volume.name):
        return []
    first = volume.subvols[0]
    if volume.kind != "replicate" or len(first.bricks) != 2 or first.thin_arbiter:
        return []
    if not all(availability.usable(volume, {brick.id}) for brick in first.bricks):
        return []
    text = (
        f"volume {volume.name} has two copies and no quorum, so alternating outages or a network "
        "break can make it serve old data and end in split-brain"
    )
    return [Harm(text, CHOICES, Kind.SPLIT_BRAIN, TWO_COPIES)]


RULE = Rule(
    effect=BricksChanged,
    summary="A new volume with two copies has an arbiter or a quorum.",
    check=_check,
)
