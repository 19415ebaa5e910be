"""Knows whether bitrot detection has seen every write to a volume since it first signed a file.

While it is off, a write leaves the file's signature valid, and enabling it again does not sign the
file again. From then on, a copy that has lost that write matches its signature and the right ones
do not.
"""

from __future__ import annotations

from typing import Any

from msgspec.structs import replace

from gd2raft.core import model, plan
from gd2raft.core.plan import Plan, View
from gd2raft.core.pool import feature_levels
from gd2raft.features.check.records import SIGNING, Signing

OPTION = "features.bitrot"


def hold(view: model.View, volume: model.Volume) -> bool:
    """Return whether signatures are evidence. They are not if the volume's history is unknown."""
    signing = model.read(view.reader, SIGNING + volume.name, Signing)
    if signing is None:
        return OPTION not in volume.options
    return not signing.interrupted and volume.options.get(OPTION) == "on"


def note_enabling(view: View, request: Any, planned: Plan) -> Plan:
    volume = view.volume(request.volume)
    if volume is None or not feature_levels.enabled(view, "repair-plans"):
        return planned
    signing = Signing(volume=volume.name, interrupted=not hold(view, volume))
    change = plan.put(view, SIGNING + volume.name, signing)
    return replace(planned, changes=(*planned.changes, change))
