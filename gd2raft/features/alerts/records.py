"""The receivers of alerts, what has been reported to each of them, and the heartbeat."""

from typing import Literal

from gd2raft.core import model
from gd2raft.core.keyspace import KeySpace

RECEIVERS = f"{model.FEATURES}alerts/receivers/"
LEDGERS = f"{model.FEATURES}alerts/status/ledgers/"
HEARTBEAT = f"{model.FEATURES}alerts/heartbeat"
MISSED_BEAT = f"{model.FEATURES}alerts/status/heartbeat"

Level = Literal["info", "warning", "error"]
RANK = {"info": 0, "warning": 1, "error": 2}


class Receiver(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """`severity` is the lowest severity that is sent. An export may have emptied `url`."""

    name: str
    url: model.Secret = ""
    severity: Level = "warning"


class Incident(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """A cause that has been reported.

    `id` and `consequences` are ids of findings. `severity` is the highest that was reported.
    `reported` is the time of the last message in epoch seconds. A `cleared` incident is remembered
    for a while, and is `flapping` if it returns. `unlisted` has the codes of the consequences
    for whose ids there was no room.
    """

    id: str
    code: str
    what: str
    severity: str
    reported: float
    peer_id: str = ""
    consequences: tuple[str, ...] = ()
    unlisted: tuple[str, ...] = ()
    cleared: bool = False
    flapping: bool = False


class Message(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """`kind` is a notification type of Apprise: info, success, warning or failure.

    `receipts` records which recipient has accepted which piece of the message (worker.py).
    `overtaken` is the time at which the receiver first accepted a newer message.
    """

    title: str
    body: str
    kind: str = "info"
    receipts: tuple[str, ...] = ()
    overtaken: float = 0.0


class Ledger(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """The incidents of one receiver, and the messages that it has not accepted yet."""

    incidents: tuple[Incident, ...] = ()
    outbox: tuple[Message, ...] = ()
    failing_since: float = 0.0

    def open_ids(self) -> set[str]:
        return {each.id for each in self.incidents if not each.cleared}


class Heartbeat(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    url: model.Secret = ""


class MissedBeat(model.Record, frozen=True, kw_only=True):
    """The first of the requests that have failed since the last success."""

    since: float
    error: str


KEY_SPACES = (
    KeySpace(RECEIVERS, Receiver),
    KeySpace(LEDGERS, Ledger),
    KeySpace(HEARTBEAT, Heartbeat),
    KeySpace(MISSED_BEAT, MissedBeat),
)


def receivers(view: model.View) -> list[Receiver]:
    return model.read_all(view.reader, RECEIVERS, Receiver)


def receiver(view: model.View, name: str) -> Receiver | None:
    return model.read(view.reader, RECEIVERS + name, Receiver)


def ledger(view: model.View, name: str) -> Ledger:
    return model.read(view.reader, LEDGERS + name, Ledger) or Ledger()


def heartbeat(view: model.View) -> Heartbeat | None:
    return model.read(view.reader, HEARTBEAT, Heartbeat)


def missed_beat(view: model.View) -> MissedBeat | None:
    return model.read(view.reader, MISSED_BEAT, MissedBeat)


def service_of(url: str) -> str:
    """Return the scheme. Any other part may be a secret, because some services have no host."""
    return url.partition("://")[0].lower()
