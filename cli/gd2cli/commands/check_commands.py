"""gd2 volume check and gd2 volume repair: compare the bricks of a volume, and repair them."""

import itertools
import posixpath
import sys
import time
from typing import Any

from gd2cli.commands.waiting import WAIT, check_waitable, until_check_ends
from gd2cli.output.check_text import Report, plan_text, report_text, require_consistent
from gd2cli.output.tables import size
from gd2cli.problems import Problem, clean
from gd2cli.sizes import parse_size
from gd2cli.spec import Spec
from gd2cli.times import ago
from gd2cli.words import Grammar, Parsed, Word, WordError, one_of, suggestion
lazy from gd2cli.session import Session
lazy from gd2cli.transport.client import Response

PERIODS = ("hourly", "daily", "weekly", "monthly")
SHOWN_MAX, PLANS_MAX = 100, 4
CHECK_USAGE = (
    "VOLUME [PATH...] [--deep] [--rate-limit SIZE|off] [--wait] | status [--wait] | stop | "
    "schedule [off | [quick PERIOD] [deep PERIOD] [--at HH:MM] [--repair]]"
)
RATE_LIMIT = Word(
    "rate-limit",
    "text",
    flag_only=True,
    help="Read at most this much per second from each brick. The default is 64MiB.",
)


def check(session: Session, words: Parsed) -> None:
    name, (first, *rest) = words.name(0), words.rest or ("",)
    check_waitable(words, first not in ("stop", "schedule"), "a check or its status")
    allowed = {"status": ("wait",), "stop": (), "schedule": ("at", "repair", "rate-limit")}
    for option in words.values.keys() - set(allowed.get(first, ("deep", "rate-limit", "wait"))):
        raise WordError(f"--{option} cannot be used here", CHECK_USAGE)
    if first == "schedule":
        _schedule(session, name, rest, words)
    elif first in allowed and rest:
        raise WordError(f"unexpected word {rest[0]!r}", CHECK_USAGE)
    elif first == "status":
        _show(session, name, wait=words.flag("wait"))
    elif first == "stop":
        session.write("POST", "volumes", name, "check", "stop")
        answer = until_check_ends(session, "volumes", name, "check")
        session.show(answer, lambda _: f"volume check: {name}: stopped")
    else:
        body = {"deep": words.flag("deep"), "paths": _paths(words.rest, allowed), **_rate(words)}
        _start(session, name, "check", body, words)


def _paths(given: tuple[str, ...], actions: Any = ()) -> list[str]:
    for text in given:
        if not text.startswith(("/", "<gfid:", "gfid:")):
            hint = "a path begins at the volume's root, as in /images/a.img"
            known = suggestion(text, list(actions))
            raise WordError(f"unexpected word {text!r}", f"{known}; {hint}" if known else hint)
    gfids = (f"<{text}>" if text.startswith("gfid:") else text for text in given)
    return [posixpath.normpath(text) for text in gfids]


def _rate(words: Parsed) -> dict[str, int]:
    if not (text := words.text("rate-limit")):
        return {}
    return {"rate-limit": 0 if text in ("off", "0") else parse_size("--rate-limit", text)}


def _start(session: Session, name: str, action: str, body: dict[str, Any], words: Parsed) -> None:
    answer = session.write("POST", "volumes", name, action, body=body)
    if words.flag("wait"):
        _show(session, name, wait=True)
    else:
        _show_started(session, name, action, answer)


def _show_started(session: Session, name: str, action: str, answer: Response) -> None:
    advice = f"follow it with: gd2 volume check {name} status --wait"
    session.show(answer, lambda _: f"volume {action}: {name}: started\n{advice}")


def _report(session: Session, name: str) -> Report:
    """Fetch the report with all its problems."""
    report: Report = session.get("volumes", name, "check").data
    while (count := len(report["problems"])) < report["problem-count"]:
        page = session.get("volumes", name, "check", query={"offset": str(count)}).data
        if page["started"] != report["started"] or not page["problems"]:
            break
        report["problems"] += page["problems"]
    return report


def _limited(report: Report, paths: list[str]) -> Report:
    """Return the report with only the problems at and below `paths`, if there are any paths."""
    if not paths or any(path.startswith("<gfid:") for path in paths):
        return report
    tops = tuple(f"{path.rstrip('/')}/" for path in paths)
    problems = [each for each in report["problems"] if f"{each['path']}/".startswith(tops)]
    result = report["result"]
    if result == "inconsistent" and not problems:
        result = "incomplete" if report["incomplete"] else "consistent"
    counts = {
        "problem-count": len(problems),
        "repairable-count": sum(p["repairable"] for p in problems),
    }
    return {**report, **counts, "problems": problems, "result": result}


