"""Holds back turning on a volume's trash, which lets its clients write outside the bricks."""

from gd2raft.core import model
from gd2raft.core.guards.effects import OptionsChanged
from gd2raft.core.guards.harms import Harm, Kind
from gd2raft.core.options.option_values import truth
from gd2raft.extension.rule import Caller, Rule
from gd2raft.feature_context import FeatureContext

TRASH = "features.trash"


def _has_trash(volume: model.Volume | None) -> bool:
    return volume is not None and bool(truth(volume.options.get(TRASH, "off")))


async def _check(_context: FeatureContext, effect: OptionsChanged, _caller: Caller) -> list[Harm]:
    # A clone or a restore only repeats what was accepted for its source.
    if effect.with_contents or _has_trash(effect.volume) or not _has_trash(effect.after):
        return []
    return [
        Harm(
            f"with {TRASH} on, every client of volume {effect.after.name} can create files "
            "anywhere on its peers as root, because GlusterFS follows a symbolic link in the "
            "place of the trash directory",
            "use snapshots to recover deleted files",
            Kind.EXPOSURE,
        )
    ]


RULE = Rule(
    effect=OptionsChanged,
    summary="The trash, which lets clients write outside the bricks, is turned on only with consent.",
    check=_check,
)
