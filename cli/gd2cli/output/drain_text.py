"""The preview and the status of a drain, as text."""

import time
from typing import Any

from gd2cli.output.tables import Paint, counted, size, table
from gd2cli.problems import clean
from gd2cli.times import ago

ROWS_MAX, STAYS_MAX, PEERS_MAX = 12, 8, 6
NOTES_MAX = 32
STATES = {
    "moving": "is under way",
    "waiting": "is waiting",
    "blocked": "has moved all that it can",
    "done": "is done",
}


def preview_text(what: str, preview: dict[str, Any], paint: Paint) -> str:
    """Format what a drain of `what`, such as "zone rack3", would do."""
    moves = preview["moves"]
    lines = _offline_lines(preview["peers"])
    if moves:
        fit = "" if preview["staying"] else " All bricks fit."
        if not preview["fits"]:
            fit = " " + paint("bad", "Not all bricks fit.")
        amount = counted(preview["moving"], "brick")
        if all(move["size"] for move in moves):
            amount += f" ({size(preview['moving-size'])})"
        rows = [[m["volume"], _host(m["brick"]), _size(m), m["target"]] for m in moves]
        lines += [f"A drain of {what} moves {amount}.{fit}", ""]
        lines += [table(["Volume", "From", "Size", "To"], rows[:ROWS_MAX], paint)]
        lines += _more(preview["moving"] - ROWS_MAX)
        noted = notes(preview)
        lines += [f"note: {clean(note)}" for note in noted[:NOTES_MAX]]
        lines += _more(len(noted) - NOTES_MAX)
    elif preview["staying"]:
        lines.append(f"A drain of {what} moves no brick automatically.")
    else:
        lines.append(f"There are no bricks on {what}.")
    lines += _stay_lines(preview)
    if preview["unexamined"]:
        volumes = counted(preview["unexamined"], "more volume")
        lines += ["", f"The moves of {volumes} are checked when their turn comes."]
    if preview["paused"]:
        lines += ["", "All moves are paused, because evacuation.per-peer is 0."]
    return "\n".join(lines)


def notes(preview: dict[str, Any]) -> list[str]:
    """Return what the administrator should know about the moves, including their warnings."""
    return [
        f"brick {m['brick']} of {m['volume']}: {m['note']}" for m in preview["moves"] if m["note"]
    ]


def _offline_lines(peers: list[dict[str, Any]]) -> list[str]:
    offline = [peer for peer in peers if not peer["online"]]
    lines = []
    for peer in offline[:PEERS_MAX]:
        elapsed = ago(peer["offline-since"], time.time())
        state = f"has been offline for {elapsed}" if elapsed else "has only just gone offline"
        lines.append(f"Peer {clean(peer['name'])} {state}.")
    if offline:
        lines += _more(len(offline) - PEERS_MAX)
        lines.append(
            "The bricks of an offline peer are copied in full from the rest of their sets, and the "
            "old ones on devices are deleted if it returns. If it can return soon, waiting is cheaper."
        )
        lines.append("")
    return lines


def status_text(status: dict[str, Any], paint: Paint) -> str:
    lines = []
    if status["not-drained"]:
        lines.append(f"There is no drain of {_names(status['not-drained'])}.")
    if status["state"] == "none":
        return "\n".join(lines) or "No peer is being drained."
    named = _names([peer["name"] for peer in status["peers"]])
    lines.append(f"The drain of {named} {STATES[status['state']]}: {summary(status)}.")
    return "\n".join([*lines, *_work_lines(status, paint)])


def move_text(volume: str, status: dict[str, Any], paint: Paint) -> str:
    tags = clean(",".join(f"{name}={value}" for name, value in sorted(status["tags"].items())))
    if status["state"] == "none":
        return (
            f"Volume {volume} is not being moved, and has {counted(status['left'], 'brick')} on "
            f"devices without its tags {tags}."
        )
    devices = f"devices with the tags {tags}" if tags else "any devices"
    head = f"The move of volume {volume} to {devices} {STATES[status['state']]}: {summary(status)}."
    return "\n".join([head, *_work_lines(status, paint)])


def _work_lines(status: dict[str, Any], paint: Paint) -> list[str]:
    lines = []
    rows = [[w["volume"], _host(w["brick"]), _size(w), _filling(w)] for w in status["refills"]]
    rows += [[w["volume"], _host(w["brick"]), _size(w), _queued(w)] for w in status["queued"]]
    if rows:
        lines += ["", table(["Volume", "Peer", "Size", "State"], rows[:ROWS_MAX], paint)]
        lines += _more(status["left"] + status["filling"] - _staying_bricks(status) - ROWS_MAX)
    return [*lines, *_stay_lines(status)]


def summary(status: dict[str, Any]) -> str:
    """
    >>> summary({"bricks": 5, "left": 2, "left-size": 0, "filling": 1})
    '2 of 5 bricks moved and full, 1 filling, 2 left'
    """
    full = status["bricks"] - status["left"] - status["filling"]
    parts = [f"{full} of {counted(status['bricks'], 'brick')} moved and full"]
    if status["filling"]:
        parts.append(f"{status['filling']} filling")
    if status["left"]:
        amount = f" ({size(status['left-size'])})" if status["left-size"] else ""
        parts.append(f"{status['left']} left{amount}")
    return ", ".join(parts)


def _staying_bricks(report: dict[str, Any]) -> int:
    return sum(count for reason, count in report["staying"].items() if reason != "snapshot")


def _filling(work: dict[str, Any]) -> str:
    state = "filling" if work["fraction"] is None else f"filling, {work['fraction']:.0%}"
    return f"{state}, but {work['obstacle']}" if work["obstacle"] else state


def _queued(work: dict[str, Any]) -> str:
    return f"waits, because {work['obstacle']}" if work["obstacle"] else "queued"


def _stay_lines(report: dict[str, Any]) -> list[str]:
    if not report["stays"]:
        return []
    counts = ", ".join(f"{reason}: {count}" for reason, count in report["staying"].items())
    lines = ["", f"These stay until you act ({counts}):"]
    for stay in report["stays"][:STAYS_MAX]:
        lines += [f"  {clean(stay['what'])}", f"    {clean(stay['do'])}"]
    return [*lines, *_more(sum(report["staying"].values()) - STAYS_MAX)]


def _names(names: list[str]) -> str:
    more = f" and {len(names) - PEERS_MAX} more" if names[PEERS_MAX:] else ""
    return clean(", ".join(names[:PEERS_MAX]) + more)


def _more(count: int) -> list[str]:
    return [f"... and {count} more"] if count > 0 else []


def _size(item: dict[str, Any]) -> str:
    """A brick in a directory has no allocated size."""
    return size(item["size"]) if item["size"] else "-"


def _host(brick: str) -> str:
    return brick.partition(":/")[0]
