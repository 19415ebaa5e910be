"""gd2 volume add-brick, remove-brick and rebalance, and gd2 job, which tracks their progress."""

import shlex
from collections.abc import Collection
from typing import Any

from gd2cli.commands.maintenance_commands import confirm_outage
from gd2cli.commands.repair_commands import ACCEPT_LOSS
from gd2cli.commands.volume_words import FLAGS, brick_flags, brick_problem
from gd2cli.commands.waiting import (
    WAIT,
    check_completed,
    check_waitable,
    retry_advice,
    unmoved_count,
    until_job_ends,
)
from gd2cli.output.tables import Cell, Paint, size, table
from gd2cli.problems import Problem
from gd2cli.sizes import parse_size
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, Word, WordError, flags
lazy from gd2cli.session import Session
lazy from gd2cli.transport.client import Response

STYLES = {
    "completed": "good",
    "committed": "good",
    "failed": "bad",
    "unknown": "bad",
    "stopped": "warn",
    "waiting": "warn",
}
GROWN = (
    "\nnew files can now use the new space, and existing files stay where they are"
    "\nno rebalance is needed unless an old brick is full or keeps filling, which `gd2 health` reports"
    "\nif the volume is sharded, rebalance it before an old brick is 90 % full"
)
REMOVE_ACTIONS = {
    "start": "Begin to migrate the bricks' files to the other bricks.",
    "stop": "Cancel the removal.",
    "status": "Show the progress of the migration.",
    "commit": "Remove the bricks after the migration has completed.",
    "force": "Remove the bricks immediately, without migrating their files. With start, "
    "migrate the files even if they do not fit.",
}
REBALANCE_ACTIONS = {
    "start": "Begin to move files.",
    "stop": "Stop moving files.",
    "status": "Show the progress on each peer.",
}


def action_of(words: Parsed, actions: Collection[str], usage: str) -> str:
    """Return the action that the user gave, or raise WordError unless there is exactly one."""
    given = [a for a in actions if words.flag(a)]
    if len(given) != 1:
        raise WordError(
            f"one of {', '.join(actions)} is needed"
            if not given
            else f"{' and '.join(given)} cannot be combined",
            usage,
        )
    return given[0]


def add_brick(session: Session, words: Parsed) -> None:
    name = words.name(0)
    if words.text("size"):
        add_size(session, name, words)
        return
    if not words.rest:
        raise WordError(
            "no bricks were specified",
            "specify at least one PEER:/path, or an amount to add, such as size 20GiB",
        )
    body: dict[str, Any] = {"bricks": list(words.rest), "force": words.flag("force")}
    body |= {word: words.count(word) for word in ("replica", "arbiter") if words.count(word)}
    body["flags"] = brick_flags(words)
    answer = session.write("POST", "volumes", name, "expand", body=body)
    more = "" if words.count("replica") else GROWN
    session.show(answer, lambda _: f"volume add-brick: {name}: success{more}")


def add_size(session: Session, name: str, words: Parsed) -> None:
    if words.rest or words.count("replica"):
        raise WordError(
            "size adds new replica or disperse sets, so it cannot be combined with bricks or a "
            "replica count"
        )
    body = {"size": parse_size("size", words.text("size"))}
    if words.count("distribute"):
        body["distribute"] = words.count("distribute")
    answer = session.write("POST", "volumes", name, "expand", body=body)
    session.show(
        answer,
        lambda v: (
            f"volume add-brick: {name}: success, its size is now {size(v['capacity'])}{GROWN}"
        ),
    )


def remove_brick(session: Session, words: Parsed) -> None:
    if not words.rest:
        raise WordError("no bricks were specified", "specify each brick to remove as PEER:/path")
    actions = [each for each in REMOVE_ACTIONS if each != "force" or not words.flag("start")]
    action = action_of(words, actions, REMOVE_USAGE)
    name, bricks = words.name(0), list(words.rest)
    check_waitable(words, action in ("start", "status"), "start or status")
    if action == "status":
        show_job(session, words, removal_of(session, name, bricks))
        return
    body: dict[str, Any] = {"bricks": bricks}
    if words.count("replica") and action != "stop":
        body["replica"] = words.count("replica")
    warning = ""
    if action == "force":
        warning = "Files that exist only on these bricks will disappear from the volume."
        if words.count("replica"):
            confirm_outage(session, name, bricks, words.count("replica"))
        body |= {"force": True, **words.given("accept-loss")}
    elif action == "start":
        body |= words.given("accept-loss") | words.given("force")
    elif action == "commit":
        warning = f"The bricks will be removed from volume {name}."
    answer = session.write(
        "POST",
        "volumes",
        name,
        "remove-brick",
        "commit" if action == "force" else action,
        body=body,
        confirm=warning,
    )
    if action in ("start", "stop"):
        show_job(session, words, answer, f"volume remove-brick {action}: {name}: success\n")
    else:
        session.show(answer, lambda _: f"volume remove-brick commit: {name}: success")


