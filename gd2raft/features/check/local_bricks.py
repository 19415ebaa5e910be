"""Answers a run's requests for the bricks on this peer, by passing them to worker processes."""

import msgspec

from gd2raft.core import model
from gd2raft.core.options.name_search import HASH_PATTERNS, LOOKUP_OPTIMIZE, has_other_hashes
from gd2raft.core.options.option_values import truth
from gd2raft.feature_context import FeatureContext
from gd2raft.features.check.after_crash import AfterCrash
from gd2raft.features.check.scan import usage_counts, workers
from gd2raft.features.check.scan.requests import Setup
from gd2raft.gluster import brick_connection
from gd2raft.gluster.diagnostics.query import VolumeAction


class Question(msgspec.Struct, frozen=True):
    """An encoded request for a brick's worker. An empty one stops the worker."""

    brick: str
    run: str
    request: str = ""


class WorkerReply(msgspec.Struct, frozen=True):
    reply: str = ""


class LocalBricks:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._workers: dict[tuple[str, str], workers.Worker] = {}
        self._spares = workers.Spares()

    async def answer(self, volume: model.Volume, question: Question) -> WorkerReply:
        self._workers = {key: w for key, w in self._workers.items() if not w.has_exited}
        key = question.brick, question.run
        brick = next((b for b in self._context.bricks(volume) if b.id == question.brick), None)
        status = self._context.processes.status(brick.path) if brick else None
        usable = bool(question.request and status and status.online and status.port)
        if (old := self._workers.get(key)) and not (
            usable and status and old.setup.pid == status.pid
        ):
            await self._workers.pop(key).close()
        if not usable or brick is None or status is None:
            return WorkerReply(workers.refusal("it is offline"))
        if key not in self._workers:
            if await self._context.instance(AfterCrash).is_unreported(volume):
                return WorkerReply(workers.refusal("its peer has yet to report a crash"))
            setup = Setup(
                path=brick.path,
                dispersed=volume.kind == "disperse",
                login=await brick_connection.login_of(self._context, volume, brick),
                pid=status.pid,
                granular=bool(truth(volume.options.get("cluster.granular-entry-heal", "off"))),
                usage_version=usage_counts.version_of(volume),
                usual_hashes=volume.options.keys().isdisjoint(HASH_PATTERNS),
                trusts_layouts=_trusts_layouts(self._context.view(), volume),
            )
            self._workers.setdefault(key, workers.Worker(setup, self._spares))
        return WorkerReply(await self._workers[key].ask(question.request))


def _trusts_layouts(view: model.View, volume: model.Volume) -> bool:
    if has_other_hashes(view, volume):
        return False
    sets = list(volume.bricks()) if volume.kind == "distribute" else volume.subvols
    return len(sets) > 1 and bool(truth(volume.options.get(LOOKUP_OPTIMIZE, "on")))


async def _answer(context: FeatureContext, volume: model.Volume, question: Question) -> WorkerReply:
    return await context.instance(LocalBricks).answer(volume, question)


QUERY = VolumeAction("check-brick", _answer, Question)
