"""gd2 georep: replicate a volume to a second site, and fail over to it."""

import sys
import time
from collections.abc import Callable
from functools import partial
from typing import Any

from gd2cli.commands.waiting import Poll
from gd2cli.output import georep_text
from gd2cli.output.progress import progress
from gd2cli.problems import Problem, clean
from gd2cli.spec import Spec
from gd2cli.times import parse_duration
from gd2cli.words import Grammar, Parsed, Word
lazy from gd2cli.session import Session
lazy from gd2cli.transport.client import Response

GEOREP, ONLY = "geo-replication", "-"
POLL_S, RETRY_WAIT_S, CHECK_WAIT_S, SWITCH_WAIT_S = 0.3, 30.0, 60.0, 600.0


def _session_path(words: Parsed) -> tuple[str, ...]:
    return GEOREP, words.name(0), words.name(1) or ONLY


def _volume_path(words: Parsed) -> tuple[str, ...]:
    return "volumes", words.name(0), GEOREP


def _access(words: Parsed) -> dict[str, Any]:
    given = {"port": words.count("port"), "address": words.text("address")}
    return {name: value for name, value in given.items() if value}


def _name(info: dict[str, Any]) -> str:
    return clean(f"{info['master_volume']} -> {info['secondary']}")


def _poll(
    session: Session, path: tuple[str, ...], done: Callable[[Any], bool], timeout_s: float
) -> Response:
    """Return the first answer that is done, or the last one. The daemon does the work regardless."""
    deadline, poll = time.monotonic() + timeout_s, Poll(session)
    with progress(session.what):
        while True:
            if answer := poll.get(*path):
                if done(answer.data) or time.monotonic() >= deadline:
                    return answer
                poll.fine()
            time.sleep(POLL_S)


def invite(session: Session, words: Parsed) -> None:
    body = _access(words) | words.given("force")
    if words.text("valid"):
        body["valid"] = parse_duration("valid", words.text("valid"))
    answer = session.write("POST", *_volume_path(words), "invite", body=body)
    if session.settings.output == "table":
        print(
            f"Volume {clean(words.name(0))} is now read-only. On the primary, run `gd2 georep create "
            f"VOLUME TOKEN` before {clean(answer.data['expires'])}. The token works only once:",
            file=sys.stderr,
        )
    session.show(answer, lambda made: made["token"])


def create(session: Session, words: Parsed) -> None:
    token = sys.stdin.readline() if words.name(1) == "-" else words.name(1)
    body = {"token": token.strip(), "start": not words.flag("no-start")}
    answer = session.write("POST", GEOREP, words.name(0), body=body)
    _report_start(session, words, answer)


def start(session: Session, words: Parsed) -> None:
    body = words.given("force") | words.given("resync")
    _report_start(session, words, session.write("POST", *_session_path(words), "start", body=body))


def _is_decided(info: dict[str, Any], waited_s: float) -> bool:
    """Return whether the check has ended or cannot end. A worker that fails once gets a retry."""
    faulty = all(worker["worker_status"] == "Faulty" for worker in info["workers"])
    return info["content_check"] != "pending" or (faulty and waited_s > RETRY_WAIT_S)


def _report_start(session: Session, words: Parsed, answer: Response) -> None:
    """Wait for the content check, and fail if the session does not work."""
    volume = words.name(0)
    if answer.data["monitor_status"] == "Started" and not words.flag("no-wait"):
        path = (GEOREP, volume, answer.data["remote_volume_id"])
        began = time.monotonic()
        answer = _poll(
            session, path, lambda info: _is_decided(info, time.monotonic() - began), CHECK_WAIT_S
        )
    info = answer.data
    problems = [each for each in info["problems"] if each["code"] != "GEOREP_LAG"]
    if problems and info["content_check"] != "passed":
        raise Problem(
            f"the session is started, but {problems[0]['what']}",
            hint=problems[0]["do"] or f"run `gd2 georep status {volume}`",
        )
    outcome = {
        "": f"created. Start it with: gd2 georep start {volume}",
        "passed": "started. A test file has arrived intact",
    }.get(info["content_check"], f"started. Follow the copy with: gd2 georep status {volume}")
    session.show(answer, lambda _: f"{session.what}: {_name(info)}: {clean(outcome)}")


