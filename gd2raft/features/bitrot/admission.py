"""Warns about the changes that GlusterFS's scrubber takes for corruption."""

from gd2raft.core import model
from gd2raft.core.guards.effects import OptionsChanged
from gd2raft.extension.rule import Caller, Rule
from gd2raft.feature_context import FeatureContext
from gd2raft.features.bitrot.commands import common
from gd2raft.features.bitrot.records import SIGNING, Signing


async def _remark(context: FeatureContext, effect: OptionsChanged, _: Caller) -> list[str]:
    if effect.running is None or common.is_on(effect.running) or not common.is_on(effect.after):
        return []
    found = [
        "the scrubber makes a file unreadable if a program only punches holes in it or allocates "
        "space, as a virtual machine with discard can; see the manual's page on bitrot detection"
    ]
    signing = model.read(context.view().reader, SIGNING + effect.after.name, Signing)
    if signing and signing.interrupted:
        found.append(
            "it does the same to signed files that were changed while bitrot detection was off"
        )
    return found


RULE = Rule(
    effect=OptionsChanged, summary="The limits of bitrot detection are stated.", check=_remark
)
