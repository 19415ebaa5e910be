"""GET /v1/events: the pool's events, as a list or as a stream of server-sent events.

Events have GlusterD2's format with additional fields. They are read from this peer's copy of the
state, so every peer has them. A client that resumes at another peer with `since` or Last-Event-ID
misses none.
"""

import re
import time
import uuid
from collections.abc import Sequence
from datetime import UTC, datetime

import msgspec

from gd2raft.core import events, model
from gd2raft.core.events import Listed, Place
from gd2raft.core.kv import Event as Change
from gd2raft.core.plan import Refused
from gd2raft.rest.call import Call, link_next
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import CURSOR, READ, VOLUME, Parameter, Routes
from gd2raft.rest.schemas import Shape
from gd2raft.rest.v1.watch import STREAM_TYPE, Watches

SINCE = Parameter(
    "since",
    "Return only events after this point: an event id, a time such as 2026-01-31T12:00:00Z, or "
    "seconds since the epoch.",
    reach="volume",
)
LIMIT = Parameter(
    "limit",
    "The maximum number of events: the first ones after `since`, or by default the latest ones.",
    "integer",
    {"minimum": 1, "maximum": 1000},
)
LIMIT_DEFAULT = 1000
ROUTES = Routes()


class EventInfo(Shape, frozen=True, kw_only=True):
    """An event.

    `id`, `name`, `data`, `origin` and `timestamp` have the same meaning as in GlusterD2. `origin`
    is the peer that recorded the event, and ids increase over time. `text` is a description for
    people. `count` is the number of identical events that were merged into this one.
    """

    id: str
    name: str
    data: dict[str, str]
    origin: str
    timestamp: datetime
    severity: events.Severity
    text: str
    volume: str = ""
    user: str = ""
    request_id: str = ""
    count: int = 1


def event_info(pool_id: str, listed: Listed) -> EventInfo:
    event = listed.event
    return EventInfo(
        id=listed.place.identity(pool_id),
        name=event.name,
        data=event.data,
        origin=event.peer_id,
        timestamp=datetime.fromtimestamp(event.at, UTC),
        severity=event.severity,
        text=events.text_of(event),
        volume=event.volume,
        user=event.user,
        request_id=event.request_id,
        count=event.count,
    )


async def record_event(call: Call, name: str, data: dict[str, str]) -> None:
    """Record the event of a request that issues a credential without running a command.

    Raises CommandError, so that a credential is never issued without a record.
    """
    event = events.Event(
        name=name,
        at=time.time(),
        peer_id=call.api.peer_id,
        data=events.cut({key: value for key, value in data.items() if value}),
        user=call.user,
        address=call.address,
        request_id=call.request_id,
    )
    await call.api.keep(f"{model.EVENTS}{uuid.uuid4()}", event, revision=0)


class Events:
    def __init__(self, watches: Watches) -> None:
        self._watches = watches

    @ROUTES.read(
        "GET /v1/events",
        "event-list",
        list[EventInfo],
        parameters=(*READ, SINCE, VOLUME, LIMIT, CURSOR),
        errors=(400, 410, 429),
    )
    async def list_events(self, call: Call) -> Reply:
        """List the events: what changed, when, and by whom. With `Accept: text/event-stream` the
        response is a stream, which Last-Event-ID resumes.
        """
        if STREAM_TYPE.partition(";")[0] in call.headers.get("Accept", ""):
            return await self._stream(call)
        since = call.query.get("since", "")
        found = wanted(call, since)
        if cursor := call.query.get("cursor"):
            if (place := events.place_of(cursor)) is None:
                raise Refused(
                    f"cursor {cursor[:60]!r} is not valid for this list",
                    hint="pass the X-Gluster-Next-Cursor header of the previous page",
                    code="bad-parameter",
                )
            found = [each for each in found if each.place > place]
        limit = call.number("limit", call.query.get("limit", str(LIMIT_DEFAULT)), 1, LIMIT_DEFAULT)
        reaches_back = not cursor and (bool(since) or len(found) < limit)
        warnings = _gaps(call.view(), since) if reaches_back else ()
        found = found if since or cursor else found[-limit:]
        page = [event_info(call.api.cluster_id(), each) for each in found[:limit]]
        headers = link_next(call, page[-1].id) if len(found) > limit else {}
        return Reply(body=page, headers=headers, warnings=warnings)

    async def _stream(self, call: Call) -> Reply:
        """Stream new events, preceded by those that the client missed."""
        since = call.headers.get("Last-Event-ID") or call.query.get("since", "")
        start = call.api.revision()
        missed = wanted(call, since) if since else []
        begin = encoded(call, missed) or b": events follow\n\n"

        def show(batch: Sequence[Change]) -> bytes:
            before, last = Place(batch[0].revision, -1), batch[-1].revision
            return encoded(call, [e for e in wanted(call, before) if e.place.revision <= last])

        return self._watches.stream(call, model.EVENTS, start, begin, show)


def _gaps(view: model.View, since: str) -> tuple[str, ...]:
    """Return a warning for each class of events that no longer reaches back to `since`."""
    if (place := events.place_of(since)) is not None:
        return _gaps_after(view, place)
    start = seconds_of(since) if since else 0.0
    found = []
    if (oldest := events.begins(view)) is not None and oldest > start:
        found.append(
            f"events from before {time_text(oldest)} are not listed, because the pool keeps only "
            f"the last {events.KEPT:,}; `gd2 audit` shows older commands of users"
        )
    if (oldest := events.begins(view, of_reports=True)) is not None and oldest > start:
        found.append(
            f"GlusterFS's reports from before {time_text(oldest)} are not listed, because the pool "
            f"keeps only the last {events.REPORTS_KEPT:,}"
        )
    return tuple(found)


def _gaps_after(view: model.View, place: Place) -> tuple[str, ...]:
    """Events are deleted oldest first, so a client has missed none while its last one is stored."""
    if any(item.created == place.revision for _, item in view.reader.list(model.EVENTS)):
        return ()
    return _gaps(view, "")


def time_text(at: float) -> str:
    return f"{datetime.fromtimestamp(at, UTC):%Y-%m-%d %H:%M:%SZ}"


def wanted(call: Call, since: str | Place) -> list[Listed]:
    view = call.view()
    if isinstance(since, Place):
        found = events.listed(view, since)
    elif not since or (place := events.place_of(since)) is not None:
        found = events.listed(view, place if since else None)
    else:
        after = seconds_of(since)
        found = [listed for listed in events.listed(view) if listed.event.at > after]
    volume = call.query.get("volume")
    return found if volume is None else events.of_volume(found, volume)


def seconds_of(text: str) -> float:
    """Parse a time and return it in seconds since the epoch.

    >>> seconds_of("1970-01-01T00:01:00Z"), seconds_of("60.5")
    (60.0, 60.5)
    """
    if re.fullmatch(r"\d{1,12}(\.\d{1,9})?", text):
        return float(text)
    try:
        found = datetime.fromisoformat(text)
        return (found if found.tzinfo else found.replace(tzinfo=UTC)).timestamp()
    except ValueError, OverflowError:
        raise Refused(
            f"since {text[:60]!r} is neither the id of an event nor a time",
            hint="give an event id or a time, for example since=2026-01-31T12:00:00Z",
            code="bad-parameter",
        ) from None


def encoded(call: Call, found: Sequence[Listed]) -> bytes:
    pool_id = call.api.cluster_id()
    infos = [event_info(pool_id, listed) for listed in found]
    return b"".join(
        f"id: {info.id}\ndata: ".encode() + msgspec.json.encode(info) + b"\n\n" for info in infos
    )