def change_state(word: str, session: Session, words: Parsed) -> None:
    answer = session.write("POST", *_session_path(words), word, body=words.given("force"))
    state = {"stop": "stopped", "pause": "paused", "resume": "resumed"}[word]
    session.show(answer, lambda info: f"georep {word}: {_name(info)}: {state}")


def delete(session: Session, words: Parsed) -> None:
    warning = "The secondary will keep its files, but will no longer receive changes."
    answer = session.write(
        "DELETE", *_session_path(words), body=words.given("reset-sync-time"), confirm=warning
    )
    session.show(answer, lambda _: f"georep delete: {clean(words.name(0))}: success")


def revoke(session: Session, words: Parsed) -> None:
    session.confirm(
        f"Volume {clean(words.name(0))} will no longer receive changes from its primary."
    )
    answer = session.write("POST", *_volume_path(words), "revoke")
    session.show(answer, lambda _: f"georep revoke: {clean(words.name(0))}: success")


def status(session: Session, words: Parsed) -> None:
    volume = words.name(0)
    found = session.get(*_volume_path(words)) if volume else session.get(f"{GEOREP}-roles")
    roles = [found.data] if volume else found.data
    sessions = session.get(GEOREP, query={"volume": volume} if volume else None).data
    data = {"roles": roles, "sessions": sessions}
    session.show_data(data, lambda found: georep_text.status_text(found, session.paint))


def unsent(session: Session, words: Parsed) -> None:
    session.report(*_session_path(words), "unsent", text=georep_text.unsent_text)


def config(session: Session, words: Parsed) -> None:
    path = (GEOREP, words.name(0), words.text("secondary") or ONLY)
    options = dict(each.split("=", 1) for each in words.rest)
    reset = list(filter(None, words.text("reset").split(",")))
    if not options and not reset:
        session.report(*path, "config", text=georep_text.config_text)
        return
    answer = session.write("POST", *path, "settings", body={"options": options, "reset": reset})
    session.show(answer, lambda info: f"georep config: {_name(info)}: success")


def failover(session: Session, words: Parsed) -> None:
    path, volume = _volume_path(words), clean(words.name(0))
    if words.flag("cancel"):
        answer = session.write("POST", *path, "failover", "cancel", body=words.given("force"))
        session.show(answer, lambda _: f"georep failover: cancelled. Volume {volume} is writable")
        return
    role = session.get(*path).data
    if words.flag("force") or role["role"] == "secondary":
        if words.flag("force") and role["possible_loss"]:
            session.warn((role["possible_loss"],))
            session.confirm(
                f"Volume {volume} will accept writes, and its primary will be locked out."
            )
        answer = session.write("POST", *path, "promote", body=words.given("force"))
        _await_role(session, words, answer, ("promoted", "primary"))
        return
    session.confirm(f"Volume {volume} will become read-only, and its secondary the primary.")
    body = _access(words) | {"secondary": words.name(1) or ONLY}
    _await_role(session, words, session.write("POST", *path, "failover", body=body), ("secondary",))


def _refuse_if_different(session: Session, words: Parsed) -> None:
    """Raise Problem if the daemon has cancelled a planned failover because the sites differ."""
    for problem in session.get(*_session_path(words)).data["problems"]:
        if problem["code"] == "GEOREP_INCOMPLETE":
            raise Problem(
                f"the failover was cancelled and the volume is writable again, because {problem['what']}",
                hint=problem["do"],
            )


