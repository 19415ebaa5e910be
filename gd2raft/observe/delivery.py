"""The leader sends events to webhooks: to each in order, at its own pace, again until it takes them.

How far each has got is in the state, so the next leader goes on there; what was sent since that was
written comes twice, with the same id. The leader also forgets the oldest events, and notes in the
same commit whom that costs how many.
"""

from __future__ import annotations

import asyncio
import time

import structlog

from gd2raft.core import events, model
from gd2raft.core.events import Listed
from gd2raft.core.kv import ABSENT, Commit, Expect, Put, Versioned
from gd2raft.core.monitoring import webhooks
from gd2raft.core.monitoring.webhooks import REACHED, Hook, Reached, Webhook, body_of, missed_event
from gd2raft.core.security.volume_authority import pool_id
from gd2raft.membership import Membership
from gd2raft.rest.v1.webhooks import NotTaken, Sender, load_client
from gd2raft.store.interface import StoreError
from gd2raft.tasks import Worker, wait_event

FORGET_S = 10.0
SAVE_S = 2.0
RETRY_S, RETRY_S_MAX = 1.0, 60.0
COMMIT_S = 5.0
FAILING_S = 30.0
"""A receiver may be away for so long, as for a restart, before health says so."""

log = structlog.get_logger("webhooks")


class Delivery(Worker):
    """start(), then wake() when events or webhooks changed, or who leads."""

    task_name = "webhook management"

    def __init__(self, membership: Membership) -> None:
        self._membership = membership
        self._receivers: dict[Webhook, _Receiver] = {}
        self._forgot_at = 0.0
        self._wake = asyncio.Event()

    async def close(self) -> None:
        await super().close()
        await self._follow([])

    def prepare(self) -> None:
        """A voter of a pool with webhooks may have to tell them of its leader's death."""
        pool = self._membership
        if pool.peer_id in pool.store.status().voters and webhooks.hooks(pool.view()):
            load_client()

    def wake(self) -> None:
        self._wake.set()
        for receiver in self._receivers.values():
            receiver.wake.set()

    async def _run(self) -> None:
        while True:
            self._wake.clear()
            pool = self._membership
            leads = pool.leads() and pool.current
            await self._follow(webhooks.hooks(pool.view()) if leads else [])
            due = leads and time.monotonic() - self._forgot_at >= FORGET_S
            if due:
                self._forgot_at = time.monotonic()
                await self._forget_oldest()
            await wait_event(self._wake, FORGET_S if leads and not due else None)

    async def _follow(self, hooks: list[Hook]) -> None:
        wanted = {hook.webhook for hook in hooks}
        for webhook in self._receivers.keys() - wanted:
            await self._receivers.pop(webhook).close()
        for hook in hooks:
            if hook.webhook not in self._receivers:
                self._receivers[hook.webhook] = _Receiver(self._membership, hook)

    async def _forget_oldest(self) -> None:
        store, view = self._membership.store, self._membership.view()
        gone = events.outdated(events.listed(view))
        if not gone:
            return
        expect, put = [], []
        for hook in webhooks.hooks(view):
            receiver = self._receivers.get(hook.webhook)
            # the last leader's final commit may have been applied after the receiver was made
            furthest = max((receiver or hook).reached, hook.reached, key=lambda each: each.place)
            reached = webhooks.without(furthest, gone)
            if receiver is not None:
                receiver.reached = reached
            if reached != hook.reached:
                expect.append(_expect(store.get(REACHED + hook.webhook.url), hook.webhook))
                put.append(Put(REACHED + hook.webhook.url, model.dump(reached)))
        commit = Commit(tuple(expect), tuple(put), tuple(listed.key for listed in gone))
        try:
            await store.commit(commit, timeout_s=COMMIT_S)
        except StoreError as error:
            log.info("old events can't be deleted yet", why=str(error))


def _expect(item: Versioned | None, webhook: Webhook) -> Expect:
    return Expect(REACHED + webhook.url, ABSENT if item is None else item.modified)


async def back_off(webhook: Webhook, error: NotTaken, pause_s: float) -> float:
    """Say why, and wait: the pause for the next time."""
    url = webhooks.without_secrets(webhook.url)
    log.warning(
        "delivery to a webhook failed, trying again", url=url, why=str(error), again_s=pause_s
    )
    await asyncio.sleep(pause_s)
    return min(2 * pause_s, RETRY_S_MAX)


class _Receiver(Worker):
    """One webhook, sent to by a task of its own: whoever is slow or dead keeps nobody else waiting."""

    task_name = "webhook delivery"

    def __init__(self, membership: Membership, hook: Hook) -> None:
        self._membership = membership
        self._webhook = hook.webhook
        self.wake = asyncio.Event()
        self.reached = hook.reached
        self._pause_s = RETRY_S
        self._saved_at = 0.0
        self._failed_at = 0.0  # the first time since it took an event
        self.start()

    def _stored(self) -> Reached | None:
        """None: the webhook is gone."""
        hooks = webhooks.hooks(self._membership.view())
        return next((h.reached for h in hooks if h.webhook == self._webhook), None)

    async def _run(self) -> None:
        async with Sender(self._webhook) as sender:
            while True:
                self.wake.clear()
                try:
                    await self._catch_up(sender)
                    async with asyncio.timeout(None if self.reached == self._stored() else SAVE_S):
                        await self.wake.wait()
                except TimeoutError:
                    await self._save()
                except NotTaken as error:
                    self._failed_at = self._failed_at or time.time()
                    if time.time() - self._failed_at >= FAILING_S:
                        self.reached = webhooks.failed(self.reached, str(error), self._failed_at)
                    await self._save()
                    self._pause_s = await back_off(self._webhook, error, self._pause_s)

    async def _catch_up(self, sender: Sender) -> None:
        """All that it hasn't taken yet. Raises NotTaken."""
        stored = self._stored()
        if stored is not None and stored.place > self.reached.place:  # by another leader
            self.reached = stored
        for listed in events.listed(self._membership.view(), self.reached.place):
            while self.reached.missed:  # more may be forgotten during each delivery
                await self._send(sender, missed_event(self.reached, time.time()))
            if listed.place > self.reached.place:
                await self._send(sender, listed)

    async def _send(self, sender: Sender, listed: Listed) -> None:
        await sender.send(body_of(pool_id(self._membership.view()), listed))
        self.reached, self._pause_s = webhooks.taken(self.reached, listed), RETRY_S
        self._failed_at = 0.0
        if listed.event.name == webhooks.MISSED or time.monotonic() - self._saved_at > SAVE_S:
            await self._save()

    async def _save(self) -> None:
        store, reached = self._membership.store, self.reached
        self._saved_at = time.monotonic()
        stored = self._stored()
        if stored is None or reached == stored or stored.place > reached.place:
            return  # the last: another leader got further
        key = REACHED + self._webhook.url
        expect = _expect(store.get(key), self._webhook)
        try:
            await store.commit(
                Commit((expect,), (Put(key, model.dump(reached)),)), timeout_s=COMMIT_S
            )
        except StoreError as error:
            log.info("a webhook's delivery position can't be stored yet", why=str(error))
