"""gd2 peer drain: preview, start, follow and cancel the drain of some peers or a zone.

The leader moves the bricks, so the wait can be interrupted and repeated at any time.
"""

import shlex
import time
from typing import Any

from gd2cli.commands.waiting import Poll
from gd2cli.output import drain_text
from gd2cli.output.progress import Bar
from gd2cli.peer_selection import PeerSelection, select_peers
from gd2cli.problems import Problem
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, Word, WordError
lazy from gd2cli.session import Session
lazy from gd2cli.transport.client import Response

STATUS, CANCEL = "status", "cancel"
EVERYONE = PeerSelection()
PATIENCE_S = {"blocked": 10.0, "waiting": 300.0}
"""How long --wait tolerates these states. The leader looks at a brick again every five seconds."""
WARNINGS = frozenset({"open-files", "warning"})
HELD_S = 45.0
"""The leader looks at a brick that a warning holds up only every 30 seconds."""


def drain(session: Session, words: Parsed) -> None:
    selection, action = select_peers(words, actions=(STATUS, CANCEL))
    if selection.peers == (STATUS,) and not action:
        selection, action = EVERYONE, STATUS
    if selection.peers == (CANCEL,) and not action:
        raise WordError("name the peers whose drain is to end", "gd2 peer drain PEER cancel")
    for word in ("accept", "to", "mount-point"):
        if action and words.text(word):
            raise WordError(f"{word} cannot be used with {action}")
    if action == CANCEL and words.flag("wait"):
        raise WordError("--wait cannot be used with cancel")
    if action == CANCEL:
        answer = session.write("POST", "drain", "cancel", body=selection.body())
        text = f"peer drain: success: the drain of {selection} is cancelled; no brick moves back"
        session.show(answer, lambda _: text)
        return
    if action == STATUS or _start(session, selection, words):
        _report(session, selection, wait=words.flag("wait"))


def _query(selection: PeerSelection) -> dict[str, str]:
    query = {"peers": ",".join(selection.peers), "zone": selection.zone}
    return {name: value for name, value in query.items() if value}


def _start(session: Session, selection: PeerSelection, words: Parsed) -> bool:
    """Show the preview, ask, and order the drain. Return False for a dry run."""
    accept = [name for name in words.text("accept").split(",") if name]
    body = {**selection.body(), "accept": accept}
    query = _query(selection) | ({"accept": ",".join(accept)} if accept else {})
    if target := words.text("to"):
        body["to"] = target
        query["to"] = target
    if mount_points := words.text("mount-point"):
        body["mount-points"] = mount_points.split(",")
        query["mount-points"] = mount_points
    session.client.preview("POST", "drain", body=body)  # Nobody should confirm in vain.
    answer = session.get("drain", "preview", query=query)

    def text(preview: dict[str, Any]) -> str:
        return drain_text.preview_text(str(selection), preview, session.paint)

    if session.settings.dry_run:
        session.show(answer, lambda preview: f"{text(preview)}\n\ndry run: nothing was changed")
        return False
    question = text(answer.data)
    if accept:
        question += "\n\nFiles that are open in the accepted volumes can lose changes."
    session.confirm(question)
    session.write("POST", "drain", body=body)
    if session.settings.script:  # It has not seen the question.
        held = (s["what"] for s in answer.data["stays"] if s["reason"] in WARNINGS)
        session.warn((*drain_text.notes(answer.data), *held))
    return True


def _report(session: Session, selection: PeerSelection, *, wait: bool) -> None:
    query = _query(selection)
    if wait:
        answer = until_ended(session, "drain", ("drain",), query)
    else:
        answer = session.get("drain", query=query)
    state = answer.data["state"]

    def text(status: dict[str, Any]) -> str:
        return drain_text.status_text(status, session.paint) + _next_step(selection, status)

    session.show(answer, text)
    if wait and (state == "none" or answer.data["not-drained"]):
        raise Problem(
            "stopped waiting, because a peer has no drain",
            hint="`gd2 events` shows whether someone has cancelled it",
        )
    if wait and state != "done":
        raise Problem(
            "stopped waiting, because the drain makes no progress",
            hint="the drain continues as soon as the causes above are gone",
        )


