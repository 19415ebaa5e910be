"""gd2 alert: manage who is notified of the pool's problems."""

from typing import Any

from gd2cli.commands.webhook_commands import read_line
from gd2cli.output.tables import Paint, counted, table
from gd2cli.output.wrapping import clean
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, Word, one_of
lazy from gd2cli.session import Session


def add(session: Session, words: Parsed) -> None:
    severity = one_of(words.text("severity") or "warning", ("info", "warning", "error"), "severity")
    body = {"url": _url(words, "add"), "name": words.text("name"), "severity": severity}
    session.show(
        session.write("POST", "alerts", "receivers", body=body),
        lambda made: f"alert add: success: {made['name']}\nTry it: gd2 alert test {made['name']}",
    )


def remove(session: Session, words: Parsed) -> None:
    answer = session.write("DELETE", "alerts", "receivers", words.name(0))
    session.show(answer, lambda _: f"alert remove: success: {words.name(0)}")


def test(session: Session, words: Parsed) -> None:
    answer = session.write("POST", "alerts", "test", body={"name": words.name(0)})
    session.show(answer, lambda names: f"alert test: success: sent to {', '.join(names)}")


def heartbeat(session: Session, words: Parsed) -> None:
    if words.name(0) == "off":
        answer = session.write("DELETE", "alerts", "heartbeat")
    else:
        body = {"url": _url(words, "heartbeat")}
        answer = session.write("POST", "alerts", "heartbeat", body=body)
    session.show(answer, lambda _: "alert heartbeat: success")


def list_all(session: Session, words: Parsed) -> None:
    session.report("alerts", text=_listing)


def _listing(found: Any, paint: Paint) -> str:
    rows = [[r["name"], r["service"], r["severity"], _state(r)] for r in found["receivers"]]
    heads, beat = ["Name", "Service", "Severity", "State"], found["heartbeat"]
    receivers = table(heads, rows, paint) if rows else "No receivers. Add one: gd2 alert add URL"
    failing = f", but failing: {clean(beat['error'])}" if beat["error"] else ""
    return f"{receivers}\n\nHeartbeat: {'on' if beat['enabled'] else 'off'}{failing}"


def _state(receiver: Any) -> str:
    waiting = f"{counted(receiver['waiting'], 'message')} waiting"
    return f"failing, {waiting}" if receiver["failing-since"] else waiting


def _url(words: Parsed, command: str) -> str:
    return read_line(f"alert {command}") if words.name(0) == "-" else words.name(0)


def _not_a_url(text: str) -> str:
    """Keep a URL out of the request's path, which the daemon logs."""
    return "give the receiver's name, which `gd2 alert list` shows" if "://" in text else ""


FROM_INPUT = "Pass - to read the URL from standard input, which keeps it out of the process list."
COMMANDS = {
    "add": Spec(
        Grammar(
            "URL [name NAME] [severity LEVEL]",
            names=("URL",),
            words=(
                Word("name", "text", help="Name the receiver, or change the one with this name."),
                Word(
                    "severity", "text", help="The lowest to send: info, warning (default) or error."
                ),
            ),
        ),
        "Send a message when the pool has a problem, and another when it clears.\n\n"
        f"URL is an Apprise URL for mail, ntfy, Slack, Matrix or another service. {FROM_INPUT}",
        add,
        examples=(
            "gd2 alert add 'mailto://mail.example.com?from=pool@example.com&to=admin@example.com'",
            "gd2 alert add - name phone severity error < url.txt",
        ),
    ),
    "remove": Spec(
        Grammar("NAME", names=("NAME",), name_check=_not_a_url),
        "Stop sending alerts to a receiver.",
        remove,
        examples=("gd2 alert remove phone",),
    ),
    "list": Spec(
        Grammar(""),
        "List the receivers of alerts and the state of the heartbeat. URLs are never shown.",
        list_all,
        examples=("gd2 alert list",),
    ),
    "test": Spec(
        Grammar("[NAME]", optional=("NAME",), name_check=_not_a_url),
        "Send a test message to one receiver or to all, from the peer that receives this command.",
        test,
        examples=("gd2 alert test",),
    ),
    "heartbeat": Spec(
        Grammar("URL | off", names=("URL",)),
        "Request a URL every five minutes while the pool is healthy.\n\n"
        f"An outside service can then notice a pool that is entirely down. {FROM_INPUT}",
        heartbeat,
        examples=("gd2 alert heartbeat https://monitor.example.com/ping/TOKEN",),
    ),
}
