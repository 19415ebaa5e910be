"""Formats the copies that repairs have kept. This module performs no I/O."""

import time
from collections.abc import Sequence
from datetime import datetime
from typing import Any

from gd2cli.output.tables import Cell, Paint, counted, size, table
from gd2cli.output.wrapping import clean
from gd2cli.times import ago

Json = dict[str, Any]
BRICKS_MAX = 3


def list_text(listing: Json, paint: Paint) -> str:
    name, items = listing["volume"], listing["items"]
    lines = [clean(f"Incomplete: {gap}.") for gap in listing["incomplete"]]
    if (restore := listing["restore"]) and restore["state"] == "running":
        lines.append(progress_text(restore))
    if not items:
        where = "the other bricks of " if listing["incomplete"] else ""
        return "\n".join([*lines, f"No kept copies were found on {where}volume {name}."])
    heads = ["ID", "Path", "Kept", "Size", "Age", "Expires", "Bricks"]
    lines.append(f"{_total(items)}, counting every brick.")
    if blocked := sum(bool(item["obstacle"]) for item in items):
        lines.append(f"* {blocked} cannot be restored. `restore` or --json says why.")
    lines.append(f"Get one back with `gd2 volume kept {name} restore ID`.")
    lines.append(f"Free the space with `gd2 volume kept {name} purge ID...` or `purge --all`.")
    now = time.time()
    return "\n".join([table(heads, (_row(item, now) for item in items), paint, 1), "", *lines])


def _row(item: Json, now: float) -> list[Any]:
    bricks = item["bricks"]
    more = f" and {len(bricks) - BRICKS_MAX} more" if len(bricks) > BRICKS_MAX else ""
    expires = Cell("never (last copy)", "warn")
    if item["expires"]:
        expires = Cell(f"{datetime.fromisoformat(item['expires']).astimezone():%Y-%m-%d}")
    what = f"{item['what']}*" if item["obstacle"] else item["what"]
    where = ", ".join(bricks[:BRICKS_MAX]) + more
    return [
        item["id"],
        item["path"],
        what,
        size(item["size"]),
        ago(item["kept"], now),
        expires,
        where,
    ]


def _total(items: Sequence[Json]) -> str:
    return f"{counted(len(items), 'item')} of {size(sum(item['size'] for item in items))}"


def purge_warning(name: str, items: Sequence[Json]) -> str:
    """Return the confirmation of a purge, which names every last copy."""
    lines = [f"  {item['id']}  {clean(item['path'])}" for item in items if item["last"]]
    total = f"This permanently deletes {_total(items)} that repairs of volume {name} have kept."
    if not lines:
        return f"{total} None is the last copy of a file."
    last = f"{len(lines)} of them may exist nowhere else. --keep-last spares those."
    return "\n".join(
        ["These may be the last copies of their files:", *lines, "", f"{total} {last}"]
    )


def progress_text(restore: Json) -> str:
    amount = f": {size(restore['done'])} of {size(restore['size'])}" if restore["size"] else ""
    waiting = f" (waiting for {restore['waiting']})" if restore["waiting"] else ""
    return clean(f"Restoring {restore['path']}{amount}{waiting}")


def restored_text(name: str, restore: Json) -> str:
    lines = [f"volume kept: {name}: restored {restore['path']} as {restore['restored']}"]
    return "\n".join(map(clean, [*lines, *(f"note: {note}" for note in restore["notes"])]))
