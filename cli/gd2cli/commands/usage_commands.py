"""gd2 usage: one row for each volume, with its space, growth, snapshots and latest check."""

import time
from collections.abc import Iterator
from datetime import datetime
from typing import Any

from gd2cli.commands.status_commands import space_cells
from gd2cli.output.tables import Cell, Paint, counted, size, table
from gd2cli.output.wrapping import wrapped
from gd2cli.spec import Spec
from gd2cli.times import ago, duration
from gd2cli.words import Grammar, Parsed
lazy from gd2cli.session import Session

HEADS = ("Size", "Used", "Free", "Use%", "Snapshots", "Growth/day", "Last snapshot", "Last check")
STALE_S = 300.0
NAMED = 5
Json = dict[str, Any]


def usage(session: Session, words: Parsed) -> None:
    answer = session.get("usage", query={"volume": words.name(0)} if words.name(0) else None)
    session.show(answer, lambda volumes: usage_text(volumes, session.paint, time.time()))


def usage_text(volumes: list[Json], paint: Paint, now: float) -> str:
    if not volumes:
        return "There are no volumes."
    heads, rows = ["Volume", *HEADS], [_row(volume, now) for volume in volumes]
    if any(volume["quota"] for volume in volumes):
        heads.append("Quota")
        for row, volume in zip(rows, volumes, strict=True):
            row.append(size(volume["quota"]) if volume["quota"] else "-")
    notes = (wrapped(note, columns=paint.prose_columns) for note in _notes(volumes, now))
    return "\n".join([table(heads, rows, paint), *(line for note in notes for line in note)])


def _row(volume: Json, now: float) -> list[str]:
    check = _age(volume["last-good-check"], now, "never")
    if volume["problems"]:
        check = Cell(counted(volume["problems"], "problem"), "bad")
    snapshot = _age(volume["last-good-snapshot"], now, "none")
    if volume["snapshots"] and not volume["last-good-snapshot"]:
        snapshot = Cell("all damaged", "bad")
    held = volume["held-by-snapshots"]
    return [
        volume["name"],
        *space_cells(volume["size"]),
        "-" if not volume["snapshots"] else "unknown" if held is None else size(held),
        _growth(volume["growth-per-day"]),
        snapshot,
        check,
    ]


def _age(timestamp: str | None, now: float, otherwise: str) -> str:
    return f"{ago(timestamp, now)} ago" if timestamp else otherwise


def _growth(change: int | None) -> str:
    """
    >>> _growth(None), _growth(3 << 20), _growth(-2048)
    ('-', '+3.0 MiB', '-2.0 KiB')
    """
    return "-" if change is None else ("-" if change < 0 else "+") + size(abs(change))


def _notes(volumes: list[Json], now: float) -> Iterator[str]:
    if partial := [volume["name"] for volume in volumes if not volume["complete"]]:
        more = f" and {len(partial) - NAMED} more" if len(partial) > NAMED else ""
        names = ", ".join(partial[:NAMED]) + more
        yield f"Not all bricks reported, so the figures of {names} are too low."
    times = filter(None, (volume["snapshots-measured"] for volume in volumes))
    oldest = min((datetime.fromisoformat(each).timestamp() for each in times), default=now)
    if now - oldest > STALE_S:
        yield f"The space of snapshots was measured up to {duration(now - oldest)} ago."


COMMANDS = {
    "usage": Spec(
        Grammar("[VOLUME]", optional=("VOLUME",)),
        "Show each volume's space, its growth, and its last good snapshot and check.\n\n"
        "Size, Used and Free are what df shows on a client. Snapshots is the space that they hold "
        "in addition. Growth is the daily average of the last week. All figures count each file "
        "once, however many copies it has. `gd2 status` shows the space of the disks.",
        usage,
        examples=("gd2 usage", "gd2 usage data --json"),
    )
}
