"""The REST route that reports on the checks of a secondary, and the reply of their commands."""

import time
from datetime import datetime

from gd2raft.core import model
from gd2raft.core.plan import View
from gd2raft.core.volumes import schedules
from gd2raft.features.georep import records
from gd2raft.features.georep.commands import common
from gd2raft.features.georep.programs import kept
from gd2raft.rest.backend import Done
from gd2raft.rest.call import Call
from gd2raft.rest.command_routes import ReplyKind
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import READ, Routes
from gd2raft.rest.v1.check_schemas import CheckReport, moment, report_fields

ROUTES = Routes(parameters=READ, errors=(400, 404), path_reach={"secondary": "volume"})


class GeorepCheckReport(CheckReport, frozen=True, kw_only=True):
    """The latest check or repair of a secondary, and its schedule.

    `changing` counts the files that were not compared because they were being written. `equal-at` is
    when the sites were last found equal, and `contents-equal-at` when that included all contents.
    `quick-period` and `deep-period` are the periods of the schedule or empty, and `at` is in UTC. `missed`
    says why a scheduled run has not started on time. A repair keeps what it replaces or deletes for
    `kept-days` in the secondary's directory `kept-in`, which is empty for a session without a token.
    """

    volume: str
    secondary: str
    changing: int
    equal_at: datetime | None
    contents_equal_at: datetime | None
    quick_period: str
    deep_period: str
    repairs: bool
    at: str
    next_run: datetime | None
    missed: str
    kept_in: str
    kept_days: int


def report(view: model.View, volume: str, secondary: str) -> GeorepCheckReport:
    session = common.session_of(View(view.reader), volume, secondary)
    known = records.site_check(view, session) or records.SiteCheck(session_id="", volume="")
    schedule = records.schedule(view, session)
    return GeorepCheckReport(
        **report_fields(known.progress),
        volume=session.volume,
        secondary=session.target,
        changing=known.changing,
        equal_at=moment(known.equal_at),
        contents_equal_at=moment(known.verified_at),
        quick_period=schedule.quick if schedule else "",
        deep_period=schedule.deep if schedule else "",
        repairs=bool(schedule and schedule.repair),
        at=schedules.time_of(schedule.offset_s) if schedule else "",
        next_run=moment(schedules.next_run(schedule, time.time())) if schedule else None,
        missed=schedule.missed if schedule else "",
        kept_in=f"/{kept.DIRECTORY}" if session.invited else "",
        kept_days=kept.KEPT_DAYS if session.invited else 0,
    )


@ROUTES.read(f"GET {common.SESSION_PATH}/check", "georep-check-status", GeorepCheckReport)
async def get_check(call: Call) -> Reply:
    """Show the progress and the problems of the latest check or repair of a secondary."""
    return Reply(body=report(call.view(), call.fields["volume"], call.fields["secondary"]))


def _reply(call: Call, view: model.View, done: Done) -> tuple[GeorepCheckReport, str, int]:
    return report(view, done.result["volume"], done.result["secondary"]), "", 0


REPLIES = {"georep-check": ReplyKind(GeorepCheckReport, _reply)}
