"""Webhooks as records: who wants events, and how far each has got. PURE.

Keys:
    webhooks/URL            Webhook
    webhooks-reached/URL    Reached, by the leader
"""

from __future__ import annotations

import re
from typing import Any, NamedTuple

import msgspec

from gd2raft.core import events, model
from gd2raft.core.events import NUMBER_MAX, Listed, Place

WEBHOOKS = "webhooks/"
REACHED = "webhooks-reached/"
URL_CHARS_MAX = 2000
MISSED = "EVENTS_MISSED"
"""Name of what a receiver is told in place of events that were forgotten before it took them."""


class Webhook(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """`token`: sent as it is; `secret`: signs a token for each event, and goes before `token`."""

    url: str
    token: model.Secret = ""
    secret: model.Secret = ""


class Reached(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """The last event that a receiver took. `missed`: so many after it are not kept any more.

    `error`: why it has taken none since `failing_since`, once that has lasted a while.
    """

    revision: int
    number: int = 0
    missed: int = 0
    failing_since: float = 0.0
    error: str = ""

    @property
    def place(self) -> Place:
        return Place(self.revision, self.number)


class Hook(NamedTuple):
    webhook: Webhook
    reached: Reached


def hooks(view: model.View) -> list[Hook]:
    """A new one gets what comes after it was added."""
    found = []
    for key, item in view.reader.list(WEBHOOKS):
        webhook = model.load(key, item.value, Webhook)
        reached = model.read(view.reader, REACHED + webhook.url, Reached)
        found.append(Hook(webhook, reached or Reached(revision=item.created, number=NUMBER_MAX)))
    return found


def without_secrets(url: str) -> str:
    """For events and logs: a path may be a secret too.

    >>> without_secrets("https://ann:word@example.com:8?key=1")
    'https://example.com:8'
    """
    return re.sub(r"(?s)//(?:[^/?#]*@)?([^/?#]*).*", r"//\1", url)


def failed(reached: Reached, error: str, since: float) -> Reached:
    """Every user sees the error in health, and it may quote the URL.

    >>> failed(Reached(revision=1), "bad answer of http://a/secret", 5.0).error
    'bad answer of http://a'
    """
    error = re.sub(r"(?i)https?://\S+", lambda url: without_secrets(url[0]), error)
    return msgspec.structs.replace(
        reached, failing_since=reached.failing_since or since, error=error[: events.VALUE_CHARS_MAX]
    )


def without(reached: Reached, gone: list[Listed]) -> Reached:
    """How far a receiver has got when these events are forgotten."""
    missed = sum(listed.place > reached.place for listed in gone)
    if not missed:
        return reached
    last = gone[-1].place
    return msgspec.structs.replace(
        reached, revision=last.revision, number=last.number, missed=reached.missed + missed
    )


def taken(reached: Reached, listed: Listed) -> Reached:
    """How far it has got when it took this one, which may have been forgotten on its way."""
    if listed.place > reached.place:
        return Reached(revision=listed.place.revision, number=listed.place.number)
    told = int(listed.event.data["count"]) if listed.event.name == MISSED else 1
    return Reached(revision=reached.revision, number=reached.number, missed=reached.missed - told)


WITH_NAME = ("VOLUME_", "BITROT_")
"""Events in which glustereventsd calls the volume `name`, but for those of bricks."""


def body_of(pool_id: str, listed: Listed) -> dict[str, Any]:
    """As glustereventsd sends it, and an id, by which a second delivery is known."""
    event = listed.event
    message = dict(event.data)
    if event.name.startswith(WITH_NAME) and "BRICK" not in event.name and event.volume:
        message["name"] = event.volume
    if event.user:
        message |= {"user": event.user, "request-id": event.request_id}
    if event.count > 1:
        message["count"] = str(event.count)
    return {
        "id": listed.place.identity(pool_id),
        "nodeid": event.peer_id,
        "ts": int(event.at),
        "event": event.name,
        "message": message,
    }


def missed_event(reached: Reached, at: float) -> Listed:
    event = events.Event(name=MISSED, at=at, data={"count": str(reached.missed)})
    return Listed(reached.place, event)
