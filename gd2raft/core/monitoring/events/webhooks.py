"""The records of webhooks and of how far the delivery of events to each one has progressed.

Keys:
    webhooks/URL            Webhook
    webhooks-reached/URL    Reached, written by the leader
"""

import re
from typing import Any, NamedTuple

import msgspec

from gd2raft.core import events, model
from gd2raft.core.events import NUMBER_MAX, Listed, Place

WEBHOOKS = "webhooks/"
REACHED = "webhooks-reached/"
URL_CHARS_MAX = 2000
MISSED = "EVENTS_MISSED"
"""The event that a receiver gets in place of events that were discarded before delivery."""


class Webhook(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """A receiver of events.

    `token` is sent unchanged. `secret` signs a new token for each event and takes precedence.
    `ca` holds the PEM certificates to trust for this receiver instead of the system's.
    """

    url: str
    token: model.Secret = ""
    secret: model.Secret = ""
    ca: str = ""


class Reached(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """The position of the last event that a receiver accepted.

    `missed` counts the events that were discarded before delivery or rejected. `error` explains why
    deliveries have failed since `failing_since`, and is set only once that has lasted a while.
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
    """Return each webhook with its position. A new webhook receives only later events."""
    found = []
    for key, item in view.reader.list(WEBHOOKS):
        webhook = model.load(key, item.value, Webhook)
        reached = model.read(view.reader, REACHED + webhook.url, Reached)
        found.append(Hook(webhook, reached or Reached(revision=item.created, number=NUMBER_MAX)))
    return found


def without_secrets(url: str) -> str:
    """Strip credentials, path and query from a URL for events and logs, as they may be secret.

    >>> without_secrets("https://ann:word@example.com:8?key=1")
    'https://example.com:8'
    """
    return re.sub(r"(?s)//(?:[^/?#]*@)?([^/?#]*).*", r"//\1", url)


def failed(reached: Reached, error: str, since: float) -> Reached:
    """Record a failed delivery. URLs in the error are stripped, because every user can see it.

    >>> failed(Reached(revision=1), "bad answer of http://a/secret", 5.0).error
    'bad answer of http://a'
    """
    error = re.sub(r"(?i)https?://\S+", lambda url: without_secrets(url[0]), error)
    return msgspec.structs.replace(
        reached, failing_since=reached.failing_since or since, error=error[: events.VALUE_CHARS_MAX]
    )


def without(reached: Reached, gone: list[Listed], first_kept: Place | None = None) -> Reached:
    """Return the receiver's position after the events in `gone` were discarded or rejected.

    `first_kept` is the next event that the receiver can still get. The position stays before it.
    """
    missed = [listed.place for listed in gone if listed.place > reached.place]
    if not missed:
        return reached
    passed = [place for place in missed if first_kept is None or place < first_kept]
    last = max(passed, default=reached.place)
    return msgspec.structs.replace(
        reached, revision=last.revision, number=last.number, missed=reached.missed + len(missed)
    )


def taken(reached: Reached, listed: Listed) -> Reached:
    """Return the receiver's position after it accepted an event, which may since be discarded."""
    if listed.place > reached.place:
        return Reached(revision=listed.place.revision, number=listed.place.number)
    delivered = int(listed.event.data["count"]) if listed.event.name == MISSED else 1
    return Reached(
        revision=reached.revision, number=reached.number, missed=reached.missed - delivered
    )


OF_SNAPSHOTS = {
    "snapshot": "snapshot_name",
    "snapshot-id": "snapshot_uuid",
    "volume": "volume_name",
}
"""The names that glustereventsd has for the data of a snapshot's events."""
WITH_NAME = ("VOLUME_", "BITROT_")
"""The prefixes of events in which glustereventsd calls the volume `name`, except brick events."""


def body_of(pool_id: str, listed: Listed) -> dict[str, Any]:
    """Build the body in glustereventsd's format, plus an id that identifies repeated deliveries."""
    event = listed.event
    message = dict(event.data)
    if event.name.startswith(WITH_NAME) and "BRICK" not in event.name and event.volume:
        message["name"] = event.volume
    if "snapshot-id" in message:
        message |= {theirs: message.get(ours, "") for ours, theirs in OF_SNAPSHOTS.items()}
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
