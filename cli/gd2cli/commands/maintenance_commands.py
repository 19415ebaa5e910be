"""gd2 peer ok-to-stop and gd2 peer maintenance, and the question before a brick is taken away.

The daemons do all the work. These commands only send a request and watch, so they can be
interrupted and repeated at any time.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any

from gd2cli.output.progress import LINE_EVERY_S
from gd2cli.output.tables import Paint
from gd2cli.problems import Problem, clean
from gd2cli.spec import Spec
from gd2cli.times import ago, parse_duration
from gd2cli.words import Grammar, Parsed, Word, WordError, action

if TYPE_CHECKING:
    from gd2cli.session import Session
    from gd2cli.transport.client import Response

POLL_S, POLL_MAX_S = 0.2, 5.0
LINES_MAX = 6
HAND_OVER_S = 120
WAIT_S = 24 * 3600
STUCK_S = 300.0
"""How long `exit --wait` tolerates a problem that waiting does not fix, such as an offline peer."""
STATES = {
    "none": "is not in maintenance",
    "entering": "is entering maintenance",
    "active": "is in maintenance and can be stopped",
    "healing": "has left maintenance and is being healed",
}


def ok_to_stop(session: Session, words: Parsed) -> None:
    peers = (*words.names, *words.rest)
    for answer in _verdicts(session, peers, words, time.monotonic() + _wait_s(words)):
        if answer.data["ok"] or not answer.data["waiting-helps"]:
            break
    session.show(answer, lambda verdict: verdict_text(", ".join(peers), verdict, session.paint))
    if not answer.data["ok"]:
        raise Problem(f"{', '.join(peers)} cannot be stopped now")


def verdict_text(peers: str, verdict: dict[str, Any], paint: Paint) -> str:
    answer = paint("good", "yes") if verdict["ok"] else paint("bad", "no")
    lines = [f"ok to stop {peers}: {answer}"]
    for obstacle in verdict["obstacles"]:
        prospect = "This is temporary, so try again later. " if obstacle["waiting-helps"] else ""
        label = "warning: " if obstacle["acceptable"] else ""
        lines += [f"  {label}{clean(obstacle['what'])}", f"    {prospect}{clean(obstacle['do'])}"]
    for warning in verdict["warnings"]:
        lines.append(
            f"  {'accepted' if warning['acceptable'] else 'note'}: {clean(warning['what'])}"
        )
        lines += [] if warning["acceptable"] else [f"    {clean(warning['do'])}"]
    return "\n".join(lines)


def maintenance(session: Session, words: Parsed) -> None:
    verb, more = action(words.rest or ("status",), ("enter", "exit", "status"))
    allowed = {"enter": words.values.keys(), "exit": {"wait", "for"}}.get(verb, set())
    if wrong := [*more, *sorted(words.values.keys() - allowed)]:
        raise WordError(f"{wrong[0]!r} cannot be used with {verb}")
    run = {"enter": _enter, "exit": _exit, "status": _status}[verb]
    session.show(run(session, words.name(0), words), status_text)


def status_text(info: dict[str, Any]) -> str:
    state = STATES[info["state"]]
    if info["state"] == "none" and not info["pending"]:
        state = "is in service and fully healed"
    elif info["since"]:
        state += f" (maintenance began {ago(info['since'], time.time())} ago)"
    pending = (f"  {clean(item['what'])}. {item['do']}".rstrip() for item in info["pending"])
    return "\n".join([f"peer {info['name']} {state}", *pending])


def _status(session: Session, peer: str, _: Parsed) -> Response:
    return session.get("peers", peer, "maintenance")


def _enter(session: Session, peer: str, words: Parsed) -> Response:
    if words.flag("force"):
        session.confirm(f"Peer {peer} will be taken out of service even if volumes go offline.")
    _claim(session, peer, words)
    for answer in _watch(session, peer, time.monotonic() + HAND_OVER_S):
        if answer.data["state"] == "active":
            return answer
        if answer.data["state"] != "entering":
            raise Problem(
                f"someone else has ended the maintenance of peer {peer}; see `gd2 events` for who "
                "did, and do not stop the peer until it is in maintenance again"
            )
    raise Problem(
        f"peer {peer} is in maintenance, but cannot be stopped yet: {_pending(answer)}",
        hint=f"watch `gd2 peer maintenance {peer} status`, or give up with `gd2 peer maintenance "
        f"{peer} exit`",
    )


def _claim(session: Session, peer: str, words: Parsed) -> None:
    """Send the request. With `wait`, repeat it for as long as waiting helps."""
    body = {"accept": _accepted(words), **words.given("keep-bricks"), **words.given("force")}
    deadline = time.monotonic() + _wait_s(words)
    while True:
        try:
            session.write("POST", "peers", peer, "maintenance", "enter", body=body)
            return
        except Problem as problem:
            if problem.code != "not-ok-to-stop" or time.monotonic() >= deadline:
                raise
            for answer in _verdicts(session, (peer,), words, deadline):
                if answer.data["ok"]:
                    break
                if not answer.data["waiting-helps"]:
                    deadline = 0.0  # The next refusal gives the current reason.
                    break


def _exit(session: Session, peer: str, words: Parsed) -> Response:
    wait_s = _wait_s(words)
    session.write("POST", "peers", peer, "maintenance", "exit", body={})
    hopeful_at = time.monotonic()
    for answer in _watch(session, peer, time.monotonic() + wait_s):
        state, pending = answer.data["state"], answer.data["pending"]
        if not wait_s or (state == "none" and not pending):
            return answer
        if state in ("entering", "active"):
            raise Problem(
                f"someone else has put peer {peer} into maintenance again; ask them before you "
                "end it (`gd2 events` shows who it was)"
            )
        needs_repair = any(item.get("stale") or item.get("disk-failed") for item in pending)
        if all(item["waiting-helps"] for item in pending):
            hopeful_at = time.monotonic()
        elif time.monotonic() - hopeful_at > STUCK_S or needs_repair:
            break
    advice = "".join(f"{do} " for do in sorted({item["do"] for item in pending} - {""}))
    raise Problem(
        f"peer {peer} has left maintenance, but is not healed yet: {_pending(answer)}",
        hint=f"{advice}Healing continues in the background. Repeat the command to keep waiting.",
    )


def _watch(session: Session, peer: str, deadline: float) -> Iterator[Response]:
    return _poll(lambda: session.get("peers", peer, "maintenance"), "pending", deadline)


def _verdicts(
    session: Session, peers: Sequence[str], words: Parsed, deadline: float
) -> Iterator[Response]:
    query = {
        "also": ",".join(peers[1:]),
        "accept": ",".join(_accepted(words)),
        "keep-bricks": "true" if words.flag("keep-bricks") else "",
    }
    query = {name: value for name, value in query.items() if value}
    return _poll(
        lambda: session.get("peers", peers[0], "ok-to-stop", query=query), "obstacles", deadline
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
    return "; ".join(item["what"] for item in answer.data["pending"]) or "the last check is pending"


def _accepted(words: Parsed) -> list[str]:
    return [name for name in words.text("accept").split(",") if name]


def _wait_s(words: Parsed) -> int:
    if words.text("for"):
        return parse_duration("for", words.text("for"))
    return WAIT_S if words.flag("wait") else 0


def confirm_outage(session: Session, volume: str, bricks: Sequence[str], replica: int = 0) -> None:
    """Ask before bricks are taken away if the volume cannot spare them.

    With -y there is no question, and the daemon's answer to the command carries a warning.
    """
    if session.settings.script:
        return
    query = {"bricks": "\n".join(bricks), **({"replica": str(replica)} if replica else {})}
    try:
        found = session.get("volumes", volume, "ok-to-stop", query=query).data["obstacles"]
    except Problem:
        return  # An older daemon lacks the route. Other errors recur in the command itself.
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
            "PEER... [accept VOLUME[,VOLUME...]] [keep-bricks] [--wait [for TIME]]",
            names=("PEER",),
            rest="PEER",
            words=(*CHECK, *WAIT),
        ),
        "Check whether the peers can be stopped together without an outage. The exit code is 0 "
        "for yes and 1 for no.\n\n"
        "The answer is no if a volume without redundancy would go offline, unless you name that "
        "volume after accept. With keep-bricks, the check assumes that only the daemons stop. "
        "With --wait, the check is repeated for as long as the obstacles are temporary.",
        ok_to_stop,
        examples=("gd2 peer ok-to-stop node2", "gd2 peer ok-to-stop node2 --wait for 30m"),
    ),
    "maintenance": Spec(
        Grammar(
            "PEER enter [accept VOLUME[,VOLUME...]] [keep-bricks] [force] [--wait [for TIME]] | "
            "PEER exit [--wait [for TIME]] | PEER [status]",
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
        "returns when the peer is fully healed.",
        maintenance,
        examples=("gd2 peer maintenance node2 enter", "gd2 peer maintenance node2 exit --wait"),
    ),
}
