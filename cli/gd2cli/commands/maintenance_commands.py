"""gd2 peer ok-to-stop and gd2 peer maintenance, and the question before a brick is taken away.

The daemons do all the work. These commands only send a request and watch, so they can be
interrupted and repeated at any time.
"""

import shlex
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from gd2cli.output.health_text import more
from gd2cli.output.progress import LINE_EVERY_S
from gd2cli.output.tables import Paint
from gd2cli.peer_selection import ZONE, PeerSelection, select_peers
from gd2cli.problems import Problem, clean
from gd2cli.spec import Spec
from gd2cli.times import ago, parse_duration
from gd2cli.words import Grammar, Parsed, Word, WordError, action
lazy from gd2cli.session import Session
lazy from gd2cli.transport.client import Response

POLL_S, POLL_MAX_S = 0.2, 5.0
LINES_MAX = 6
ITEMS_MAX = 30
"""A large zone can have thousands of obstacles, of which --json shows all."""
ACTIONS = ("enter", "exit", "status")
HAND_OVER_S = 120
WAIT_S = 24 * 3600
STUCK_S = 300.0
"""How long `exit --wait` tolerates a problem that waiting does not fix, such as an offline peer."""
STATES = {
    "none": "is not in maintenance",
    "partial": "is partly in maintenance",
    "entering": "is entering maintenance",
    "active": "is in maintenance and can be stopped",
    "healing": "has left maintenance and is being healed",
}


def ok_to_stop(session: Session, words: Parsed) -> None:
    chosen, _ = select_peers(words)
    for answer in _verdicts(session, chosen, words, time.monotonic() + _wait_s(words)):
        if answer.data["ok"] or not answer.data["waiting-helps"]:
            break
    names = str(chosen) if chosen.zone else ", ".join(chosen.peers)
    session.show(answer, lambda verdict: verdict_text(names, verdict, session.paint))
    if not answer.data["ok"]:
        raise Problem(f"{names} cannot be stopped now")


def verdict_text(peers: str, verdict: dict[str, Any], paint: Paint) -> str:
    answer = paint("good", "yes") if verdict["ok"] else paint("bad", "no")
    lines = [f"ok to stop {peers}: {answer}"]
    for obstacle in verdict["obstacles"][:ITEMS_MAX]:
        prospect = "This is temporary, so try again later. " if obstacle["waiting-helps"] else ""
        label = "warning: " if obstacle["acceptable"] else ""
        lines += [f"  {label}{clean(obstacle['what'])}", f"    {prospect}{clean(obstacle['do'])}"]
    lines += more(len(verdict["obstacles"]) - ITEMS_MAX, "  ")
    for warning in verdict["warnings"][:ITEMS_MAX]:
        lines.append(
            f"  {'accepted' if warning['acceptable'] else 'note'}: {clean(warning['what'])}"
        )
        lines += [] if warning["acceptable"] else [f"    {clean(warning['do'])}"]
    lines += more(len(verdict["warnings"]) - ITEMS_MAX, "  ")
    return "\n".join(lines)


def maintenance(session: Session, words: Parsed) -> None:
    chosen, verb = select_peers(words, ACTIONS)
    if len(chosen.peers) > 1:
        word, _ = action(chosen.peers[1:], ACTIONS)
        raise WordError(f"{words.rest[1]!r} cannot be used with {word}")
    verb = verb or "status"
    allowed = {"enter": words.values.keys(), "exit": {"wait", "for"}}.get(verb, set())
    if wrong := sorted(words.values.keys() - allowed):
        raise WordError(f"{wrong[0]!r} cannot be used with {verb}")
    run = {"enter": _enter, "exit": _exit, "status": _status}[verb]
    noun = "zone" if chosen.zone else "peer"
    session.show(run(session, chosen, words), lambda info: status_text(info, noun))


def status_text(info: dict[str, Any], noun: str = "peer") -> str:
    state = STATES[info["state"]]
    if info["state"] == "none" and not info["pending"]:
        state = "is in service and fully healed"
    elif info["since"]:
        state += f" (maintenance began {ago(info['since'], time.time())} ago)"
    lines = [f"{noun} {clean(info['name'])} {state}"]
    for item in info["pending"][:ITEMS_MAX]:
        lines.append(f"  {clean(item['what'])}. {item['do']}".rstrip())
    return "\n".join([*lines, *more(len(info["pending"]) - ITEMS_MAX, "  ")])


