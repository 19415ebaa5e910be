"""gd2 spec, diff and apply: describe a pool in one file, and make the pool match that file."""

import json
import shlex
import time
from collections.abc import Mapping
from typing import Any

import click

from gd2cli.output.progress import progress
from gd2cli.output.terminal import verbatim
from gd2cli.problems import CONFLICT, FAILED, Problem, clean
from gd2cli.session import make_output_private, to_yaml
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, Word, WordError
lazy from gd2cli.commands.pool_file import PoolFile
lazy from gd2cli.output.tables import Paint
lazy from gd2cli.session import Session
lazy from gd2cli.transport.client import Response

Json = Mapping[str, Any]
DESTRUCTIVE = "allow-destructive"
WARNING = "warning: "
JOB_POLL_S = 1.0
ATTEMPTS = 3
RESUME = "fix the cause and run `gd2 apply` again, which continues with the remaining actions"


def spec(session: Session, words: Parsed) -> None:
    with verbatim():
        if words.flag("schema"):
            schema = session.get("pool-file", "schema")
            session.show(schema, lambda data: json.dumps(data, indent=2))
        else:
            session.show(session.get("pool-file"), to_yaml)


def diff(session: Session, words: Parsed) -> None:
    source = _read(words)
    plan = _plan(session, source)
    session.show_data(_public(plan), lambda _: plan_text(plan, source.name, session.paint))
    _check_no_drift(plan, source, "no command can make the pool match")
    if words.flag("check") and plan["actions"]:
        if session.settings.output == "json":
            raise Problem(f"the pool differs from {source.name}", code="drift")
        raise click.exceptions.Exit(FAILED)


def apply(session: Session, words: Parsed) -> None:
    if words.text("file") == "-" and not session.settings.script:
        raise WordError(
            "there is no way to ask for confirmation, because the pool file is read from standard input",
            "add -y",
        )
    source = _read(words)
    plan = _plan(session, source)
    _check_id(plan, words.text("plan") or plan["id"])
    if not session.can_ask():
        _check_harmless(plan, source)
    if session.settings.dry_run or not plan["actions"]:
        session.show_data(_public(plan), lambda _: plan_text(plan, source.name, session.paint))
        _check_no_drift(plan, source, "no command can make the pool match")
        return
    text, table = plan_text(plan, source.name, session.paint), session.settings.output == "table"
    if table:
        click.echo(f"{text}\n")
    _check_allowed(plan, source, words.flag(DESTRUCTIVE))
    if not session.settings.script:
        session.confirm("These commands will be run." if table else text)
        _check_id(_plan(session, source), plan["id"])
    done = _public(plan)
    try:
        _run(session, source, plan["actions"], done["actions"])
    except Problem:
        session.show_data(done, lambda _: "")  # It may hold the only copy of a user's secret.
        raise
    success = "" if _drifts(plan) else f"apply: success: the pool matches {clean(source.name)}"
    session.show_data(done, lambda _: success)
    _check_no_drift(
        plan, source, "all commands of the plan were run, but the pool still differs from"
    )


def _read(words: Parsed) -> PoolFile:
    if not words.text("file"):
        raise WordError("no file was specified", "name it with -f FILE")
    try:
        return PoolFile(words.text("file"))
    except Problem as problem:
        problem.code = "unreadable-file"
        raise


def _plan(session: Session, source: PoolFile) -> Json:
    try:
        plan: Json = session.inquire("pool-file", "plan", body={"file": source.data}).data
    except Problem as problem:
        if at := dict(problem.lines).get("at"):
            problem.lines = tuple(line for line in problem.lines if line[0] != "at")
            problem.message = f"{source.where(_location(at))}: {problem.message}"
            problem.trail = ()
        raise
    return plan


def _location(text: str) -> list[str | int]:
    try:
        return list(json.loads(text))
    except ValueError:  # A very long location has been truncated.
        return []


def _public(plan: Json) -> dict[str, Any]:
    """Return the plan without the requests, whose bodies may contain secrets."""
    shown = ("arguments", "at", "effects", "destructive")
    actions = [{key: each[key] for key in shown} for each in plan["actions"]]
    return {"id": plan["id"], "actions": actions, "drifts": _drifts(plan)}


def _drifts(plan: Json) -> list[Json]:
    return list(plan.get("drifts", ()))  # A daemon of release 1.4 refuses such a file instead.


def _check_no_drift(plan: Json, source: PoolFile, outcome: str) -> None:
    """Fail for the differences that remain after the plan, so that no script overlooks them."""
    if drifts := _drifts(plan):
        lines = [(source.where(d["at"]), f"{d['message']}; {d['hint']}") for d in drifts]
        raise Problem(f"{outcome} these values of {clean(source.name)}", lines=lines)


def _check_id(plan: Json, expected: str) -> None:
    if plan["id"] != expected:
        raise Problem(
            f"nothing was done: the pool or the file has changed since plan {expected} was made",
            hint="review the new plan with `gd2 diff`, and apply it again",
            exit_code=CONFLICT,
        )


def _check_harmless(plan: Json, source: PoolFile) -> None:
    """Refuse the whole plan, so that no command runs before one that needs consent."""
    if not (harmful := [action for action in plan["actions"] if action.get("harms")]):
        return
    lines = []
    for action in harmful:
        warnings = (text for text in action["effects"] if text.startswith(WARNING))
        lines += [(source.where(action["at"]), text.removeprefix(WARNING)) for text in warnings]
    harms = list(dict.fromkeys(harm for action in harmful for harm in action["harms"]))
    problem = Problem(
        f"nothing was done: the plan needs consent to {', '.join(harms)}",
        lines=lines,
        hint="remove the cause, or accept the harm",
        exit_code=CONFLICT,
    )
    problem.harms = harms
    raise problem


