"""gd2 volume add-brick, remove-brick and rebalance, and gd2 job, which tracks their progress."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from gd2cli.maintenance_commands import confirm_outage
from gd2cli.problems import Problem
from gd2cli.repair_commands import ACCEPT_LOSS
from gd2cli.sizes import parse_size
from gd2cli.spec import Spec
from gd2cli.tables import Cell, Paint, size, table
from gd2cli.volume_words import FLAGS, brick_flags, brick_problem
from gd2cli.words import Grammar, Parsed, Word, WordError

if TYPE_CHECKING:
    from gd2cli.session import Session

STYLES = {
    "completed": "good",
    "committed": "good",
    "failed": "bad",
    "unknown": "bad",
    "stopped": "warn",
    "waiting": "warn",
}
MOVE_OLD = (
    "\nnew files can now be stored on the new bricks; to move existing files, run: gd2 volume "
    "rebalance {} start"
)
REMOVE_ACTIONS = ("start", "stop", "status", "commit", "force")
REBALANCE_ACTIONS = ("start", "stop", "status")


def action_of(words: Parsed, actions: tuple[str, ...], usage: str) -> str:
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
    more = "" if words.count("replica") else MOVE_OLD.format(name)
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
    more = MOVE_OLD.format(name)
    session.show(
        answer,
        lambda v: f"volume add-brick: {name}: success, its size is now {size(v['capacity'])}{more}",
    )


def remove_brick(session: Session, words: Parsed) -> None:
    if not words.rest:
        raise WordError("no bricks were specified", "specify each brick to remove as PEER:/path")
    action = action_of(words, REMOVE_ACTIONS, REMOVE_USAGE)
    name, bricks = words.name(0), list(words.rest)
    if action == "status":
        show_remove_status(session, name, bricks)
        return
    body: dict[str, Any] = {"bricks": bricks}
    if words.count("replica") and action != "stop":
        body["replica"] = words.count("replica")
    if action == "force":
        session.confirm(
            "Files that exist only on these bricks will disappear from the volume (they stay in "
            "the brick directories)."
        )
        if words.count("replica"):
            confirm_outage(session, name, bricks, words.count("replica"))
        body |= {"force": True, **words.given("accept-loss")}
    elif action == "commit":
        session.confirm(f"The bricks will be removed from volume {name}.")
    answer = session.write(
        "POST",
        "volumes",
        name,
        "remove-brick",
        "commit" if action == "force" else action,
        body=body,
    )
    if action in ("start", "stop"):
        session.show(
            answer,
            lambda job: (
                f"volume remove-brick {action}: {name}: success\n" + job_text(job, session.paint)
            ),
        )
    else:
        session.show(answer, lambda _: f"volume remove-brick commit: {name}: success")


def show_remove_status(session: Session, name: str, bricks: list[str]) -> None:
    """Show the status of a removal. As in gluster, the bricks must be those being removed."""
    answer = session.get("volumes", name, "remove-brick")
    known = {path_of(b) for b in answer.data["bricks"]} if isinstance(answer.data, dict) else set()
    wrong = [b for b in bricks if path_of(b) not in known]
    if wrong:
        raise Problem(
            f"incorrect brick {wrong[0]} for volume {name}: its removal was not started",
            hint="these bricks are being removed: " + ", ".join(answer.data["bricks"]),
        )
    session.show(answer, lambda job: job_text(job, session.paint))


def path_of(brick: str) -> str:
    """Return the normalised path of PEER:/path. The peer is ignored, as it has several names.

    >>> path_of("node1:/b//1/")
    '/b/1'
    """
    return "/" + "/".join(part for part in brick.partition(":/")[2].split("/") if part)


def rebalance(session: Session, words: Parsed) -> None:
    action, name = action_of(words, REBALANCE_ACTIONS, REBALANCE_USAGE), words.name(0)
    if action == "status":
        session.report("volumes", name, "rebalance", text=job_text)
        return
    body = {}
    if action == "start":
        if words.flag("fix-layout") and words.flag("force"):
            raise WordError(
                "fix-layout cannot be combined with force, because it moves no files; omit one "
                "of them"
            )
        body = {"option": next(filter(words.flag, ("fix-layout", "force")), "")}
    answer = session.write("POST", "volumes", name, "rebalance", action, body=body)
    hint = (
        f"\ncheck the progress with: gd2 volume rebalance {name} status"
        if action == "start"
        else ""
    )
    session.show(
        answer,
        lambda job: (
            f"volume rebalance {action}: {name}: success\n{job_text(job, session.paint)}{hint}"
        ),
    )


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


def show_job(session: Session, words: Parsed) -> None:
    session.report("jobs", words.name(0), text=job_text)


def status_cell(status: str) -> Cell:
    return Cell(status, STYLES.get(status, ""))


def job_text(job: dict[str, Any], paint: Paint) -> str:
    """Format a job's progress with the same columns as gluster."""
    what = job["kind"] + (f" {job['option']}" if job["option"] else "")
    lines = [f"{what} of volume {job['volume']}: {job['status']}", f"ID: {job['id']}"]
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
            part.get("note", ""),
        ]
        for part in job["parts"]
    ]
    return "\n".join(lines) + "\n" + table(heads, rows, paint)


