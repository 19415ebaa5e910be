"""Warns if `user.isolate-dead-peers` is misspelled, or cannot work on the volume."""

from __future__ import annotations

from collections.abc import Iterator

from gd2raft.commands.volume_set import VolumeSet
from gd2raft.core import model
from gd2raft.core.volumes.option_values import truth
from gd2raft.core.wording import misspellings
from gd2raft.extension.admission import Admission
from gd2raft.features.dead_peers import rules
from gd2raft.features.dead_peers.rules import OPTION


def cautions(view: model.View, request: VolumeSet) -> Iterator[str]:
    yield from misspellings(request.options, OPTION)
    if truth(request.options.get(OPTION, "off")) is None:
        yield f"{OPTION} is neither on nor off, so it counts as off"
    volume = view.volume(request.volume)
    if volume and rules.is_enabled(volume) and (obstacle := rules.volume_obstacle(volume)):
        yield f"{OPTION} has no effect on volume {volume.name}, because {obstacle}"


ADMISSION = Admission(requests=(VolumeSet,), cautions=cautions)
