"""gd2 events: show what changed in the pool, when, and who changed it."""

import json
import time
from typing import Any

from gd2cli.output.tables import Paint
from gd2cli.problems import Problem, clean
from gd2cli.spec import Spec
from gd2cli.times import parse_duration
from gd2cli.words import Grammar, Parsed, Word
lazy from gd2cli.session import Session
lazy from gd2cli.transport.client import Response

SHOWN = 100
PAGE = 1000
EVERY_S = 1.0
STYLES = {"error": "bad", "warning": "warn"}


def events(session: Session, words: Parsed) -> None:
    last = words.count("last") or 0
    query = {"limit": str(PAGE)}
    if words.name(0):
        query["volume"] = words.name(0)
    if since := words.text("since"):
        query["since"] = str(time.time() - parse_duration("since", since))
    if since or last > PAGE:
        found = all_pages(session, {"since": "0", **query})[-last:]
    else:
        newest = {**query, "limit": str(last or SHOWN)}
        found = session.get("events", query=newest).data
    if words.name(0) and not found:
        try:
            session.get("volumes", words.name(0))
        except Problem as problem:  # Only a warning: the volume may be deleted or not created yet.
            session.warn((problem.message,))
    if not words.flag("follow"):
        as_sent = json.dumps(found, ensure_ascii=False, separators=(",", ":"))
        session.show(
            Response(200, as_sent, found, ()),
            lambda _: "\n".join(line(e, session.paint) for e in found),
        )
        return
    follow(session, found, query)


def all_pages(session: Session, query: dict[str, str]) -> list[dict[str, Any]]:
    """Fetch all pages of events."""
    found: list[dict[str, Any]] = []
    while True:
        page = session.get("events", query=query).data
        found += page
        if len(page) < PAGE:
            return found
        query = {**query, "since": page[-1]["id"]}


def follow(session: Session, found: list[dict[str, Any]], query: dict[str, str]) -> None:
    """Print new events until Ctrl-C. Polls resume from the last event id, so any peer can
    answer.
    """
    query.setdefault("since", str(time.time()))
    while True:
        for event in found:
            as_json = session.settings.output == "json"
            print(json.dumps(event) if as_json else line(event, session.paint), flush=True)
            query["since"] = event["id"]
        time.sleep(EVERY_S)
        found = session.get("events", query=query).data


def line(event: dict[str, Any], paint: Paint) -> str:
    """Format an event as one line.

    >>> line({"timestamp": "2026-01-31T12:00:00.5Z", "name": "VOLUME_STOP", "text": "volume stop v1", "severity": "info", "user": "ann"}, Paint(False))
    '2026-01-31 12:00:00Z  VOLUME_STOP  volume stop v1, by ann'
    """
    when = event["timestamp"][:19].replace("T", " ") + "Z"
    name = paint(STYLES.get(event["severity"], ""), clean(event["name"]))
    by = f", by {event['user']}" if event.get("user") else ""
    return f"{when}  {name}  {clean(event['text'] + by)}"


COMMANDS = {
    "events": Spec(
        Grammar(
            "[VOLUME] [since TIME] [last N] [--follow]",
            optional=("VOLUME",),
            words=(
                Word(
                    "since", "text", help="Show all events of this period, such as 30m, 2h or 7d."
                ),
                Word("last", "count", help="Show only this many of the newest events."),
                Word(
                    "follow",
                    flag_only=True,
                    help="Keep printing new events until you press Ctrl-C.",
                ),
            ),
        ),
        "Show what changed in the pool, when, and who changed it.\n\n"
        "By default the last 100 events are shown. Use since with a duration such as 30m, 2h or "
        "7d to show all events of that period, and last to show only the newest N. With "
        "--follow, new events are printed until you press Ctrl-C.",
        events,
        examples=("gd2 events data since 2h", "gd2 events --follow"),
    )
}
