"""Brings a peer's bricks up to date after maintenance, and then removes its maintenance record.

This controller runs on the returning peer. It hurries self-heal, because a dispersed brick needs 20
seconds to tell the last writes that the peer missed from those that are still under way.
"""

from collections.abc import Iterator

import msgspec

from gd2raft.core import model, plan
from gd2raft.core.copies.availability import Copy
from gd2raft.core.copies.brick_survey import Survey, started_volumes
from gd2raft.core.copies.rating import Fault, without_damage
from gd2raft.core.copies.stored_evidence import codes_around
from gd2raft.core.kv import Event, Expect
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.survey import QUERY_S, Surveyor, sets_with
from gd2raft.healing.passes import hurry

INTERVAL_S, INTERVAL_MAX_S = 1.0, 30.0
CLEAN_SURVEYS = 2
"""One survey could miss a mark that moves from a healed directory to its children."""
COMMIT_S = 10.0


def unhealed(
    view: model.View, survey: Survey, peer_id: str
) -> Iterator[tuple[model.Volume, model.Brick, Fault]]:
    """Yield the peer's incomplete bricks, except those that reset-brick keeps stopped."""
    codes = codes_around(view, volumes := started_volumes(view, [peer_id]))
    for volume in volumes:
        faults = without_damage(survey.faults_of(view, volume, codes))
        for brick in volume.bricks():
            if brick.peer_id == peer_id and brick.id in faults and not brick.reset:
                yield volume, brick, faults[brick.id]


class Healing:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._clean = 0
        self._interval_s = INTERVAL_S
        self._last: list[Fault] = []

    async def reconcile(self) -> float | None:
        context = self._context
        if not self._is_due():
            self._clean, self._last = 0, []
            return None
        survey = await Surveyor.of_daemon(context, first_fault=True).around_peers({context.peer_id})
        left = list(unhealed(context.view(), survey, context.peer_id))
        self._clean = 0 if left else self._clean + 1
        if self._clean >= CLEAN_SURVEYS:
            await self._remove_record()
            return INTERVAL_S
        for volume, brick, fault in left:
            if fault.copy is Copy.STALE and fault.passing:
                await hurry(context, volume, *sets_with(volume, {brick.id}), timeout_s=QUERY_S)
        faults = [fault for _, _, fault in left]
        stalled = bool(faults) and faults == self._last
        self._interval_s = min(INTERVAL_MAX_S, self._interval_s * 1.2) if stalled else INTERVAL_S
        self._last = faults
        return self._interval_s

    def _is_due(self) -> bool:
        peer = self._context.view().peer(self._context.peer_id)
        return peer is not None and peer.maintenance is not None and peer.maintenance.healing

    async def _remove_record(self) -> None:
        """Remove the record, unless a new maintenance has begun in the meantime."""
        view, key = self._context.view(), model.peer_key(self._context.peer_id)
        item = view.reader.get(key)
        if item is not None and self._is_due():
            peer = msgspec.structs.replace(
                model.load(key, item.value, model.Peer), maintenance=None
            )
            change = plan.put(view, key, peer)
            commit = plan.make_commit(view.reader, (Expect(key, item.modified),), (change,))
            await self._context.store.commit(commit, timeout_s=COMMIT_S)


def _is_own_record(context: FeatureContext, event: Event) -> bool:
    return event.key == model.peer_key(context.peer_id)


CONTROLLER = Controller(
    name="self-heal after maintenance",
    reconcile=lambda context: context.instance(Healing).reconcile(),
    watches=(model.PEERS,),
    is_relevant=_is_own_record,
)