def _path(chosen: PeerSelection) -> tuple[str, str]:
    return ("zones", chosen.zone) if chosen.zone else ("peers", chosen.peers[0])


def _status(session: Session, chosen: PeerSelection, _: Parsed) -> Response:
    return session.get(*_path(chosen), "maintenance")


def _enter(session: Session, chosen: PeerSelection, words: Parsed) -> Response:
    if words.flag("force"):
        subject = f"Zone {chosen.zone}" if chosen.zone else f"Peer {chosen.peers[0]}"
        session.confirm(f"{subject} will be taken out of service even if volumes go offline.")
    _claim(session, chosen, words)
    for answer in _watch(session, chosen, time.monotonic() + HAND_OVER_S):
        if answer.data["state"] == "active":
            return answer
        if answer.data["state"] != "entering":
            raise Problem(
                f"someone else has ended the maintenance of {chosen}; see `gd2 events` for who "
                "did, and do not stop it until it is in maintenance again"
            )
    names = (ZONE, chosen.zone) if chosen.zone else chosen.peers
    command = f"gd2 peer maintenance {shlex.join(names)}"
    raise Problem(
        f"{chosen} is in maintenance, but cannot be stopped yet: {_pending(answer)}",
        hint=f"watch `{command} status`, or give up with `{command} exit`",
    )


def _claim(session: Session, chosen: PeerSelection, words: Parsed) -> None:
    """Send the request. With `wait`, repeat it for as long as waiting helps."""
    body = {"accept": _accepted(words), **words.given("keep-bricks"), **words.given("force")}
    deadline = time.monotonic() + _wait_s(words)
    while True:
        try:
            session.write("POST", *_path(chosen), "maintenance", "enter", body=body)
            return
        except Problem as problem:
            if problem.code != "not-ok-to-stop" or time.monotonic() >= deadline:
                raise
            for answer in _verdicts(session, chosen, words, deadline):
                if answer.data["ok"]:
                    break
                if not answer.data["waiting-helps"]:
                    deadline = 0.0  # The next refusal gives the current reason.
                    break


def _exit(session: Session, chosen: PeerSelection, words: Parsed) -> Response:
    wait_s = _wait_s(words)
    session.write("POST", *_path(chosen), "maintenance", "exit", body={})
    hopeful_at = time.monotonic()
    for answer in _watch(session, chosen, time.monotonic() + wait_s):
        state, pending = answer.data["state"], answer.data["pending"]
        if not wait_s or (state == "none" and not pending):
            return answer
        if state in ("partial", "entering", "active"):
            subject = f"a peer of {chosen}" if state == "partial" else chosen
            raise Problem(
                f"someone else has put {subject} into maintenance again; ask them before you "
                "end it (`gd2 events` shows who it was)"
            )
        needs_repair = any(item.get("stale") or item.get("disk-failed") for item in pending)
        if all(item["waiting-helps"] for item in pending):
            hopeful_at = time.monotonic()
        elif time.monotonic() - hopeful_at > STUCK_S or needs_repair:
            break
    advice = "".join(f"{do} " for do in sorted({item["do"] for item in pending} - {""})[:ITEMS_MAX])
    raise Problem(
        f"{chosen} has left maintenance, but is not healed yet: {_pending(answer)}",
        hint=f"{advice}Healing continues in the background. Repeat the command to keep waiting.",
    )


def _watch(session: Session, chosen: PeerSelection, deadline: float) -> Iterator[Response]:
    return _poll(lambda: session.get(*_path(chosen), "maintenance"), "pending", deadline)


def _verdicts(
    session: Session, chosen: PeerSelection, words: Parsed, deadline: float
) -> Iterator[Response]:
    query = {
        "also": ",".join(chosen.peers[1:]),
        "accept": ",".join(_accepted(words)),
        "keep-bricks": "true" if words.flag("keep-bricks") else "",
    }
    query = {name: value for name, value in query.items() if value}
    return _poll(
        lambda: session.get(*_path(chosen), "ok-to-stop", query=query), "obstacles", deadline
    )


def _poll(get: Callable[[], Response], field: str, deadline: float) -> Iterator[Response]:
    """Yield answers until the deadline, at least one.

    What is new in `field` is printed to stderr, at most every LINE_EVERY_S.
    """
    shown: list[str] = []
    interval_s, quiet_until = POLL_S, 0.0
    while True:
        yield (answer := get())
        if time.monotonic() >= deadline:
            return
        lines = _shortened([clean(item["what"]) for item in answer.data[field]])
        if time.monotonic() >= quiet_until:
            for line in (line for line in lines if line not in shown):
                print(f"waiting: {line}", file=sys.stderr, flush=True)
                quiet_until = time.monotonic() + LINE_EVERY_S
            shown = lines
        time.sleep(interval_s)
        interval_s = min(POLL_MAX_S, interval_s * 1.1)


