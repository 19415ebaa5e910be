"""gd2 transaction: inspect and resolve commands that hang or could not be undone."""

import time
from typing import Any

from gd2cli.output.tables import Cell, Paint, table
from gd2cli.problems import Problem, clean
from gd2cli.spec import Spec
from gd2cli.transport.client import Response
from gd2cli.words import Grammar, Parsed
lazy from gd2cli.session import Session

WAIT_S = 60.0
LOOK_EVERY_S = 0.3
UNDER_WAY = ("preparing", "undoing", "completing")
STYLES = {"stuck": "bad", "failed": "warn", "done": "good"}


def list_all(session: Session, words: Parsed) -> None:
    session.report("transactions", text=list_text)


def show(session: Session, words: Parsed) -> None:
    session.report("transactions", words.name(0), text=info_text)


def resume(session: Session, words: Parsed) -> None:
    session.write("POST", "transactions", words.name(0), "resume")
    end(session, words.name(0))


def abort(session: Session, words: Parsed) -> None:
    session.confirm(
        f"The pool will stop waiting for transaction {words.name(0)} and release its locks. "
        "Anything that cannot be undone now is undone by its peer when that peer returns."
    )
    session.write("POST", "transactions", words.name(0), "abort")
    end(session, words.name(0))


def forget(session: Session, words: Parsed) -> None:
    found = session.get("transactions", words.name(0)).data
    left = "; ".join(
        f"{host(u)}: {clean(u.get('meaning') or u['step'])}" for u in found["left-undone"]
    )
    session.confirm(
        f"The following will no longer be undone and stays as it is: {left or 'nothing is left'}."
    )
    answer = session.write("POST", "transactions", words.name(0), "forget")
    session.show(answer, lambda _: f"transaction forget: {words.name(0)}: success")


def end(session: Session, identity: str) -> None:
    """Wait until the transaction has ended or is stuck, and show its state."""
    deadline = time.monotonic() + (session.settings.timeout_s or WAIT_S)
    while (answer := session.get("transactions", identity)).data["phase"] in UNDER_WAY:
        if time.monotonic() >= deadline:
            raise Problem(
                f"transaction {identity} is still {answer.data['phase']}",
                hint=f"check again later with: gd2 transaction show {identity}",
            )
        time.sleep(LOOK_EVERY_S)
    session.show(answer, lambda found: info_text(found, session.paint))
    if answer.data["phase"] == "stuck":
        raise still_stuck(answer)


def still_stuck(answer: Response) -> Problem:
    return Problem(
        f"transaction {answer.data['id']} is stuck again",
        hint="it will not finish automatically; fix the failures listed above and resume it "
        f"again, or run: gd2 transaction abort {answer.data['id']}",
    )


def list_text(found: list[dict[str, Any]], paint: Paint) -> str:
    if not found:
        return "No transactions: all commands have finished."
    rows = [
        [t["id"], t["command"], phase_cell(t), age(t["started"]), ", ".join(t["locks"]), trouble(t)]
        for t in found
    ]
    return table(["ID", "Command", "Phase", "Age", "Locks", "Trouble"], rows, paint)


def info_text(found: dict[str, Any], paint: Paint) -> str:
    phase = phase_cell(found)
    lines = [
        f"Transaction: {clean(found['id'])}",
        f"Command:     {clean(found['command'])}",
        f"Phase:       {paint(phase.style, clean(phase))}",
        *([f"Begun:       {age(found['started'])} ago"] if found["started"] else []),
        *(f"{label}{clean(text)}" for label, text in labelled(found) if text),
    ]
    for problem in found["problems"]:
        lines += [f"  {clean(problem['step'])} on {host(problem)}: {clean(problem['error'])}"]
    if found["left-undone"]:
        lines += ["Still to be undone by each peer when it is back online:"]
        lines += [
            f"  {host(u)}: {clean(u.get('meaning') or u['step'])} ({clean(u['error'])})"
            for u in found["left-undone"]
        ]
        lines += [
            "If that will never be possible (the disk is gone), run: gd2 transaction forget "
            f"{clean(found['id'])}"
        ]
    if found["phase"] == "stuck":
        identity = clean(found["id"])
        lines += [
            f"What to do: fix that peer and run `gd2 transaction resume {identity}`. "
            f"Alternatively, `gd2 transaction abort {identity}` releases the locks and leaves the "
            "undo to the peer."
        ]
    return "\n".join(lines)


def labelled(found: dict[str, Any]) -> list[tuple[str, str]]:
    return [
        (
            "Asked by:    ",
            f"{found['user']}, request {found['request-id']}" if found["request-id"] else "",
        ),
        ("Locks:       ", ", ".join(found["locks"])),
        *(("Progress:    ", walk["progress"]) for walk in found.get("walks", ())),
        ("Why:         ", found["error"]),
        ("Aborted:     ", "by an administrator" if found["giving-up"] else ""),
    ]


def phase_cell(found: dict[str, Any]) -> Cell:
    return Cell(found["phase"], STYLES.get(found["phase"], ""))


def trouble(found: dict[str, Any]) -> str:
    if found.get("undecided"):
        return "not stored yet, and may still take effect; see gd2 health"
    if found["problems"]:
        return str(found["problems"][0]["error"])
    if found["left-undone"]:
        return "to be undone by " + ", ".join(sorted({host(u) for u in found["left-undone"]}))
    running = (walk["progress"] for walk in found.get("walks", ()) if not walk["ended"])
    return str(found["error"] or next(running, ""))


def host(place: dict[str, Any]) -> str:
    """Return the peer's name, or its id if the name is unknown."""
    return clean(place.get("host") or place["peer"])


def age(started: float) -> str:
    """Format the time since `started`. It is approximate, because it compares two machines'
    clocks.
    """
    return f"{max(0, round(time.time() - started))} s" if started else "?"


ID = ("ID",)
COMMANDS = {
    "list": Spec(
        Grammar(""),
        "List unfinished commands, and commands that a peer still has to undo.",
        list_all,
        examples=("gd2 transaction list",),
    ),
    "show": Spec(
        Grammar("ID", names=ID),
        "Show the phase of a command, the locks that it holds and any errors.",
        show,
        examples=("gd2 transaction show 4b1f0c2a-8d3e-4f57-9a60-c2e17d5b8f34",),
    ),
    "resume": Spec(
        Grammar("ID", names=ID),
        "Try again to undo a failed command that is stuck, and show the result.",
        resume,
        examples=("gd2 transaction resume 4b1f0c2a-8d3e-4f57-9a60-c2e17d5b8f34",),
    ),
    "abort": Spec(
        Grammar("ID", names=ID),
        "Stop waiting for a command's dead peers or its walk of a brick, and release its locks.\n\n"
        "Anything that cannot be undone now is recorded, and its peer undoes it when it returns. "
        "A command that is already committed stays committed.",
        abort,
        examples=("gd2 transaction abort 4b1f0c2a-8d3e-4f57-9a60-c2e17d5b8f34",),
    ),
    "forget": Spec(
        Grammar("ID", names=ID),
        "Cancel the cleanup that peers still have to do for a failed or aborted command.\n\n"
        "Use this command if the disk or the peer will never return. Whatever was not undone "
        "stays as it is.",
        forget,
        examples=("gd2 transaction forget 4b1f0c2a-8d3e-4f57-9a60-c2e17d5b8f34",),
    ),
}
