"""GET /v1/audit: the commands that users have run (core/audit.py)."""

from datetime import UTC, datetime

from gd2raft.beside_loop import beside_loop
from gd2raft.core import audit, events, model
from gd2raft.rest.call import Call, link_next
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import CURSOR, READ, VOLUME, Parameter, Routes
from gd2raft.rest.schemas import Shape
from gd2raft.rest.v1.events import LIMIT_DEFAULT, seconds_of, time_text

USER = Parameter("user", "Return only the commands of this user.", reach="volume")
SINCE = Parameter(
    "since",
    "Return only commands after this time, such as 2026-01-31T12:00:00Z or seconds since the epoch.",
    reach="volume",
)
LIMIT = Parameter(
    "limit",
    "The maximum number of commands. X-Gluster-Next-Cursor leads to the older ones.",
    "integer",
    {"minimum": 1, "maximum": LIMIT_DEFAULT},
)
ROUTES = Routes()


class AuditEntry(Shape, frozen=True, kw_only=True):
    """A command that a user has run. `name`, `data` and `text` are those of its event.

    `address` is where the request came from, and is empty if that is not known, as for the
    `gluster` command. `peer` received the request. `previous` has the values that the command
    replaced. `accepted` lists the harms that were accepted. `error` is empty if it succeeded.
    """

    timestamp: datetime
    user: str
    address: str
    peer: str
    name: str
    volume: str
    text: str
    data: dict[str, str]
    previous: str
    accepted: list[str]
    error: str
    request_id: str


@ROUTES.read(
    "GET /v1/audit",
    "audit-list",
    list[AuditEntry],
    parameters=(*READ, USER, VOLUME, SINCE, LIMIT, CURSOR),
    errors=(400,),
    role="admin",
)
async def list_commands(call: Call) -> Reply:
    """List the commands that users have run, newest first. If the trail does not reach back far
    enough, the last page has the header X-Gluster-Warning.
    """
    since = seconds_of(text) if (text := call.query.get("since")) else 0.0
    limit = call.number("limit", call.query.get("limit", str(LIMIT_DEFAULT)), 1, LIMIT_DEFAULT)
    return await beside_loop(_page, call, call.frozen_view(), since, limit)


def _page(call: Call, view: model.View, since: float, limit: int) -> Reply:
    user, volume, cursor = map(call.query.get, ("user", "volume", "cursor"))
    page: list[AuditEntry] = []
    last = ""
    for position, event in audit.newest_first(view):
        if event.at < since:
            break
        is_wanted = user in (None, event.user) and volume in (None, event.volume)
        if not is_wanted or (cursor and position >= cursor):
            continue
        if len(page) == limit:
            return Reply(body=page, headers=link_next(call, last))
        page.append(_entry(view, event))
        last = position
    if (begins := audit.begins(view)) is None or begins <= since:
        return Reply(body=page)
    warning = (
        f"the audit trail begins at {time_text(begins)}, so earlier commands are not listed; the "
        f"pool keeps the last {audit.KEPT:,}"
    )
    return Reply(body=page, warnings=(warning,))


def _entry(view: model.View, event: events.Event) -> AuditEntry:
    return AuditEntry(
        timestamp=datetime.fromtimestamp(event.at, UTC),
        user=event.user,
        address=event.address,
        peer=view.host(event.peer_id),
        name=event.name,
        volume=event.volume,
        text=events.text_of(event),
        data=event.data,
        previous=event.previous,
        accepted=list(filter(None, event.data.get("accepted", "").split(","))),
        error=event.data.get("error", ""),
        request_id=event.request_id,
    )