def _show(session: Session, name: str, *, wait: bool, repaired_before: int = 0) -> None:
    if wait:
        until_check_ends(session, "volumes", name, "check")
    report = _report(session, name)
    report["repaired-count"] += repaired_before
    subject = f"volume {name}"
    if wait and report["paths"] and not report.get("cause"):
        report, subject = (
            _limited(report, report["paths"]),
            f"{', '.join(report['paths'])} in {subject}",
        )
    session.show_data(report, lambda data: _status_text(session, subject, data))
    if wait:
        if report["result"] == "never-checked":
            raise Problem(f"{subject} has not been checked", hint=f"run `gd2 volume check {name}`")
        require_consistent(subject, report, f"gd2 volume repair {name} --wait")


def _status_text(session: Session, subject: str, report: Report) -> str:
    parts = [
        report_text(subject, {**report, "problems": report["problems"][:SHOWN_MAX]}, session.paint)
    ]
    lines = [
        f"Last complete {what}: {ago(report[key], time.time()) + ' ago' if report[key] else 'never'}"
        for what, key in (("check", "checked"), ("deep check", "deep-checked"))
    ]
    if report["paths"] and report.get("cause") == "refill":
        lines.insert(0, "It examined only the files on which the older bricks differ.")
    elif report["paths"] and report.get("cause"):
        lines.insert(0, "It examined only the files that had been waiting for self-heal.")
    elif report["paths"] and subject.startswith("volume "):
        lines.insert(0, clean(f"This run was limited to {', '.join(report['paths'])}."))
    if report["repaired-count"]:
        lines.insert(0, f"`gd2 volume kept {report['volume']}` lists whatever was replaced.")
    if report.get("cause"):
        lines.insert(0, clean(f"This run started automatically after the {report['cause']}."))
    if report.get("due") and report["result"] != "running":
        lines.append(clean(f"An automatic check is due after the {report['due']}."))
    if report["schedule"]:
        lines.append(f"Schedule: {_schedule_text(report['schedule'])}")
    return "\n\n".join([*parts, "\n".join(lines)])


def _schedule(session: Session, name: str, rest: list[str], words: Parsed) -> None:
    path = ("volumes", name, "check-schedule")
    if rest == ["off"]:
        session.show(
            session.write("DELETE", *path), lambda _: f"volume check: {name}: not scheduled"
        )
        return
    if rest or words.values:
        if len(rest) not in (2, 4) or len(set(rest[::2])) != len(rest) // 2:
            raise WordError(
                "quick PERIOD or deep PERIOD is needed", "for example: quick weekly deep monthly"
            )
        body: dict[str, Any] = {
            one_of(depth, ("quick", "deep"), "the kind of check"): one_of(
                period, PERIODS, "the period"
            )
            for depth, period in zip(rest[::2], rest[1::2], strict=True)
        }
        body |= {"at": words.text("at") or "00:00", "repair": words.flag("repair"), **_rate(words)}
        answer = session.write("POST", *path, body=body)
    else:
        answer = session.get(*path)
    session.show(answer, lambda data: f"volume check: {name}: {_schedule_text(data)}")


def _schedule_text(schedule: dict[str, Any]) -> str:
    parts = [f"{depth} {schedule[depth]}" for depth in ("quick", "deep") if schedule[depth]]
    parts.append(f"at {schedule['at']} UTC")
    parts.append(f"{size(schedule['rate-limit'])}/s" if schedule["rate-limit"] else "no rate limit")
    if schedule["repair"]:
        parts.append("with repair")
    missed = f"\nMissed: {clean(schedule['missed'])}" if schedule["missed"] else ""
    return clean(f"{', '.join(parts)}; the next check is at {schedule['next-run']}") + missed


def repair(session: Session, words: Parsed) -> None:
    name, paths, source = words.name(0), _paths(words.rest), words.text("source")
    if source and not paths:
        raise WordError("--source needs the PATH of a file", "VOLUME PATH --source BRICK")
    body = {"paths": paths, "source": source}
    latest = session.get("volumes", name, "check").data
    if latest["result"] == "running" and not latest.get("cause"):
        _start(session, name, "repair", body, words)  # The daemon explains its refusal.
        return
    plan = _plan(session, name, body)
    planned = {each["path"] for each in plan["actions"]}
    current = plan["current"] or plan.get("recheck")
    if not (planned and (planned.issuperset(paths) if paths else current)):
        _check(session, name, {"deep": bool(paths), "paths": paths, **_rate(words)})
        plan = _plan(session, name, body)
    if plan["actions"] or session.settings.dry_run:
        _carry_out(session, name, plan, {**body, **_rate(words)}, wait=words.flag("wait"))
        return
    report = {**_limited(_report(session, name), paths), "problems": plan["open"]}
    session.show_data(report, lambda data: _status_text(session, f"volume {name}", data))
    require_consistent(f"volume {name}", {**report, "repairable-count": 0}, "")


