"""The routes that show checks and their schedules, and the replies of the commands."""

import time
from collections.abc import Sequence
from datetime import datetime

from msgspec.structs import replace

from gd2raft.beside_loop import beside_loop
from gd2raft.commands import lookup
from gd2raft.core import model
from gd2raft.core.copies.check_results import CheckProblem
from gd2raft.core.plan import Request
from gd2raft.core.security.inputs import VolumeText
from gd2raft.core.volumes import schedules
from gd2raft.core.volumes.brick_layout import KEPT_DAYS
from gd2raft.features.check import commands, future_times, plans, problem_lists, records
from gd2raft.features.check.plans import RepairPlan
from gd2raft.features.check.records import Run, Schedule
from gd2raft.features.check.rules.plan import Wish
from gd2raft.rest.backend import Done
from gd2raft.rest.call import Call
from gd2raft.rest.command_routes import Gone, ReplyKind
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import READ, Parameter, Routes
from gd2raft.rest.schemas import Shape
from gd2raft.rest.v1.check_schemas import CheckReport, moment, report_fields

ROUTES = Routes(parameters=READ, errors=(404,))
OFFSET_MAX = 1_000_000
OFFSET = Parameter(
    "offset",
    "Skip this many problems. A response has up to 1000.",
    "integer",
    {"minimum": 0, "maximum": OFFSET_MAX},
)


class CheckScheduleInfo(Shape, frozen=True, kw_only=True):
    """The check schedule of a volume. `missed` says why a check did not start on time."""

    volume: str
    quick: str
    deep: str
    at: str
    repair: bool
    rate_limit: int
    next_run: datetime | None
    missed: str


class VolumeCheckReport(CheckReport, frozen=True, kw_only=True):
    """The latest check or repair of a volume.

    `result` is never-checked, running, consistent, inconsistent or incomplete. `incomplete` gives
    the reasons why something was not compared. `paths` is empty unless the run was limited to them.
    `checked` and `deep-checked` are the ends of the last complete checks of the whole volume. A
    repair keeps what it replaces for `kept-days`. `cause` is crash, outage, rebalance, upgrade or
    refill if the run is automatic, and `due` is the cause of an automatic check that has yet to finish.
    `warnings` names dangers that are not damage.
    """

    volume: str
    paths: list[str]
    checked: datetime | None
    deep_checked: datetime | None
    kept_days: int
    schedule: CheckScheduleInfo | None
    cause: str
    due: str
    warnings: list[str] = []


class RepairPlanRequest(Request, frozen=True, kw_only=True):
    """`paths` and `source` are those of the repair."""

    volume: str
    paths: tuple[VolumeText, ...] = ()
    source: VolumeText = ""


def report(
    view: model.View, name: str, problems: Sequence[CheckProblem] | None = None
) -> VolumeCheckReport:
    run = records.run_of(view, name)
    schedule = records.schedule_of(view, name)
    return VolumeCheckReport(
        **report_fields(run.progress if run else None, problems),
        volume=name,
        paths=list(run.paths) if run else [],
        checked=moment(run.checked if run else 0),
        deep_checked=moment(run.deep_checked if run else 0),
        warnings=list(filter(None, (run.unfillable, future_times.warning(view, run))))
        if run
        else [],
        kept_days=KEPT_DAYS,
        schedule=schedule_info(schedule) if schedule else None,
        cause=_cause_of(run) if run else "",
        due=due.cause if (due := records.due_of(view, name)) else "",
    )


def _cause_of(run: records.Run) -> str:
    return "refill" if run.for_new_brick else run.cause


def schedule_info(schedule: Schedule) -> CheckScheduleInfo:
    return CheckScheduleInfo(
        volume=schedule.volume,
        quick=schedule.quick,
        deep=schedule.deep,
        at=schedules.time_of(schedule.offset_s),
        repair=schedule.repair,
        rate_limit=schedule.rate,
        next_run=moment(schedules.next_run(schedule, time.time())),
        missed=schedule.missed,
    )