def _check_allowed(plan: Json, source: PoolFile, allowed: bool) -> None:
    found = {a["destructive"]: source.where(a["at"]) for a in plan["actions"] if a["destructive"]}
    if found and not allowed:
        raise Problem(
            "nothing was done: the plan deletes, shrinks or replaces something",
            lines=[(clean(where), what) for what, where in found.items()],
            hint=f"add --{DESTRUCTIVE} if that is what you want",
        )


def command_line(action: Json) -> str:
    return clean(shlex.join(["gd2", *action["arguments"]]))


def plan_text(plan: Json, name: str, paint: Paint) -> str:
    actions = plan["actions"]
    if not actions and _drifts(plan):
        return "No commands are planned."
    if not actions:
        return f"No changes: the pool matches {clean(name)}."
    lines = []
    for action in actions:
        if action["destructive"]:
            lines.append(paint("bad", f"! {command_line(action)}"))
            lines.append(f"    DESTRUCTIVE: {clean(action['destructive'])}")
        else:
            lines.append(f"+ {command_line(action)}")
        lines += [f"    {clean(effect)}" for effect in action["effects"]]
    summary = f"Plan {plan['id']}: {len(actions)} command{'' if len(actions) == 1 else 's'}"
    if marked := sum(bool(action["destructive"]) for action in actions):
        summary += f", {marked} destructive (--{DESTRUCTIVE})"
    return "\n".join([*lines, summary])


def _run(session: Session, source: PoolFile, actions: list[Json], results: list[Any]) -> None:
    """Send the requests in order, and record the outcome of each in `results`."""
    say = click.echo if session.settings.output == "table" else lambda text: None
    for number, (action, result) in enumerate(zip(actions, results, strict=True), 1):
        say(f"[{number}/{len(actions)}] {command_line(action)}")
        try:
            if action["after-job-of"]:
                _await_job(session, action["after-job-of"])
            answer = _send(session, action)
        except Problem as problem:
            problem.message = f"{source.where(action['at'])}: {problem.message}"
            done = f"{number - 1} of {len(actions)} commands were completed; {RESUME}"
            problem.trail = (("progress", done), *problem.trail)
            raise
        result["done"] = True
        if isinstance(answer.data, dict) and (secret := answer.data.get("secret")):
            make_output_private()
            result["secret"] = secret
            say(f"    secret, shown only once: {clean(secret)}")


def _send(session: Session, action: Json, attempts: int = ATTEMPTS) -> Response:
    """Send a request, and repeat it if it was undone only because the leader changed."""
    session.client.accepted.update(action.get("accept", ()))  # The confirmed plan has shown them.
    try:
        return session.write(
            action["method"], *action["path"], body=action["body"], if_match=action["if-match"]
        )
    except Problem as problem:
        interrupted = problem.code == "step-failed" and "step" not in dict(problem.lines)
        if not interrupted or attempts == 1:
            raise
    return _send(session, action, attempts - 1)


def _await_job(session: Session, volume: str) -> None:
    """Wait while the volume's job runs. The next command reports a job that has failed."""
    with progress(f"migrating the files of volume {volume}"):
        while True:
            jobs = session.client.get("jobs", query={"volume": volume}).data
            if not any(job["status"] in ("waiting", "in progress") for job in jobs):
                return
            time.sleep(JOB_POLL_S)


FILE = Word("file", "text", aliases=("-f",), help="The pool file, or - for standard input.")
COMMANDS = {
    "spec": Spec(
        Grammar(
            "[--schema]",
            words=(
                Word("schema", flag_only=True, help="Print the JSON Schema of pool files instead."),
            ),
        ),
        "Print the pool's current configuration as a pool file, without secrets.\n\n"
        "With --schema, print the JSON Schema of pool files for your editor instead.",
        spec,
        examples=("gd2 spec",),
    ),
    "diff": Spec(
        Grammar(
            "-f FILE [--check]",
            words=(
                FILE,
                Word(
                    "check", flag_only=True, help="Exit with 1 if the pool differs from the file."
                ),
            ),
        ),
        "Check a pool file, and show the commands that `gd2 apply` would run and their effects.\n\n"
        "Name the file with -f or --file, where - is standard input. With --check, the exit code "
        "is 1 if the pool differs from the file.",
        diff,
        examples=("gd2 diff -f pool.yaml",),
    ),
    "apply": Spec(
        Grammar(
            f"-f FILE [--{DESTRUCTIVE}] [--plan ID]",
            words=(
                FILE,
                Word(
                    DESTRUCTIVE,
                    flag_only=True,
                    help="Allow commands that delete, shrink or replace.",
                ),
                Word(
                    "plan", "text", flag_only=True, help="Do nothing unless the plan has this id."
                ),
            ),
        ),
        "Make the pool match a pool file. Whatever the file leaves out is left alone.\n\n"
        "Name the file with -f or --file, where - is standard input. The command shows its plan "
        "and asks for confirmation unless you add -y. If it is interrupted, run it again.\n\n"
        f"A plan that deletes, shrinks or replaces something needs --{DESTRUCTIVE}. With --plan, "
        "nothing is done unless the plan still has the ID that `gd2 diff` printed.",
        apply,
        examples=("gd2 apply -f pool.yaml",),
    ),
}
