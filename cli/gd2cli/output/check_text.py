"""Format the report of a check or a repair, whether of a volume or of a remote copy."""

import itertools
import time
from collections.abc import Iterator
from typing import Any

from gd2cli.output.tables import Paint, counted, size, table
from gd2cli.problems import Problem, clean
from gd2cli.times import ago

Report = dict[str, Any]
OPEN_SHOWN = 20
LOSSES = {
    False: "The repair gives up data that exists nowhere else, and keeps it until you purge it:",
    True: "The repair may delete these shards of deleted files for good, because a brick is full:",
}
STYLES = {"consistent": "good", "inconsistent": "bad", "incomplete": "warn"}


def report_text(subject: str, report: Report, paint: Paint) -> str:
    """Describe the latest run. `subject` is what was checked, such as "volume data"."""
    if report["result"] == "never-checked":
        return clean(f"No check of {subject} has been run.")
    result, ended = report["result"], ago(report["ended"], time.time())
    head = clean(f"{_action(report).capitalize()} of {subject}: ")
    lines = [
        head + paint(STYLES.get(result, ""), result) + (f" (ended {ended} ago)" if ended else ""),
        clean(progress_text(report)),
        *(clean(f"Incomplete: {reason}") for reason in report["incomplete"]),
        *(clean(f"Warning: {text}") for text in report.get("warnings", ())),
    ]
    return "\n\n".join(filter(None, ["\n".join(lines), problems_text(report, paint)]))


def progress_text(report: Report) -> str:
    examined = counted(report["files"], "file")
    parts = [f"{examined} ({size(report['size'])})" if report["size"] else examined]
    parts[0] += " examined"
    problems = counted(report["problem-count"], "problem")
    if report["action"] != "repair":
        parts.append(f"{problems} found")
    elif report["result"] != "running":  # A repair counts its problems at the end.
        parts += f"{counted(report['repaired-count'], 'problem')} repaired", f"{problems} left"
    if report["waiting"]:
        parts.append(f"waiting for {report['waiting']}")
    return ", ".join(parts)


def problems_text(report: Report, paint: Paint) -> str:
    """List the problems, each with the plan for it and, if a choice is needed, with its copies."""
    blocks = ["\n".join(_problem_lines(problem, paint)) for problem in report["problems"]]
    if (unlisted := report["problem-count"] - len(report["problems"])) > 0:
        blocks.append(f"... and {counted(unlisted, 'more problem')}")
    return "\n\n".join(blocks)


def _problem_lines(problem: dict[str, Any], paint: Paint) -> Iterator[str]:
    yield f"{paint('bad', clean(problem['kind']))}  {clean(problem['path'])}"
    if problem["bricks"]:
        yield clean(f"  Bricks: {', '.join(problem['bricks'])}")
    if problem["detail"]:
        yield clean(f"  Damage: {problem['detail']}")
    if problem["plan"]:
        yield clean(f"  {'Repair' if problem['repairable'] else 'Action'}: {problem['plan']}")
    if problem["copies"] and not problem["repairable"]:
        heads = ["Copy", "Size", "Modified (UTC)", "Digest", ""]
        rows = map(_copy_row, problem["copies"])
        yield from (f"    {line}" for line in table(heads, rows, paint).split("\n"))


def plan_text(plan: Report, paint: Paint) -> str:
    """List every action of a repair, what it leaves open, and every file that it gives up."""
    blocks = []
    for (path, place), actions in itertools.groupby(
        plan["actions"], lambda a: (a["path"], a["place"])
    ):
        steps = list(actions)
        kinds = ", ".join(dict.fromkeys(step["kind"] for step in steps))
        shard = f" (shard {place.rpartition('.')[2]})" if place != path else ""
        lines = dict.fromkeys(clean(f"  {step['text']}") for step in steps)
        blocks.append("\n".join([f"{paint('warn', clean(kinds))}  {clean(path + shard)}", *lines]))
    summary = f"The repair changes {counted(len(blocks), 'file')}."
    if plan["open"]:
        left = {"problems": plan["open"][:OPEN_SHOWN], "problem-count": len(plan["open"])}
        blocks += ["These problems stay open:", problems_text(left, paint)]
    if not plan["actions"]:
        return "\n\n".join([*blocks, "There is nothing that a repair would do."])
    for deletes, head in LOSSES.items():
        lost = (a for a in plan["actions"] if a["gives-up"] and a["may-delete"] == deletes)
        if lines := dict.fromkeys(
            clean(f"  {a['path']} on {', '.join(a['bricks'])}") for a in lost
        ):
            blocks.append("\n".join([paint("bad", head), *lines]))
    summary += "" if plan["given-up"] else " It gives nothing up."
    kept = f"What it replaces with a better copy is kept on its brick for {plan['kept-days']} days."
    return "\n\n".join([*blocks, f"{summary} {kept}"])


def _copy_row(copy: dict[str, Any]) -> list[Any]:
    if not copy["exists"]:
        return [copy["brick"], "-", "-", "-", copy["note"] or "does not exist"]
    modified = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(copy["modified"]))
    return [copy["brick"], copy["size"], modified, copy["digest"] or "-", copy["note"]]


def _action(report: Report) -> str:
    if report["action"] == "repair":
        return "repair"
    return "deep check" if report["deep"] else "quick check"


def require_consistent(subject: str, report: Report, repair_command: str) -> None:
    """Raise Problem unless the run was complete and left no problem."""
    if count := report["problem-count"]:
        can_repair = report["action"] == "check" and report["repairable-count"]
        raise Problem(
            f"{subject} has {counted(count, 'problem')}",
            hint=f"run `{repair_command}`" if can_repair else "follow the advice in the list above",
        )
    if report["result"] != "consistent":
        raise Problem(
            f"the {_action(report)} of {subject} is incomplete: {'; '.join(report['incomplete'])}",
            hint="fix the cause, and run the command again",
        )