def failback(session: Session, words: Parsed) -> None:
    stays = words.flag("stay-secondary")
    session.confirm(
        f"Volume {clean(words.name(0))} will be read-only while it catches up."
        + ("" if stays else " The other site will then become read-only.")
    )
    body = _access(words) | words.given("force") | words.given("stay-secondary")
    body["secondary"] = words.name(1) or ONLY
    answer = session.write("POST", *_volume_path(words), "failback", body=body)
    _await_role(session, words, answer, ("secondary",) if stays else ("primary",))
    if words.flag("force") and not stays and not session.settings.dry_run:
        print(
            f"gd2: {session.what}: a deep check compares the merged sites after the failback. "
            f"Follow it with `gd2 georep check {clean(words.name(0))} status --wait`",
            file=sys.stderr,
        )


def _await_role(session: Session, words: Parsed, answer: Response, wanted: tuple[str, ...]) -> None:
    reported = {""}

    def done(role: dict[str, Any]) -> bool:
        if role["waiting_for"] not in reported:
            reported.add(role["waiting_for"])
            print(f"gd2: {session.what}: waiting: {clean(role['waiting_for'])}", file=sys.stderr)
        return role["role"] in (*wanted, "primary", "none")

    if not words.flag("no-wait") and not session.settings.dry_run:
        answer = _poll(session, _volume_path(words), done, SWITCH_WAIT_S)
        if answer.data["role"] == "primary" and "primary" not in wanted:
            _refuse_if_different(session, words)
        if answer.data["role"] not in wanted:
            raise Problem(
                f"the change of roles has not finished. {georep_text.role_text(answer.data, session.paint)}",
                hint=f"follow it with `gd2 georep status {words.name(0)}`",
            )
    session.show(answer, lambda role: georep_text.role_text(role, session.paint))


def _of_session(usage: str, *words: Word) -> Grammar:
    text = f"VOLUME [SECONDARY] {usage}".strip()
    return Grammar(text, names=("VOLUME",), optional=("SECONDARY",), words=words)


WHICH = "\n\nSECONDARY is HOST::VOLUME. It is needed only if the volume has several sessions."
NO_WAIT = Word("no-wait", help="Return at once. The daemon continues either way.")
PORT = Word("port", "count", help="The port of sshd on this pool's peers (default: 22).")
ADDRESS = Word(
    "address",
    "text",
    example="dr.example.com",
    help="The name of this peer at the other site, if the peers' own names do not work there.",
)
ACCESS = "[port PORT] [address HOST]"

