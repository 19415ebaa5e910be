"""Formats geo-replication sessions and roles for people."""

from typing import Any

from gd2cli.output.check_text import report_text
from gd2cli.output.tables import Cell, Paint, counted, table
from gd2cli.problems import clean

STYLES = {"Active": "good", "Faulty": "bad", "Stalled": "bad", "Unknown": "bad"}
CRAWLS = {"Hybrid Crawl": "full copy", "History Crawl": "catching up", "Changelog Crawl": "live"}
ROLES = {
    "none": "is not geo-replicated",
    "invited": "is read-only and waits for a primary to use its token",
    "secondary": "is the read-only secondary of {primary}",
    "handing-over": "is read-only and is handing over its role as the primary",
    "promoting": "is becoming the primary in place of {primary}",
    "promoted": "accepts writes in place of {primary}, and does not replicate them yet",
}


def lag_text(seconds: int | None) -> str:
    return "unknown" if seconds is None else f"{seconds} s"


def role_text(role: dict[str, Any], paint: Paint) -> str:
    text = ROLES.get(role["role"], "is a primary").format(primary=role["primary"])
    lines = [f"Volume {role['volume']} {text}."]
    if role["role"] == "secondary":
        lines.append(f"Last report from the primary: {role['last_heard'] or 'none'}")
        until = role["complete_until"] or "not reported yet"
        lines.append(f"Has all changes until: {until}")
        lines += ["A failback has been requested."] if role["failback_requested"] else []
    if role["waiting_for"]:
        lines.append(f"Waiting: {role['waiting_for']}")
    return "\n".join(map(clean, lines))


def session_text(session: dict[str, Any], paint: Paint) -> str:
    workers, check = session["workers"], session["content_check"] or "not run"
    heading = (
        f"{session['master_volume']} -> {session['secondary']}: {session['monitor_status']}, lag "
        f"{lag_text(session['lag_seconds'])} (limit {session['lag_limit_seconds']} s), "
        f"test file {check}"
    )
    heads = ["Brick", "Status", "Mode", "Lag", "Complete until (UTC)", "Sends to"]
    lines = [paint("head", clean(heading)), table(heads, map(_worker_row, workers), paint)]
    if "equal_at" in session:
        lines.append(clean(f"Both sites were last found equal: {session['equal_at'] or 'never'}"))
    if workers and workers[0]["checkpoint_completed"] != "N/A":
        known = [w["checkpoint_completed"] for w in workers if w["worker_status"] != "Unknown"]
        state = (
            "reached"
            if set(known) == {"Yes"} and session["lag_seconds"] is not None
            else "not reached yet"
        )
        lines.append(clean(f"Checkpoint {workers[0]['checkpoint_time_utc']} UTC: {state}"))
    bricks_by_fault: dict[tuple[str, str], list[str]] = {}
    for each in (worker for worker in workers if worker["cause"]):
        bricks_by_fault.setdefault((each["cause"], each["remedy"]), []).append(each["master_brick"])
    for (cause, remedy), bricks in bricks_by_fault.items():
        lines += [
            paint("bad", clean(f"{', '.join(bricks)}: {cause}")),
            clean(f"  To fix: {remedy}"),
        ]
    for problem in (each for each in session["problems"] if each["code"] != "GEOREP_FAULTY"):
        lines.append(paint("bad", clean(problem["what"])))
        lines += [clean(f"  To fix: {problem['do']}")] if problem["do"] else []
    return "\n".join(lines)


def _worker_row(worker: dict[str, Any]) -> list[str]:
    state = worker["worker_status"]
    return [
        worker["master_brick"],
        Cell(state, STYLES.get(state, "")),
        CRAWLS.get(worker["crawl_status"], "-"),
        lag_text(worker["lag_seconds"]),
        worker["last_synced_utc"].replace("N/A", "-"),
        worker["remote_peer_hostname"].replace("N/A", "-"),
    ]


def status_text(data: dict[str, Any], paint: Paint) -> str:
    parts = [role_text(role, paint) for role in data["roles"] if role["role"] != "primary"]
    parts += [session_text(session, paint) for session in data["sessions"]]
    return "\n\n".join(parts) or "No volume is geo-replicated."


def config_text(options: list[dict[str, Any]], paint: Paint) -> str:
    rows = [[o["name"], o["value"], "changed" if o["modified"] else ""] for o in options]
    return table(["Setting", "Value", ""], rows, paint)


def unsent_text(unsent: dict[str, Any], paint: Paint) -> str:
    rows = [[each["change"], each["path"]] for each in unsent["changes"]]
    lines = [table(["Change", "Path"], rows, paint)] if rows else []
    lines += [clean(f"The list is incomplete: {reason}") for reason in unsent["incomplete"]]
    return "\n".join(lines) or "Every change has been sent."


def schedule_text(report: dict[str, Any]) -> str:
    if not report["next-run"]:
        return "Schedule: off"
    parts = [f"{d} {report[f'{d}-period']}" for d in ("quick", "deep") if report[f"{d}-period"]]
    parts.append(f"at {report['at']} UTC")
    if report["repairs"]:
        parts.append("with repair")
    missed = f". A run is late: {report['missed']}" if report["missed"] else ""
    return f"Schedule: {', '.join(parts)}; the next check is at {report['next-run']}{missed}"


def check_text(report: dict[str, Any], paint: Paint) -> str:
    busy = f"{counted(report['changing'], 'file')} kept changing and could not be compared."
    lines = [
        *([busy] if report["changing"] else []),
        f"Last found equal: {report['equal-at'] or 'never'}",
        f"Last found equal in all contents: {report['contents-equal-at'] or 'never'}",
        schedule_text(report),
    ]
    head = report_text(f"secondary {report['secondary']}", report, paint)
    return "\n".join([head, "", *map(clean, lines)])