def clock(seconds: Any) -> str:
    """
    >>> clock(3725)
    '1:02:05'
    """
    whole = int(seconds)
    return f"{whole // 3600}:{whole // 60 % 60:02}:{whole % 60:02}"


REMOVE_USAGE = "VOLUME [replica N] BRICK... start|stop|status|commit|force [accept-loss]"
REBALANCE_USAGE = "VOLUME [fix-layout] start [force] | stop | status"
COMMANDS = {
    "add-brick": Spec(
        Grammar(
            "VOLUME [replica N [arbiter 1]] BRICK... [force] | VOLUME size SIZE [distribute N]",
            names=("VOLUME",),
            words=(
                Word("size", "text"),
                Word("distribute", "count"),
                Word("replica", "count"),
                Word("arbiter", "count", after="replica", example="replica 3 arbiter 1"),
                Word("force"),
                *(Word(flag, flag_only=True) for flag in FLAGS),
            ),
            rest="BRICK",
            rest_check=brick_problem,
        ),
        "Add bricks to a volume.\n\n"
        "By default the bricks form new replica or disperse sets, which adds capacity. With a "
        "higher replica count, they become additional copies in every set, and self-heal fills "
        "them.\n\n"
        "With size instead of bricks, new sets are placed automatically on devices (see `gd2 "
        "device`).",
        add_brick,
    ),
    "remove-brick": Spec(
        Grammar(
            REMOVE_USAGE,
            names=("VOLUME",),
            words=(
                Word("replica", "count"),
                *(Word(a) for a in REMOVE_ACTIONS),
                Word("accept-loss"),
            ),
            rest="BRICK",
            rest_check=brick_problem,
        ),
        "Remove bricks from a volume.\n\n"
        "Use start to migrate their files to the other bricks, status to follow the migration, "
        "and commit to remove the bricks once it has finished. Use stop to cancel the "
        "removal.\n\n"
        "With force, the bricks are removed immediately, and files that exist only on them "
        "disappear from the volume. Reducing the replica count requires force and migrates no "
        "data.\n\n" + ACCEPT_LOSS,
        remove_brick,
    ),
    "rebalance": Spec(
        Grammar(
            REBALANCE_USAGE,
            names=("VOLUME",),
            words=(Word("fix-layout"), *(Word(a) for a in REBALANCE_ACTIONS), Word("force")),
        ),
        "Redistribute files over the bricks of a volume, typically after add-brick.\n\n"
        "With fix-layout, no files are moved, but new files can be stored on the new bricks. "
        "With force, files are moved even to bricks that have less free space.",
        rebalance,
    ),
    "list": Spec(
        Grammar(""), "List the latest rebalance or remove-brick job of each volume.", list_jobs
    ),
    "show": Spec(
        Grammar("JOB", names=("JOB",)), "Show the progress of a job on each of its peers.", show_job
    ),
}