COMMANDS = {
    "invite": Spec(
        Grammar(
            f"VOLUME {ACCESS} [valid DURATION] [force]",
            names=("VOLUME",),
            words=(
                PORT,
                ADDRESS,
                Word(
                    "valid", "text", example="2h", help="How long the token works (default: 15m)."
                ),
                Word("force", help="Accept a volume that has files or already has a primary."),
            ),
        ),
        "Make a volume a read-only secondary, and print a one-time token for its primary.\n\n"
        "Run this at the second site. Its peers need sshd and rsync. The primary logs in as an "
        "unprivileged user that can mount only this volume.",
        invite,
        ("gd2 georep invite backup", "gd2 georep invite backup port 2222 valid 2h"),
    ),
    "create": Spec(
        Grammar(
            "VOLUME TOKEN [no-start] [no-wait]",
            names=("VOLUME", "TOKEN"),
            words=(Word("no-start", help="Create the session without starting it."), NO_WAIT),
        ),
        "Replicate a volume to the secondary that printed the token.\n\n"
        "The session starts, and the command waits up to a minute for a test file to arrive "
        "intact. Give - as TOKEN to read it from standard input.",
        create,
        ("gd2 georep create data georep1.WyJnZDJnZW8t", "gd2 georep create data - no-start"),
    ),
    "status": Spec(
        Grammar("[VOLUME]", optional=("VOLUME",)),
        "Show the state and lag of every brick, and the cause of any fault.\n\n"
        "The lag is the age of the oldest change that has not reached the secondary. On a "
        "secondary, the command shows its primary and how current the copy is.",
        status,
        ("gd2 georep status", "gd2 georep status data"),
    ),
    "start": Spec(
        _of_session(
            "[resync] [force] [no-wait]",
            Word("resync", help="Compare the contents of all files, and copy what differs."),
            Word("force", help="Restart the session if it is running or paused."),
            NO_WAIT,
        ),
        "Start a session, and wait up to a minute for a test file to arrive intact." + WHICH,
        start,
        ("gd2 georep start data", "gd2 georep start data resync force"),
    ),
    "stop": Spec(
        _of_session("[force]", Word("force", help="Succeed even if the session is not running.")),
        "Stop a session. The bricks keep recording changes, and a start sends them." + WHICH,
        partial(change_state, "stop"),
        ("gd2 georep stop data", "gd2 georep stop data site2::backup"),
    ),
    "pause": Spec(
        _of_session("[force]", Word("force", help="Succeed even if the session is paused.")),
        "Suspend a session until it is resumed, for example to free the link." + WHICH,
        partial(change_state, "pause"),
        ("gd2 georep pause data",),
    ),
    "resume": Spec(
        _of_session("[force]", Word("force", help="Succeed even if the session is running.")),
        "Continue a paused session." + WHICH,
        partial(change_state, "resume"),
        ("gd2 georep resume data",),
    ),
    "config": Spec(
        Grammar(
            "VOLUME [NAME=VALUE]... [--reset NAMES] [--secondary SECONDARY]",
            names=("VOLUME",),
            rest="NAME=VALUE",
            rest_check=lambda text: "" if "=" in text else f"{text!r} is not NAME=VALUE",
            words=(
                Word(
                    "reset", "text", flag_only=True, help="Restore these comma-separated settings."
                ),
                Word("secondary", "text", flag_only=True, help="Select one of several sessions."),
            ),
        ),
        "List or change the settings of a session.\n\n"
        "lag-limit is the lag in seconds above which `gd2 health` warns. Most other settings are "
        "gsyncd's own, and changing them restarts the workers.",
        config,
        ("gd2 georep config data", "gd2 georep config data lag-limit=600 sync-jobs=6"),
    ),
    "unsent": Spec(
        _of_session(""),
        "List the changes that have not reached the secondary." + WHICH,
        unsent,
        ("gd2 georep unsent data",),
    ),
    "delete": Spec(
        _of_session(
            "[reset-sync-time]",
            Word("reset-sync-time", help="Make a later session to that volume copy everything."),
        ),
        "Delete a stopped session and withdraw its key. The secondary keeps its files." + WHICH,
        delete,
        ("gd2 georep delete data",),
    ),
    "revoke": Spec(
        Grammar("VOLUME", names=("VOLUME",)),
        "On a secondary, withdraw the primary's access and any unused token.\n\n"
        "The volume keeps its files. It stays read-only until you turn off features.read-only.",
        revoke,
        ("gd2 georep revoke backup",),
    ),
    "failover": Spec(
        _of_session(
            f"[force] [cancel] {ACCESS} [no-wait]",
            Word("force", help="On the secondary: take over without the primary."),
            Word("cancel", help="On the primary: abandon a failover and accept writes again."),
            PORT,
            ADDRESS,
            NO_WAIT,
        ),
        "Make the secondary the primary.\n\n"
        "Run it on the primary for a planned failover. The primary becomes "
        "read-only, sends its last changes, and becomes the secondary if a quick check finds no "
        "difference. If the primary is lost, run "
        "it on the secondary with force. The command then says what may be lost." + WHICH,
        failover,
        ("gd2 georep failover data", "gd2 georep failover backup force"),
    ),
    "failback": Spec(
        _of_session(
            f"[force] [stay-secondary] {ACCESS} [no-wait]",
            Word("force", help="Merge the changes that were not sent before a forced failover."),
            Word("stay-secondary", help="Only catch up, and leave the other site the primary."),
            PORT,
            ADDRESS,
            NO_WAIT,
        ),
        "On the former primary, catch up with the other site and become the primary again." + WHICH,
        failback,
        ("gd2 georep failback data", "gd2 georep failback data stay-secondary"),
    ),
}
