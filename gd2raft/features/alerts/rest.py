"""The routes that list and test receivers, and the check of a new URL. No reply shows a URL."""

import asyncio
import time
from datetime import datetime

import msgspec

from gd2raft.core import model
from gd2raft.core.plan import Failed, NotFound, Refused, Request
from gd2raft.core.security.secret_options import HIDDEN
from gd2raft.extension.admission import Admission
from gd2raft.feature_context import FeatureContext
from gd2raft.features.alerts import commands, delivery, messages, records
from gd2raft.rest.backend import Done
from gd2raft.rest.call import Call
from gd2raft.rest.command_routes import ReplyKind
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import Routes
from gd2raft.rest.schemas import Shape
from gd2raft.rest.v1.health import moment

ROUTES = Routes()


class AlertReceiverInfo(Shape, frozen=True, kw_only=True):
    """`service` is the scheme of the URL. `waiting` counts the messages not yet delivered."""

    name: str
    service: str
    severity: records.Level
    waiting: int = 0
    failing_since: datetime | None = None


class HeartbeatInfo(Shape, frozen=True, kw_only=True):
    """`error` explains why requests fail, and is "" if the last one succeeded."""

    enabled: bool
    error: str = ""


class AlertsInfo(Shape, frozen=True, kw_only=True):
    receivers: list[AlertReceiverInfo]
    heartbeat: HeartbeatInfo


class AlertTest(Request, frozen=True, kw_only=True):
    """Without `name`, all receivers are tested."""

    name: str = ""


def _info(view: model.View, receiver: records.Receiver) -> AlertReceiverInfo:
    ledger = records.ledger(view, receiver.name)
    return AlertReceiverInfo(
        name=receiver.name,
        service=records.service_of(receiver.url),
        severity=receiver.severity,
        waiting=len(ledger.outbox),
        failing_since=moment(ledger.failing_since),
    )


@ROUTES.read("GET /v1/alerts", "alert-list", AlertsInfo, role="admin")
async def list_alerts(call: Call) -> Reply:
    """Show the receivers of alerts and the heartbeat, without their URLs."""
    view = call.view()
    beat, missed = records.heartbeat(view), records.missed_beat(view)
    return Reply(
        body=AlertsInfo(
            receivers=[_info(view, each) for each in records.receivers(view)],
            heartbeat=HeartbeatInfo(enabled=beat is not None, error=missed.error if missed else ""),
        )
    )


@ROUTES.change(
    "POST /v1/alerts/test",
    "alert-test",
    list[str],
    role="admin",
    request=AlertTest,
    errors=(400, 404, 500),
)
async def test_alerts(call: Call) -> Reply:
    """Send a test message from this peer, and return the names of the receivers."""
    name, view = (await call.parsed(AlertTest)).name, call.view()
    if not (receivers := [commands.existing(view, name)] if name else records.receivers(view)):
        raise NotFound(
            "the pool has no alert receivers",
            hint="add one with `gd2 alert add URL`",
            code="no-such-receiver",
        )
    message = messages.trial(view.host(call.api.peer_id), time.time())
    errors = await asyncio.gather(*(delivery.notify(each.url, message) for each in receivers))
    if failed := [f"{r.name} ({why})" for r, why in zip(receivers, errors, strict=True) if why]:
        raise Failed(
            f"the test message did not reach {', '.join(failed)}",
            hint="check that this peer can reach the service, or correct the URL with "
            "`gd2 alert add URL name NAME`",
            code="not-taken",
        )
    return Reply(body=[each.name for each in receivers])


def _added(call: Call, view: model.View, done: Done) -> tuple[AlertReceiverInfo, str, int]:
    return msgspec.convert(done.result, AlertReceiverInfo), "", 0


async def _validate(_: FeatureContext, request: commands.AlertAdd) -> None:
    request.check_body()
    if request.url != HIDDEN and (why := await delivery.validate(request.url)):
        raise Refused(
            f"alerts cannot be sent to this URL: {why}", hint=commands.URL_HINT, code="bad-url"
        )


REPLIES = {"alert-receiver": ReplyKind(AlertReceiverInfo, _added)}
ADMISSION = Admission(requests=(commands.AlertAdd,), prepare=_validate)