@ROUTES.read(
    f"GET {commands.PATH}", "volume-check-get", VolumeCheckReport, parameters=(*READ, OFFSET)
)
async def get_check(call: Call) -> Reply:
    """Show the progress and the problems of a volume's latest check or repair."""
    volume = lookup.volume(view := call.view(), call.fields["volume"])
    offset = call.number("offset", call.query.get("offset", "0"), 0, OFFSET_MAX)
    run = records.run_of(view, volume.name)
    body = report(view, volume.name)
    if run is None:
        return Reply(body=body)
    body = replace(body, size=body.size + sum(run.offsets.values()) * volume.subvols[0].data_count)
    if run.is_running and run.peer_id not in call.api.online():
        body = replace(body, waiting=f"peer {view.host(run.peer_id)}, which is offline")
    return Reply(body=replace(body, problems=await _problems(call, volume, run, offset)))


async def _problems(call: Call, volume: model.Volume, run: Run, offset: int) -> list[CheckProblem]:
    """Return a page of the full list, or of the summary if the run's peer cannot be reached."""
    summary = list(run.progress.problems[offset:])
    count = run.progress.problem_count - offset
    if len(summary) >= count or (run.is_running and not offset):
        return summary
    wanted = problem_lists.ProblemPageQuery(run.id, offset, count)
    replies = await problem_lists.QUERY.send(call, volume, wanted, peers=[run.peer_id])
    return [each.problem for page in replies.values.values() for each in page.findings] or summary


@ROUTES.read(
    "POST /v1/volumes/{volume}/repair/plan",
    "volume-repair-plan",
    RepairPlan,
    role="operator",
    request=RepairPlanRequest,
    parameters=(),
    errors=(400, 404),
)
async def get_plan(call: Call) -> Reply:
    """List the actions that a repair would perform for the problems of the latest check."""
    request = await call.parsed(RepairPlanRequest)
    await call.api.linearizable(call.limits.catch_up_s)
    volume = lookup.volume(view := call.view(), call.fields["volume"])
    paths = commands.paths_of(request.paths)
    source = commands.source_of(view, volume, request.source, paths)
    run = records.run_of(view, volume.name)
    if run is None or run.is_running or run.layout != records.layout_of(volume):
        return Reply(body=plans.shown(view, volume, "", [], Wish()))
    check = run.as_earlier()
    findings = await problem_lists.fetch(call, view, volume, check)
    wish = plans.wish(volume, check, paths, source, proven_only=False)
    shown = await beside_loop(plans.shown, call.frozen_view(), volume, check.id, findings, wish)
    current = plans.is_current(view, volume, check, findings)
    return Reply(body=replace(shown, current=current, recheck=plans.recheck(check)))


@ROUTES.read(f"GET {commands.PATH}-schedule", "check-schedule-get", CheckScheduleInfo)
async def get_schedule(call: Call) -> Reply:
    """Show the check schedule of a volume."""
    name = lookup.volume(call.view(), call.fields["volume"]).name
    if (found := records.schedule_of(call.view(), name)) is None:
        raise commands.no_schedule(name)
    return Reply(body=schedule_info(found))


def _report_reply(call: Call, view: model.View, done: Done) -> tuple[VolumeCheckReport, str, int]:
    return report(view, done.result["volume"]), "", 0


def _schedule_reply(call: Call, view: model.View, done: Done) -> tuple[CheckScheduleInfo, str, int]:
    if (found := records.schedule_of(view, done.result["volume"])) is None:
        raise Gone("the command succeeded, but another request has since removed the schedule")
    return schedule_info(found), "", 0


REPLIES = {
    "volume-check": ReplyKind(VolumeCheckReport, _report_reply),
    "check-schedule": ReplyKind(CheckScheduleInfo, _schedule_reply),
}