def _shortened(lines: list[str]) -> list[str]:
    """Reduce a long list to one line, because a peer with many volumes would fill the screen.

    >>> _shortened(["a", "b"]), _shortened(list("abcdefg"))
    (['a', 'b'], ['a (and 6 more)'])
    """
    return lines if len(lines) <= LINES_MAX else [f"{lines[0]} (and {len(lines) - 1} more)"]


def _pending(answer: Response) -> str:
    lines = _shortened([item["what"] for item in answer.data["pending"]])
    return "; ".join(lines) or "the last check is pending"


def _accepted(words: Parsed) -> list[str]:
    return [name for name in words.text("accept").split(",") if name]


def _wait_s(words: Parsed) -> int:
    if words.text("for"):
        return parse_duration("for", words.text("for"))
    return WAIT_S if words.flag("wait") else 0


def confirm_outage(session: Session, volume: str, bricks: Sequence[str], replica: int = 0) -> None:
    """Ask before bricks are taken away if the volume cannot spare them.

    With -y there is no question, and the daemon's answer to the command carries a warning. At a
    terminal, the daemon asks about this together with any other harm.
    """
    if session.settings.script or session.can_ask():
        return
    query = {"bricks": "\n".join(bricks), **({"replica": str(replica)} if replica else {})}
    try:
        found = session.get("volumes", volume, "ok-to-stop", query=query).data["obstacles"]
    except Problem:
        return  # The error recurs in the command itself.
    if found:
        reasons = "".join(f"\n  {clean(obstacle['what'])}" for obstacle in found)
        session.confirm(f"Clients may lose access to volume {volume}:{reasons}")


WAIT = (
    Word("wait", help="Wait until the peer can be stopped or, after exit, until it is healed."),
    Word(
        "for",
        "text",
        after="wait",
        example="--wait for 30m",
        help="How long to wait, such as 30m or 2h.",
    ),
)
CHECK = (
    Word("accept", "text", help="Volumes without redundancy that may go offline."),
    Word("keep-bricks", help="Only the daemon stops, and the bricks keep running."),
)

COMMANDS = {
    "ok-to-stop": Spec(
        Grammar(
            "(PEER... | zone ZONE) [accept VOLUME[,VOLUME...]] [keep-bricks] [--wait [for TIME]]",
            names=("PEER",),
            rest="PEER",
            words=(*CHECK, *WAIT),
        ),
        "Check whether the peers, or all peers of a zone, can be stopped together without an "
        "outage. The exit code is 0 for yes and 1 for no.\n\n"
        "The answer is no if a volume without redundancy would go offline, unless you name that "
        "volume after accept. With keep-bricks, the check assumes that only the daemons stop. "
        "With --wait, the check is repeated for as long as the obstacles are temporary.",
        ok_to_stop,
        examples=(
            "gd2 peer ok-to-stop node2",
            "gd2 peer ok-to-stop node2 --wait for 30m",
            "gd2 peer ok-to-stop zone rack2",
        ),
    ),
    "maintenance": Spec(
        Grammar(
            "(PEER | zone ZONE) (enter [accept VOLUME[,VOLUME...]] [keep-bricks] [force] "
            "[--wait [for TIME]] | exit [--wait [for TIME]] | [status])",
            names=("PEER",),
            rest="ACTION",
            words=(
                *CHECK,
                Word("force", help="Enter maintenance even if that causes an outage."),
                *WAIT,
            ),
        ),
        "Take a peer out of service for a reboot or a repair, and bring it back.\n\n"
        "`enter` runs the checks of ok-to-stop, hands over leadership and stops the peer's "
        "bricks. When it returns, the peer can be switched off. With force, it ignores the "
        "checks.\n\n"
        "`exit` starts the bricks again. With --wait, it shows the progress of self-heal and "
        "returns when the peer is fully healed.\n\n"
        "With a zone, either all of its peers enter maintenance or none does.",
        maintenance,
        examples=(
            "gd2 peer maintenance node2 enter",
            "gd2 peer maintenance node2 exit --wait",
            "gd2 peer maintenance zone rack2 enter",
        ),
    ),
}
