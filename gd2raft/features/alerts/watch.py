"""Checks the pool's health at intervals, and sends the messages that rules.py calls for.

A message is stored before it is sent and removed afterwards, so a crash can repeat it but not lose
it. A peer that has stood in for the leader also reports the end of the incidents that it opened.
"""

import asyncio
import time
from collections import defaultdict

from msgspec.structs import replace

from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.alerts import health, messages, outbox, records, rules, stand_in
from gd2raft.features.alerts.ledgers import Ledgers, OwnLedgers, PoolLedgers
from gd2raft.features.alerts.records import Ledger, Receiver
from gd2raft.tasks import KeyedQueue

LOOK_S, RETRY_S = 20.0, 120.0
OUTBOX_MAX = 10


class Watch:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._pool, self._own = PoolLedgers(context), context.instance(OwnLedgers)
        self._seen: rules.Sightings | None = None
        self._retry_at: dict[Receiver, float] = {}
        self._sending = KeyedQueue("alerts", self._send)
        self._editing = defaultdict[str, asyncio.Lock](asyncio.Lock)

    async def reconcile(self) -> float | None:
        receivers = records.receivers(self._context.view())
        for name in self._own.by_name.keys() - {each.name for each in receivers}:
            await self._own.put(name, Ledger())
        self._retry_at = {r: at for r, at in self._retry_at.items() if at > time.monotonic()}
        stands_in = bool(receivers) and await stand_in.stands_in(self._context)
        if receivers and (stands_in or self._leads() or self._own.is_reporting()):
            seen = await self._look(receivers)
            await asyncio.gather(*(self._serve(each, seen, stands_in) for each in receivers))
        else:
            self._seen = None
        return LOOK_S if receivers else None

    def _leads(self) -> bool:
        context = self._context
        return context.leads() and context.current and stand_in.has_leader(context)

    async def _look(self, receivers: list[Receiver]) -> rules.Sightings:
        found, now = await self._context.health(), time.monotonic()
        # Health omits the problems of an offline peer, which does not mean that they have cleared.
        offline = {peer.id for peer in self._context.view().peers()} - self._context.online()
        ledgers = (kept.get(each.name) for each in receivers for kept in (self._pool, self._own))
        unknown = {i.id for ledger in ledgers for i in ledger.incidents if i.peer_id in offline}
        self._seen = self._seen or rules.Sightings(now)
        silent = {each.id for each in (*found.muted, *found.acknowledged)}
        self._seen.see(found.findings, unknown | silent, now)
        return self._seen

    async def _serve(self, receiver: Receiver, seen: rules.Sightings, stands_in: bool) -> None:
        async with self._editing[receiver.name]:
            if self._leads():
                await self._review(self._pool, receiver, seen, set(), accepts_new=True)
            stored = self._pool.get(receiver.name)
            # A leader that was lost with messages in its outbox has not reported all its incidents.
            is_behind = stands_in and any(not each.receipts for each in stored.outbox)
            reported = set() if is_behind else stored.open_ids()
            await self._review(self._own, receiver, seen, reported, accepts_new=stands_in)
        self._sending.wake(receiver.name)  # Nothing waits for this, as the receiver may hang.

    async def _review(
        self,
        ledgers: Ledgers,
        receiver: Receiver,
        seen: rules.Sightings,
        reported: set[str],
        *,
        accepts_new: bool,
    ) -> None:
        ledger, now = ledgers.get(receiver.name), time.time()
        if not outbox.reaches_someone(ledger):
            reported = reported | {health.id_of_failure(receiver.name)}
        incidents, reports = rules.review(
            ledger.incidents,
            seen,
            receiver.severity,
            now,
            reported_elsewhere=reported,
            accepts_new=accepts_new,
        )
        sender = self._context.view().host(self._context.peer_id)
        new = (messages.compose(reports, sender, now),) if reports else ()
        if new:
            self._retry_at.pop(receiver, None)
        waiting = (*ledger.outbox, *new)[-OUTBOX_MAX:]
        await ledgers.put(receiver.name, replace(ledger, incidents=incidents, outbox=waiting))

    async def _send(self, name: str) -> None:
        receiver = records.receiver(self._context.view(), name)
        if receiver is None or receiver in self._retry_at:
            return

        def exists() -> bool:
            return records.receiver(self._context.view(), name) == receiver

        editing = self._editing[name]
        await outbox.send(self._own, receiver, editing, exists)
        await outbox.send(self._pool, receiver, editing, lambda: exists() and self._leads())
        if any(each.get(name).failing_since for each in (self._own, self._pool)):
            self._retry_at[receiver] = time.monotonic() + RETRY_S

    async def stop(self) -> None:
        await self._sending.close()


CONTROLLER = Controller(
    name="alerts",
    reconcile=lambda context: context.instance(Watch).reconcile(),
    watches=(records.RECEIVERS,),
    needs_current_state=False,
    stop=lambda context: context.instance(Watch).stop(),
)
