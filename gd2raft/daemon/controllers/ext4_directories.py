"""Gives ext4's attribute D to the directories of this peer's used bricks, or takes it away.

A new brick gets the attribute when it is prepared. This walk is for a brick that had directories
before: after `volume upgrade`, after a copy to another disk, and when the option changes. It is
idempotent, and starts again if the daemon does.
"""

import itertools
from collections.abc import Iterator

import structlog

from gd2raft.core import model
from gd2raft.core.options import own_options, protections
from gd2raft.core.options.protections import SYNC_NAMES
from gd2raft.devices import durable_names
from gd2raft.extension.controller import Key, KeyedController
from gd2raft.feature_context import FeatureContext

DIRECTORIES_AT_ONCE = 500
RETRY_S = 60.0

log = structlog.get_logger("bricks")


def _is_wanted(volume: model.Volume) -> bool:
    return own_options.is_on(protections.default_options(volume) | volume.options, SYNC_NAMES)


def _keys(context: FeatureContext, name: str) -> list[Key]:
    volume = context.view().volume(name)
    if volume is None:
        return []
    if SYNC_NAMES not in volume.options and not protections.has(volume, protections.DURABLE_NAMES):
        return []
    is_wanted = _is_wanted(volume)
    own = (brick for brick in context.bricks(volume) if not brick.device and not brick.reset)
    return [Key(name, brick.path, (brick.id, is_wanted, volume.state)) for brick in own]


async def _reconcile(context: FeatureContext, key: Key) -> float | None:
    volume = context.view().volume(key.subject)
    assert volume is not None
    path = key.part
    is_wanted = _is_wanted(volume)
    try:
        if not await context.disks.run(path, durable_names.needs_walk, path, is_wanted):
            return None
        log.info("changing the attribute D of a brick's directories", brick=path, on=is_wanted)
        walk = durable_names.walk(path, on=is_wanted)
        while await context.disks.run(path, _advance, walk):
            pass
    except OSError as error:  # Health reports a disk that is missing, and NAMES_NOT_DURABLE.
        log.warning("cannot change the attribute D on a brick", brick=path, why=str(error))
        return RETRY_S
    log.info("changed the attribute D of a brick's directories", brick=path, on=is_wanted)
    return None


def _advance(walk: Iterator[None]) -> bool:
    return bool(list(itertools.islice(walk, DIRECTORIES_AT_ONCE)))


CONTROLLER = KeyedController(
    name="ext4 directories", keys=_keys, reconcile=_reconcile, watches_own_volumes=True
)