def _check(session: Session, name: str, body: dict[str, Any]) -> None:
    session.inquire("volumes", name, "check", body=body)
    until_check_ends(session, "volumes", name, "check")


def _plan(session: Session, name: str, body: dict[str, Any]) -> Report:
    plan: Report = session.inquire("volumes", name, "repair", "plan", body=body).data
    return plan


def _carry_out(
    session: Session, name: str, plan: Report, body: dict[str, Any], *, wait: bool
) -> None:
    """Show a plan and carry it out. A repair that uncovers more problems leads to another plan."""
    repaired, plans_left = 0, PLANS_MAX
    for number in itertools.count():
        _confirm(session, plan, "The repair has uncovered more problems.\n\n" if number else "")
        answer = session.write(
            "POST", "volumes", name, "repair", body={**body, "check-id": plan["check"]}
        )
        if not wait:
            _show_started(session, name, "repair", answer)
            return
        until_check_ends(session, "volumes", name, "check")
        body = {**body, "source": ""}  # The choice was made about the problems that were shown.
        plan = _plan(session, name, {"paths": body["paths"]})
        count = session.get("volumes", name, "check").data["repaired-count"]
        if count and plan.get("recheck") and not body["paths"]:
            rate = {key: value for key, value in body.items() if key == "rate-limit"}
            _check(session, name, {"deep": plan["recheck"] == "deep", **rate})
            plan, repaired, count = _plan(session, name, {"paths": []}), repaired + count, 0
        else:
            plans_left -= 1
        if not (plans_left and plan["actions"]) or any(a["retry"] for a in plan["actions"]):
            break
        repaired += count
    _show(session, name, wait=True, repaired_before=repaired)


def _confirm(session: Session, plan: Report, preface: str) -> None:
    text = preface + plan_text(plan, session.paint)
    if session.settings.script or session.settings.dry_run:
        print(text + "\n", file=sys.stdout if session.settings.output == "table" else sys.stderr)
    else:
        session.confirm(text)


COMMANDS = {
    "check": Spec(
        Grammar(
            CHECK_USAGE,
            names=("VOLUME",),
            words=(
                Word(
                    "deep", flag_only=True, help="Also read and compare the contents of all files."
                ),
                RATE_LIMIT,
                WAIT._replace(
                    help="Show the progress and the result. The exit code is 1 if the volume has "
                    "problems or the check was incomplete."
                ),
                Word("at", "text", flag_only=True, help="The time of day of a schedule, in UTC."),
                Word("repair", flag_only=True, help="Let a schedule repair what it finds."),
            ),
            rest="WORD",
        ),
        "Compare the bricks of a volume, and list what is damaged.\n\n"
        "A check changes nothing and runs while the volume is in use. It compares names and "
        "attributes, and with --deep also contents. Use status to see the progress and the "
        "problems, and stop to end a check or a repair.\n\n"
        "Use schedule to check regularly. A PERIOD is hourly, daily, weekly or monthly.",
        check,
        examples=(
            "gd2 volume check data --deep --wait",
            "gd2 volume check data status",
            "gd2 volume check data schedule quick weekly deep monthly --at 02:00",
        ),
    ),
    "repair": Spec(
        Grammar(
            "VOLUME [PATH...] [--source BRICK] [--rate-limit SIZE|off] [--wait]",
            names=("VOLUME",),
            words=(
                Word(
                    "source",
                    "text",
                    flag_only=True,
                    help="Settle the problems that need a choice with this brick's copies.",
                ),
                RATE_LIMIT,
                WAIT._replace(help="Show the progress. The exit code is 1 if a problem is left."),
            ),
            rest="PATH",
        ),
        "Repair the problems that a check has found.\n\n"
        "The command lists its actions, asks before it begins, and then performs only those. It "
        "runs a check first if no problem is known, also with --dry-run. Without a provably good "
        "copy, it lists each copy's size, time and digest, and you choose one with --source.",
        repair,
        examples=(
            "gd2 volume repair data --wait",
            "gd2 volume repair data /reports/may.txt --source node1:/bricks/data",
        ),
    ),
}
