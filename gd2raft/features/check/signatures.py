"""Knows whether bitrot detection has seen every write to a volume since it first signed a file.

If it has not, a copy that lost a write can match its signature while the right ones do not.
"""

from gd2raft.core import model
from gd2raft.features.bitrot.records import SIGNING, Signing

OPTION = "features.bitrot"


def hold(view: model.View, volume: model.Volume) -> bool:
    """Return whether signatures are evidence. They are not if the volume's history is unknown."""
    signing = model.read(view.reader, SIGNING + volume.name, Signing)
    if signing is None:
        return OPTION not in volume.options
    return not signing.interrupted and volume.options.get(OPTION) == "on"
