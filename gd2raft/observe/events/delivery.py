"""Delivers events from the leader to each webhook in order, retrying until they are answered.

An event that the receiver rejects is counted as missed, so that it does not hold back later ones.

Each webhook's position is stored in the state, so the next leader continues from there. Events sent
after the position was last stored are delivered twice, with the same id. The leader also deletes
the oldest events, and records in the same commit how many of them each webhook missed. It first
copies those of users' commands to the audit trail.
"""

import asyncio
import contextlib
import time

import structlog

from gd2raft.core import audit, events, model
from gd2raft.core.events import Listed
from gd2raft.core.kv import ABSENT, Commit, Expect, Put, Versioned
from gd2raft.core.monitoring.events import webhooks
from gd2raft.core.monitoring.events.webhooks import (
    REACHED,
    Hook,
    Reached,
    Webhook,
    body_of,
    missed_event,
)
from gd2raft.core.pool import feature_levels
from gd2raft.core.security.volume_authority import pool_id
from gd2raft.membership import Membership
from gd2raft.store.interface import StoreError
from gd2raft.tasks import Worker, wait_event
from gd2raft.webhook_sender import NotTaken, Rejected, Sender

FORGET_S = 10.0
SAVE_S = 2.0
RETRY_S, RETRY_S_MAX = 1.0, 60.0
COMMIT_S = 5.0
FAILING_S = 30.0
"""Time for which a receiver may be unavailable, as during a restart, before health reports it."""

log = structlog.get_logger("webhooks")


class Delivery(Worker):
    """Manages delivery. Call start(), then wake() when events, webhooks or the leader change."""

    task_name = "webhook management"

    def __init__(self, membership: Membership) -> None:
        self._membership = membership
        self._receivers: dict[Webhook, _Receiver] = {}
        self._forgot_at = 0.0
        self._wake = asyncio.Event()

    async def close(self) -> None:
        await super().close()
        await self._follow([])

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

    async def _archive(self, found: list[Listed], gone: list[Listed]) -> bool:
        """Copy the events that are about to be deleted to the audit trail. Return False if not."""
        store, view = self._membership.store, self._membership.view()
        if not feature_levels.enabled(view, audit.FEATURE):
            return True
        try:
            for commit in audit.archiving(view, found, gone):
                if (await store.commit(commit, timeout_s=COMMIT_S)).outcome != "done":
                    return False
        except StoreError as error:
            log.info("cannot copy old events to the audit trail yet", why=str(error))
            return False
        return True

    async def _forget_oldest(self) -> None:
        store, view = self._membership.store, self._membership.view()
        if not events.has_too_many(view):
            return  # Decoding all events costs more than several commands.
        found = events.listed(view)
        gone = events.outdated(found)
        if not gone or not await self._archive(found, gone):
            return
        gone_keys = {listed.key for listed in gone}
        kept = [listed.place for listed in found if listed.key not in gone_keys]
        expect, put = [], []
        for hook in webhooks.hooks(view):
            receiver = self._receivers.get(hook.webhook)
            # The previous leader's last commit may have been applied after the receiver was
            # created.
            furthest = max((receiver or hook).reached, hook.reached, key=lambda each: each.place)
            first_kept = next((place for place in kept if place > furthest.place), None)
            reached = webhooks.without(furthest, gone, first_kept)
            if receiver is not None:
                receiver.reached = reached
            if reached != hook.reached:
                expect.append(_expect(store.get(REACHED + hook.webhook.url), hook.webhook))
                put.append(Put(REACHED + hook.webhook.url, model.dump(reached)))
        commit = Commit(tuple(expect), tuple(put), tuple(listed.key for listed in gone))
        try:
            await store.commit(commit, timeout_s=COMMIT_S)
        except StoreError as error:
            log.info("cannot delete old events yet", why=str(error))


def _expect(item: Versioned | None, webhook: Webhook) -> Expect:
    return Expect(REACHED + webhook.url, ABSENT if item is None else item.modified)


