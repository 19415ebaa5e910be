"""The forms of `gd2 cluster recover` that talk to a running daemon: show, begin and keep."""

from typing import Any

from gd2cli.output.progress import progress
from gd2cli.problems import CONFLICT, NoPeerAnswered, Problem, clean
from gd2cli.session import Session
from gd2cli.transport.client import Response


def first_peer(session: Session) -> Session:
    """Return a session that never moves on to another peer, which would recover the pool there."""
    first = session.settings.endpoints[0]
    same = (e for e in session.settings.endpoints if (e.host, e.port) == (first.host, first.port))
    return Session(session.settings._replace(endpoints=tuple(same)), session.what)


def assessment(session: Session) -> Response:
    return _get(session, "cluster", "recovery")


def _get(session: Session, *path: str) -> Response:
    """Read without the warning that the peer has no quorum, which is why the command was run."""
    with progress(session.what):
        return session.client.get(*path)


def needs_files(problem: Problem) -> bool:
    """Return whether no daemon could answer, so that the command must work on the files."""
    return isinstance(problem, NoPeerAnswered) or problem.code == "no-such-route"


def show(session: Session, answer: Response) -> None:
    session.show(answer, _assessment_text)


def begin(session: Session, answer: Response) -> None:
    found = answer.data
    if found["refusal"]:
        raise Problem(found["refusal"], exit_code=CONFLICT, hint="nothing was changed")
    if found["needed"]:
        session.confirm(_warning(found))
        answer = session.write("POST", "cluster", "recovery", body={"peer-id": found["peer"]})
    session.show(answer, _recovered_text)


def keep(session: Session, peer: str) -> None:
    if not session.settings.script:
        session.confirm(_choice_text(_get(session, "cluster", "histories", peer).data))
    answer = session.write("POST", "cluster", "histories", peer, "keep")
    session.show(answer, _chosen_text if session.settings.script else _kept_text)


def _assessment_text(found: dict[str, Any]) -> str:
    verdict = "possible with `gd2 cluster recover begin`" if found["needed"] else "not needed"
    if found.get("warning"):
        verdict = f"not advised. {found['warning']}"
    rows = (
        ("Peer", f"{found['name']} ({found['peer']})"),
        ("Pool", found["pool"]),
        ("Term", found["term"]),
        ("Index", found["index"]),
        ("Revision", found["revision"]),
        ("Offline", ", ".join(found["unreachable"]) or "none"),
        ("Recovery", f"refused: {found['refusal']}" if found["refusal"] else verdict),
    )
    lines = [f"{label + ':':<11}{clean(str(value))}" for label, value in rows]
    return "\n".join(lines if found["refusal"] else [*lines, clean(found["explanation"])])


def _warning(found: dict[str, Any]) -> str:
    name, others = clean(found["name"]), clean(", ".join(found["unreachable"]))
    caution = clean(found.get("warning", "")) or (
        f"Continue only if these peers are really down, and not just cut off: {others}."
    )
    return (
        f"Peer {name} will become the only voter of the pool.\n{clean(found['explanation'])}\n"
        f"{caution}"
    )


def _recovered_text(found: dict[str, Any]) -> str:
    name, explanation = clean(found["name"]), clean(found["explanation"])
    if not found["needed"]:
        return f"No recovery is needed. Peer {name} already accepts changes.\n{explanation}"
    return (
        f"Peer {name} is now the only voter, and the pool accepts changes again.\n{explanation}\n"
        "The other peers rejoin on their own when they return. If one is lost for good, "
        "`gd2 health` shows how to replace it or continue without it."
    )


def _choice_text(choice: dict[str, Any]) -> str:
    lines = []
    for loser in choice["discarded"]:
        lines.append(f"Peer {clean(loser['peer'])} gives up its history. On that peer:")
        lines += [f"  {clean(change)}" for change in loser["changes"]] or ["  nothing changes"]
    lines += [
        f"Peer {clean(name)} has diverged and is offline. Repeat the command when it returns."
        for name in choice["unreachable"]
    ]
    return "\n".join(lines) or "No peer that is online gives up any change."


def _kept_text(choice: dict[str, Any]) -> str:
    return f"The pool continues with the history of peer {clean(choice['kept'])}."


def _chosen_text(choice: dict[str, Any]) -> str:
    return f"{_choice_text(choice)}\n{_kept_text(choice)}"