def removal_of(session: Session, name: str, bricks: list[str]) -> Response:
    """Return the job of a removal. As in gluster, the bricks must be those being removed."""
    answer = session.get("volumes", name, "remove-brick")
    known = {path_of(b) for b in answer.data["bricks"]} if isinstance(answer.data, dict) else set()
    wrong = [b for b in bricks if path_of(b) not in known]
    if wrong:
        raise Problem(
            f"incorrect brick {wrong[0]} for volume {name}: its removal was not started",
            hint="these bricks are being removed: " + ", ".join(answer.data["bricks"]),
        )
    return answer


def path_of(brick: str) -> str:
    """Return the normalised path of PEER:/path. The peer is ignored, as it has several names.

    >>> path_of("node1:/b//1/")
    '/b/1'
    """
    return "/" + "/".join(part for part in brick.partition(":/")[2].split("/") if part)


def rebalance(session: Session, words: Parsed) -> None:
    action, name = action_of(words, REBALANCE_ACTIONS, REBALANCE_USAGE), words.name(0)
    check_waitable(words, action != "stop", "start or status")
    if action == "status":
        show_job(session, words, session.get("volumes", name, "rebalance"))
        return
    body: dict[str, Any] = {}
    if action == "start":
        if words.flag("fix-layout") and words.flag("force"):
            raise WordError(
                "fix-layout cannot be combined with force, because it moves no files; omit one "
                "of them"
            )
        body = {"option": next(filter(words.flag, ("fix-layout", "force")), "")}
        body |= words.given("accept-loss")
    answer = session.write("POST", "volumes", name, "rebalance", action, body=body)
    hint = (
        f"\ncheck the progress with: gd2 volume rebalance {name} status"
        if action == "start" and not words.flag("wait")
        else ""
    )
    show_job(session, words, answer, f"volume rebalance {action}: {name}: success\n", hint)


def list_jobs(session: Session, words: Parsed) -> None:
    heads = ["Job", "Kind", "Volume", "Status", "Files", "Size", "Failures"]

    def render(found: list[dict[str, Any]]) -> str:
        rows = [
            [
                j["id"],
                j["kind"],
                j["volume"],
                status_cell(j["status"]),
                j["files"],
                size(j["size"]),
                j["failures"],
            ]
            for j in found
        ]
        return table(heads, rows, session.paint) if rows else "there are no jobs"

    session.show(session.get("jobs"), render)


def show_by_id(session: Session, words: Parsed) -> None:
    show_job(session, words, session.get("jobs", words.name(0)))


def show_job(
    session: Session, words: Parsed, job: Response, head: str = "", tail: str = ""
) -> None:
    """Show a job. With --wait, show it once it has ended, and fail unless it has completed."""
    if words.flag("wait"):
        job = until_job_ends(session, job.data["id"])
    session.show(job, lambda data: head + job_text(data, session.paint) + tail)
    if words.flag("wait"):
        check_completed(job.data)


def status_cell(status: str) -> Cell:
    return Cell(status, STYLES.get(status, ""))


def job_text(job: dict[str, Any], paint: Paint) -> str:
    """Format a job's progress with the same columns as gluster."""
    what = job["kind"] + (f" {job['option']}" if job["option"] else "")
    lines = [f"{what} of volume {job['volume']}: {job['status']}", f"ID: {job['id']}"]
    lines += ["mover: careful"] if job.get("careful") else []
    lines += [f"removing: {brick}" for brick in job["bricks"]]
    heads = [
        "Node",
        "Rebalanced-files",
        "Size",
        "Scanned",
        "Failures",
        "Skipped",
        "Status",
        "Run time",
        "Note",
    ]
    rows = [
        [
            part["host"] or part["peer-id"],
            part["files"],
            size(part["size"]),
            part["lookups"],
            part["failures"],
            part["skipped"],
            status_cell(part["status"]),
            clock(part["run-time-s"]),
            part.get("note") or _time_left(part),
        ]
        for part in job["parts"]
    ]
    return "\n".join(lines) + "\n" + table(heads, rows, paint) + _next_step(job)


def _time_left(part: dict[str, Any]) -> str:
    left_s = part.get("time-left-s") if part["status"] == "in progress" else 0
    return f"about {clock(left_s)} left" if left_s else ""


def _next_step(job: dict[str, Any]) -> str:
    if job["status"] != "completed":
        return ""
    if left := unmoved_count(job):
        advice = retry_advice(job)
        summary = f"\nfiles or directories that have not moved: {left}; to move them, {advice}"
        return summary + _in_use_advice(job)
    commit = ["gd2", "volume", "remove-brick", job["volume"], *job["bricks"], "commit"]
    return f"\nfinish the removal with: {shlex.join(commit)}" if job["bricks"] else ""


