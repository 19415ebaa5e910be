"""Sends the messages that wait for a receiver. A refused message holds back no other."""

import asyncio
import time
from collections.abc import Callable

import structlog
from msgspec.structs import replace

from gd2raft.features.alerts import delivery
from gd2raft.features.alerts.ledgers import Ledgers
from gd2raft.features.alerts.records import Ledger, Message, Receiver

GIVE_UP_S = 3600.0
"""A message is dropped if it is still refused this long after a newer one was accepted."""
RECEIPTS_MAX = 300

log = structlog.get_logger("alerts")


async def send(
    ledgers: Ledgers, receiver: Receiver, editing: asyncio.Lock, may_send: Callable[[], bool]
) -> None:
    """Try each waiting message once, the oldest first. `editing` guards the receiver's ledger."""
    name = receiver.name
    tried: set[str] = set()
    while may_send() and (left := [m for m in ledgers.get(name).outbox if m.body not in tried]):
        message, receipts = left[0], set(left[0].receipts)
        tried.add(message.body)
        if error := await delivery.notify(receiver.url, message, receipts):
            log.warning("cannot send an alert; run `gd2 alert test`", receiver=name, why=error)
        else:
            log.info("sent an alert", receiver=name, title=message.title)
        async with editing:
            ledger, now = ledgers.get(name), time.time()
            await ledgers.put(name, after_attempt(ledger, message, error, receipts, now))


def after_attempt(
    ledger: Ledger, message: Message, error: str, receipts: set[str], now: float
) -> Ledger:
    """Return the ledger with the outcome of one attempt to send a message."""
    bodies = [each.body for each in ledger.outbox]
    if message.body not in bodies:
        return ledger
    index = bodies.index(message.body)
    kept, newer = list(ledger.outbox[:index]), ledger.outbox[index + 1 :]
    if not error:
        kept = [replace(each, overtaken=each.overtaken or now) for each in kept]
    elif not message.overtaken or abs(now - message.overtaken) < GIVE_UP_S:
        kept.append(replace(message, receipts=tuple(sorted(receipts)[:RECEIPTS_MAX])))
    since = (ledger.failing_since or now) if kept else 0.0
    return replace(ledger, outbox=(*kept, *newer), failing_since=since)


def reaches_someone(ledger: Ledger) -> bool:
    """Return whether a failing receiver accepts other messages, or has other recipients that do."""
    return any(each.receipts or each.overtaken for each in ledger.outbox)
