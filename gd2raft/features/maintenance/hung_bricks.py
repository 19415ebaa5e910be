"""Isolates this peer's hung bricks where a volume asks for that."""

import structlog

from gd2raft.core import model
from gd2raft.core.kv import Event
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.bricks.codes import BRICK_HANGS
from gd2raft.core.options import own_options
from gd2raft.core.plan import CommandError
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.maintenance import isolation
from gd2raft.gluster.survey import sets_with

OPTION = "user.isolate-hung-bricks"
AGAIN_S, COMMAND_S = 5.0, 60.0

log = structlog.get_logger("isolation")


class HungBricks:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context

    async def reconcile(self) -> float | None:
        context, again = self._context, False
        found = conditions.stored(context.view(), context.peer_id).found
        hanging = {each.brick for each in found if each.code == BRICK_HANGS.name}
        for volume in filter(_is_unattended, context.started_volumes()) if hanging else ():
            for brick in context.bricks(volume):
                if brick.id in hanging and context.processes.status(brick.path).online:
                    again = True
                    await self._isolate(volume, brick)
        return AGAIN_S if again else None

    async def _isolate(self, volume: model.Volume, brick: model.Brick) -> None:
        context = self._context
        served = await isolation.survey_process(context, brick.path)
        if not all(_may_isolate(context.view(), each) for each in served):
            return
        request = isolation.VolumeIsolateBrick(
            volume=volume.name, peerid=brick.peer_id, path=brick.path
        )
        try:
            await context.run_command(isolation.COMMAND.name, request, COMMAND_S)
        except CommandError as error:
            log.warning(
                "cannot isolate a hung brick, trying again; see `gd2 health`",
                brick=brick.path,
                cause=error.message,
            )


def _is_unattended(volume: model.Volume) -> bool:
    return own_options.is_on(volume.options, OPTION)


def _may_isolate(view: model.View, served: isolation.Served) -> bool:
    """Require that all other copies are good, even in a set that could spare a second brick."""
    volume, bricks, faults = served
    others = {b.id for n in sets_with(volume, bricks) for b in volume.subvols[n].bricks} - bricks
    return _is_unattended(volume) and others.isdisjoint(faults) and not served.obstacles(view)


def _is_relevant(context: FeatureContext, event: Event) -> bool:
    own = conditions.key_of(context.peer_id)
    return event.key == own or not event.key.startswith(conditions.FOUND)


CONTROLLER = Controller(
    name="hung bricks",
    reconcile=lambda context: context.instance(HungBricks).reconcile(),
    watches=(conditions.FOUND,),
    watches_own_volumes=True,
    is_relevant=_is_relevant,
)