def _in_use_advice(job: dict[str, Any]) -> str:
    text = ""
    if files := job.get("files-in-use"):
        remedy = "stop the programs that use them first"
        if not job["bricks"] and job["option"] != "force":
            command = shlex.join(["gd2", "volume", "rebalance", job["volume"], "start", "force"])
            remedy = f"`{command}` moves those that are not locked"
        text += f"\nfiles in use: {files}; {remedy}"
    if directories := job.get("directories-in-use"):
        command = shlex.join(["gd2", "volume", "set", job["volume"], "user.careful-migration"])
        text += (
            f"\ndirectories in use: {directories}; stop the programs that keep them open, or run "
            f"`{command} off` first, with which those programs can lose saves"
        )
    return text


def clock(seconds: Any) -> str:
    """
    >>> clock(3725)
    '1:02:05'
    """
    whole = int(seconds)
    return f"{whole // 3600}:{whole // 60 % 60:02}:{whole % 60:02}"


REMOVE_USAGE = "VOLUME [replica N] BRICK... start|stop|status|commit|force [accept-loss] [--wait]"
REBALANCE_USAGE = (
    "VOLUME [fix-layout] start [force] [accept-loss] [--wait] | stop | status [--wait]"
)
COMMANDS = {
    "add-brick": Spec(
        Grammar(
            "VOLUME [replica N [arbiter 1]] BRICK... [force] | VOLUME size SIZE [distribute N]",
            names=("VOLUME",),
            words=(
                Word("size", "text", help="The capacity to add, such as 50GiB."),
                Word(
                    "distribute",
                    "count",
                    help="The number of sets over which the added size is spread.",
                ),
                Word("replica", "count", help="The new number of copies of each file."),
                Word(
                    "arbiter",
                    "count",
                    after="replica",
                    example="replica 3 arbiter 1",
                    help="The added bricks are arbiters, which store only metadata.",
                ),
                Word(
                    "force",
                    help="Skip the checks of the bricks' free space and locations, such as the root partition.",
                ),
                *flags(FLAGS, flag_only=True),
            ),
            rest="BRICK",
            rest_check=brick_problem,
        ),
        "Add bricks to a volume.\n\n"
        "By default the bricks form new replica or disperse sets, which adds capacity. With a "
        "higher replica count, they become additional copies in every set, and self-heal fills "
        "them.\n\n"
        "With size instead of bricks, new sets are placed automatically on devices (see `gd2 "
        "device`). If the present devices have room, prefer `gd2 volume resize`, which also gives "
        "existing files more space and keeps snapshots restorable.",
        add_brick,
        examples=(
            "gd2 volume add-brick data node4:/bricks/data node5:/bricks/data node6:/bricks/data",
            "gd2 volume add-brick data size 50GiB",
        ),
    ),
    "remove-brick": Spec(
        Grammar(
            REMOVE_USAGE,
            names=("VOLUME",),
            words=(
                Word("replica", "count", help="The new, lower number of copies of each file."),
                *flags(REMOVE_ACTIONS),
                Word(
                    "accept-loss",
                    help="Proceed even if the brick may have the only good copy of some data.",
                ),
                WAIT,
            ),
            rest="BRICK",
            rest_check=brick_problem,
        ),
        "Remove bricks from a volume.\n\n"
        "Use start to migrate their files to the other bricks, status to follow the migration, "
        "and commit to remove the bricks once it has finished. Use stop to cancel the "
        "removal.\n\n"
        "With force alone, the bricks are removed immediately. If files exist only on them, that "
        "needs accept-loss, and those files disappear from the volume. Reducing the replica count "
        "requires force and migrates no data.\n\n"
        "With start, accept-loss also lets GlusterFS's process move what the careful mover leaves "
        "while the volume is mounted. That process can undo changes to those files.\n\n"
        + ACCEPT_LOSS,
        remove_brick,
        examples=(
            "gd2 volume remove-brick scratch node4:/bricks/scratch start --wait",
            "gd2 volume remove-brick scratch node4:/bricks/scratch commit",
        ),
    ),
    "rebalance": Spec(
        Grammar(
            REBALANCE_USAGE,
            names=("VOLUME",),
            words=(
                Word("fix-layout", help="Let new files use the new bricks, but move no files."),
                *flags(REBALANCE_ACTIONS),
                Word("force", help="Also move open files, and move files to fuller bricks."),
                Word(
                    "accept-loss",
                    help="Move files although a check has found damaged ones, or although GlusterFS's "
                    "process must take over while the volume is mounted.",
                ),
                WAIT,
            ),
        ),
        "Redistribute files over the bricks of a volume, typically after add-brick.\n\n"
        "With fix-layout, no files are moved, but new files can be stored on the new bricks. "
        "With force, files are moved even to bricks that have less free space, and the careful "
        "mover also moves open files that are not locked.",
        rebalance,
        examples=("gd2 volume rebalance data start --wait",),
    ),
    "list": Spec(
        Grammar(""),
        "List the latest rebalance or remove-brick job of each volume.",
        list_jobs,
        examples=("gd2 job list",),
    ),
    "show": Spec(
        Grammar("JOB [--wait]", names=("JOB",), words=(WAIT,)),
        "Show the progress of a job on each of its peers.",
        show_by_id,
        examples=("gd2 job show 9d0c7e52-6f1b-4a83-b1de-35c0a7f4e9b2 --wait",),
    ),
}