def _next_step(selection: PeerSelection, status: dict[str, Any]) -> str:
    """Return the line with the command that detaches the peers, once they are empty."""
    if status["state"] != "done" or status["not-drained"]:
        return ""
    peers = status["peers"]
    peer = peers[0]["name"] if len(peers) == 1 else "PEER"
    named = ["zone", selection.zone] if selection.zone else [peer]
    force = [] if all(peer["online"] for peer in peers) else ["force"]
    return f"\nNext: {shlex.join(['gd2', 'peer', 'detach', *named, *force])}"


def until_ended(
    session: Session, what: str, path: tuple[str, ...], query: dict[str, str] | None = None
) -> Response:
    """Return the status once a drain or a move is done, or has stopped making progress."""
    poll = Poll(session)
    state, state_at = "", time.monotonic()
    with Bar() as bar:
        for _ in poll.rounds():
            if (answer := poll.get(*path, query=query)) is None:
                continue
            poll.fine()
            status, now = answer.data, time.monotonic()
            if status.get("not-drained"):
                return answer
            if status["state"] != state:
                state, state_at = status["state"], now
            if state != "moving" and now >= state_at + _patience_s(status):
                return answer
            bar.show(f"{what}: {drain_text.summary(status)}", _fraction(status))
    raise AssertionError


def _patience_s(status: dict[str, Any]) -> float:
    patience_s = PATIENCE_S.get(status["state"], 0.0)
    may_be_outdated = not WARNINGS.isdisjoint(status["staying"])
    return max(patience_s, HELD_S) if may_be_outdated else patience_s


def _fraction(status: dict[str, Any]) -> float:
    full = status["bricks"] - status["left"] - status["filling"]
    partly = sum(work["fraction"] or 0.0 for work in status["refills"])
    return float(full + partly) / max(1, status["bricks"])


COMMANDS = {
    "drain": Spec(
        Grammar(
            "(PEER... | zone ZONE) [accept VOLUME[,VOLUME...]] [--wait] | "
            "PEER to NEWPEER [mount-point PATH[,PATH...]] [accept VOLUME[,VOLUME...]] [--wait] | "
            "(PEER... | zone ZONE) cancel | [PEER... | zone ZONE] status [--wait]",
            names=("PEER",),
            rest="PEER",
            words=(
                Word(
                    "accept",
                    "text",
                    help="Volumes that may move despite warnings such as open files, or `all`.",
                ),
                Word(
                    "to",
                    "text",
                    help="The peer that gets the bricks in directories, at the same paths.",
                ),
                Word(
                    "mount-point",
                    "text",
                    help="Accept new bricks below these mount points, although the old ones are "
                    "below another.",
                ),
                Word(
                    "wait",
                    flag_only=True,
                    help="Show the progress. The exit code is 0 only when the peers are empty and "
                    "the new bricks are full.",
                ),
            ),
        ),
        "Move all bricks off some peers or a zone, so that you can detach them. The peers may be "
        "working or dead.\n\n"
        "The command first shows which bricks move, and what stays until you act. --dry-run shows "
        "only that. Bricks on devices then move in the background, and self-heal fills the new "
        "ones. With `to`, bricks in directories move too, and their old directories are kept.\n\n"
        "A brick waits while its move would endanger open files, and a working one for any harm, "
        "unless accept names the volume. `cancel` stops further moves, and moves nothing back.",
        drain,
        examples=(
            "gd2 peer drain node3 to node4 --wait",
            "gd2 peer drain node7 node8 --dry-run",
            "gd2 peer drain zone rack3 --wait",
            "gd2 peer drain status",
        ),
    ),
}
