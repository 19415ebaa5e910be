"""The bricks and links that have been slow for minutes. The key is features/diagnose/slow/VOLUME."""

import hashlib

from msgspec.structs import replace

from gd2raft.commands.volume_delete import VolumeDelete
from gd2raft.core import model, plan
from gd2raft.core.keyspace import KeySpace
from gd2raft.core.options import own_options

SLOW = f"{model.FEATURES}diagnose/slow/"
OPTION = "user.watch-speed"


class Outlier(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """A cause of a diagnosis, and when it was first seen."""

    kind: str
    subject: str
    what: str
    do: str
    since: float


class Outliers(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """They apply only as long as `layout_of` the volume equals `layout`."""

    layout: str
    outliers: tuple[Outlier, ...] = ()


KEY_SPACES = (KeySpace(SLOW, Outliers),)


def is_watched(volume: model.Volume) -> bool:
    is_off = not own_options.is_on(volume.options, OPTION)
    return volume.state is model.VolumeState.STARTED and not is_off


def layout_of(view: model.View, volume: model.Volume) -> str:
    bricks = " ".join(f"{b.id}:{view.host(b.peer_id)}:{b.path}:{b.epoch}" for b in volume.bricks())
    return hashlib.sha256(f"{volume.starts} {bricks}".encode()).hexdigest()[:16]


def outliers(view: model.View, volume: model.Volume) -> tuple[Outlier, ...]:
    stored = model.read(view.reader, SLOW + volume.name, Outliers)
    return (
        stored.outliers
        if stored and is_watched(volume) and stored.layout == layout_of(view, volume)
        else ()
    )


def delete_volume(view: plan.View, request: VolumeDelete, made: plan.Plan) -> plan.Plan:
    if not view.reader.get(key := SLOW + request.volume):
        return made
    return replace(made, changes=(*made.changes, plan.delete(key)))