async def back_off(webhook: Webhook, error: NotTaken, pause_s: float) -> float:
    """Log the failure, sleep, and return the pause for the next failure."""
    url = webhooks.without_secrets(webhook.url)
    log.warning(
        "delivery to a webhook failed, trying again; if this repeats, check the receiver with "
        "`gd2 webhook test URL`",
        url=url,
        why=str(error),
        again_s=pause_s,
    )
    await asyncio.sleep(pause_s)
    return min(2 * pause_s, RETRY_S_MAX)


class _Receiver(Worker):
    """Delivers to one webhook in its own task, so that a slow or dead one delays no others."""

    task_name = "webhook delivery"

    def __init__(self, membership: Membership, hook: Hook) -> None:
        self._membership = membership
        self._webhook = hook.webhook
        self.wake = asyncio.Event()
        self.reached = hook.reached
        self._pause_s = RETRY_S
        self._saved_at = 0.0
        self._rejected_at = time.monotonic()
        self._failed_at = 0.0  # The first failure since the last successful delivery.
        self.start()

    def _stored(self) -> Reached | None:
        """Return the stored position, or None if the webhook was removed."""
        hooks = webhooks.hooks(self._membership.view())
        return next((h.reached for h in hooks if h.webhook == self._webhook), None)

    async def _run(self) -> None:
        async with Sender(self._webhook) as sender:
            while True:
                self.wake.clear()
                try:
                    await self._catch_up(sender)
                    await self._offer_count(sender)
                    rest_s = RETRY_S_MAX if self.reached.error else None
                    async with asyncio.timeout(
                        rest_s if self.reached == self._stored() else SAVE_S
                    ):
                        await self.wake.wait()
                except TimeoutError:
                    await self._save()
                except NotTaken as error:
                    self._note_failure(error)
                    await self._save()
                    self._pause_s = await back_off(self._webhook, error, self._pause_s)

    async def _catch_up(self, sender: Sender) -> None:
        """Send all events that the webhook has not accepted yet. Raises NotTaken."""
        stored = self._stored()
        if stored is not None and stored.place > self.reached.place:  # Another leader got further.
            self.reached = stored
        for listed in events.listed(self._membership.view(), self.reached.place):
            with contextlib.suppress(Rejected):  # The count is offered again with the next event.
                while self.reached.missed:  # More events may be deleted during each delivery.
                    await self._send(sender, missed_event(self.reached, time.time()))
            if listed.place > self.reached.place:
                try:
                    await self._send(sender, listed)
                except Rejected as error:
                    self._skip(listed, error)

    async def _offer_count(self, sender: Sender) -> None:
        """Report rejected events to a failing receiver, because a quiet pool has no next event."""
        is_due = time.monotonic() - self._rejected_at >= RETRY_S_MAX
        if self.reached.error and self.reached.missed and is_due:
            self._rejected_at = time.monotonic()
            with contextlib.suppress(Rejected):
                await self._send(sender, missed_event(self.reached, time.time()))

    def _skip(self, listed: Listed, error: Rejected) -> None:
        url = webhooks.without_secrets(self._webhook.url)
        log.warning(
            "a webhook rejected an event, which will not be sent again; see the receiver's log "
            "for the reason",
            url=url,
            name=listed.event.name,
            why=str(error),
        )
        self.reached = webhooks.without(self.reached, [listed])
        self._rejected_at = time.monotonic()
        self._note_failure(error)

    def _note_failure(self, error: NotTaken) -> None:
        self._failed_at = self._failed_at or time.time()
        if time.time() - self._failed_at >= FAILING_S:
            self.reached = webhooks.failed(self.reached, str(error), self._failed_at)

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
            return  # In the last case, another leader got further.
        key = REACHED + self._webhook.url
        expect = _expect(store.get(key), self._webhook)
        try:
            await store.commit(
                Commit((expect,), (Put(key, model.dump(reached)),)), timeout_s=COMMIT_S
            )
        except StoreError as error:
            log.info("cannot store a webhook's delivery position yet", why=str(error))
