"""gd2 audit: show the commands that users have run."""

import csv
import io
import time
from typing import Any

from gd2cli.output.tables import Cell, Paint, table
from gd2cli.problems import clean
from gd2cli.spec import Spec
from gd2cli.times import parse_duration
from gd2cli.words import Grammar, Parsed, Word, WordError
lazy from gd2cli.session import Session

SHOWN = 100
PAGE = 1000
COLUMNS = (
    *("timestamp", "user", "address", "peer", "name", "volume"),
    *("text", "previous", "accepted", "error", "request-id"),
)
FORMULA_SIGNS = ("=", "+", "-", "@", "＝", "＋", "－", "＠")
Entry = dict[str, Any]


def audit(session: Session, words: Parsed) -> None:
    if words.flag("csv") and session.settings.output != "table":
        raise WordError("--csv cannot be combined with another output format")
    query = {name: words.text(name) for name in ("user", "volume") if words.text(name)}
    if since := words.text("since"):
        query["since"] = f"{max(0.0, time.time() - parse_duration('since', since)):.6f}"
    wanted = words.count("last") or (None if since or words.flag("csv") else SHOWN)
    found = _newest(session, query, wanted)[::-1]
    session.show_data(found, as_csv if words.flag("csv") else lambda e: listing(e, session.paint))


def _newest(session: Session, query: dict[str, str], wanted: int | None) -> list[Entry]:
    """Fetch this many entries or all of them, newest first."""
    found: list[Entry] = []
    while True:
        limit = min(PAGE, wanted - len(found)) if wanted else PAGE
        page = session.get("audit", query={**query, "limit": str(limit)})
        found += page.data
        if not page.next_cursor or len(found) == wanted:
            return found
        query = {**query, "cursor": page.next_cursor}


def listing(entries: list[Entry], paint: Paint) -> str:
    if not entries:
        return "No commands were found."
    rows = [
        [
            entry["timestamp"][:19].replace("T", " ") + "Z",
            entry["user"],
            _origin(entry),
            Cell(_command(entry), "warn" if entry["error"] else ""),
        ]
        for entry in entries
    ]
    return table(["Time", "User", "From", "Command"], rows, paint)


def _origin(entry: Entry) -> str:
    """Name the peer if the command was typed there, because a loopback address says nothing."""
    is_on_peer = entry["address"] in ("", "::1") or entry["address"].startswith("127.")
    return str(entry["peer"] if is_on_peer else entry["address"])


def _command(entry: Entry) -> str:
    """Add the old values to the event's sentence, which already names the accepted harms."""
    return f"{entry['text']}; before: {entry['previous']}" if entry["previous"] else entry["text"]


def as_csv(entries: list[Entry]) -> str:
    text = io.StringIO()
    writer = csv.writer(text, quoting=csv.QUOTE_ALL, lineterminator="\n")
    writer.writerow(COLUMNS)
    for entry in entries:
        fields = entry | {"accepted": " ".join(entry["accepted"])}
        writer.writerow(inert(fields[column]) for column in COLUMNS)
    return text.getvalue()


def inert(text: str) -> str:
    """Keep a spreadsheet from taking a field for a formula, also if it splits at semicolons.

    >>> print(inert("=1+1"), inert("a; @b"), inert("a=b"))
    '=1+1 a;' @b a=b
    """
    parts = clean(text).split(";")
    return ";".join(f"'{p}" if p.lstrip(' "').startswith(FORMULA_SIGNS) else p for p in parts)


COMMANDS = {
    "audit": Spec(
        Grammar(
            "[user USER] [volume VOLUME] [since TIME] [last N] [--csv]",
            words=(
                Word("user", "text", help="Show only the commands of this user."),
                Word("volume", "text", help="Show only the commands that changed this volume."),
                Word("since", "text", help="Show all commands of this period, such as 2h or 90d."),
                Word("last", "count", help="Show only this many of the newest commands."),
                Word("csv", flag_only=True, help="Print all matching commands for a spreadsheet."),
            ),
        ),
        "Show who ran which command, from where, and what it replaced.\n\n"
        "By default the last 100 commands are shown. The pool keeps 10,000, however many other "
        "events there are. A refused command changes nothing, and appears only in the log of the "
        "peer that received it. Write `user` without dashes, because --user is your own login.",
        audit,
        examples=("gd2 audit volume data since 30d", "gd2 audit user ann --csv"),
    )
}
