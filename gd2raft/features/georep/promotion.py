"""The controller that turns a secondary into a primary.

The command has locked out the former primary and enabled changelogs. The steps are:

1. Wait until the bricks keep changelogs, and note that time. The volume's own changes begin there.
2. Make the volume writable.
3. Once the former primary has sent a token, create the session that replicates back to it.
"""

import asyncio
import time
import uuid
from collections.abc import Iterator

from msgspec.structs import replace

from gd2raft.commands.volume_set import VolumeSet
from gd2raft.core import model, plan
from gd2raft.core.plan import Change, Failed, Refused, View
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.georep import changes, link, progress, records
from gd2raft.features.georep.commands import checks, common, create
from gd2raft.features.georep.progress import Journal
from gd2raft.features.georep.records import Position, Promotion, Secondary
from gd2raft.gluster.diagnostics.query import Query
from gd2raft.process.disk_calls import DISKS

POLL_S, RETRY_S, QUERY_S, COMMAND_S = 1.0, 5.0, 5.0, 60.0


class Journals(model.Record, frozen=True):
    of_running_bricks: list[Journal]


async def _journals(context: FeatureContext, volume: model.Volume, _: object) -> Journals:
    running = [b.path for b in context.bricks(volume) if context.processes.status(b.path).online]
    return Journals([await DISKS.run(path, progress.journal, path) for path in running])


def common_start(journals: list[Journal], after: float) -> int:
    """Return a time later than `after` from which every brick has changelogs, or 0 if none yet."""
    if not journals or not all(journal.first for journal in journals):
        return 0
    start = min(journal.latest for journal in journals)
    return start if start > after and start >= max(j.first for j in journals) else 0


async def _find_start(context: FeatureContext, volume: model.Volume, promotion: Promotion) -> int:
    peers = [peer for peer in volume.peer_ids() if peer in context.online()]
    replies = await JOURNALS.send(context, volume, {}, peers=peers, timeout_s=QUERY_S)
    found = [journal for each in replies.values.values() for journal in each.of_running_bricks]
    # The former primary's last writes must lie in an earlier changelog, or they would be sent back.
    return common_start(found, promotion.began + records.rollover_s(volume) + 1)


async def _replicate_back(
    context: FeatureContext, volume: model.Volume, own: Secondary, promotion: Promotion
) -> None:
    enrolled = await link.redeem(context, volume, promotion.token, promotion.key)

    def decide(view: View) -> Iterator[Change]:
        if records.secondary(view, volume.name) != own:
            return
        session = create.invited_session(view, volume, enrolled, promotion.key, str(uuid.uuid4()))
        create.check_secondary(session)
        # A volume with unsent changes continues from its old marks, and so sends them at last.
        position = None if own.has_unsent else Position(id=str(uuid.uuid4()), time=promotion.since)
        kept = {name: value for name, value in own.config.items() if name != "ssh-port"}
        session = replace(
            common.started(session, time.time()),
            origin=context.peer_id,
            position=position,
            access=own.access,
            config=kept | session.config,
        )
        yield plan.put(view, session.store_key, session)
        facts = {"receiver": enrolled.receiver, "has_unsent": enrolled.has_unsent}
        yield from checks.tracked(view, session, time.time(), owes_check=own.superseded, **facts)
        yield plan.delete(own.store_key)
        yield changes.event(context, "GEOREP_ROLES_CHANGED", volume.name, secondary=session.target)

    await changes.commit(context, volume.name, decide)


async def _advance(context: FeatureContext, own: Secondary, promotion: Promotion) -> float | None:
    async def store(*more: Change, **fields: object) -> None:
        await changes.update(context, own, *more, promotion=replace(promotion, **fields))

    if (volume := context.view().volume(own.volume)) is None:
        return None
    try:
        if not promotion.since:
            since = await _find_start(context, volume, promotion)
            await store(since=since, waiting="" if since else "the bricks are starting changelogs")
        elif not promotion.writable:
            request = VolumeSet(volume=volume.name, options={records.READ_ONLY: "off"})
            await context.run_command("volume-set", request, COMMAND_S)
            await store(changes.event(context, "GEOREP_PROMOTED", volume.name), writable=True)
        elif promotion.token:
            await _replicate_back(context, volume, own, promotion)
        else:
            return None
    except (Refused, Failed) as error:
        await store(waiting=f"{error.message} ({error.hint})")
        return RETRY_S
    return POLL_S


async def reconcile(context: FeatureContext) -> float | None:
    found = records.secondaries(context.view())
    delays = await asyncio.gather(
        *(_advance(context, s, s.promotion) for s in found if s.promotion)
    )
    return min((delay for delay in delays if delay is not None), default=None)


JOURNALS = Query("georep-journals", _journals)
CONTROLLER = Controller(
    name="geo-replication promotion",
    reconcile=reconcile,
    watches=(records.SECONDARIES,),
    leader_only=True,
)
