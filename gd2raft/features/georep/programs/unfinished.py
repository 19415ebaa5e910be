"""Completes the copies that a worker of this set left unfinished when a write to them failed.

That worker repeats its batch with its notes `rewrite` and `removed`. If another brick becomes active
first, it sends the batch without them. The daemons therefore pass the notes on in the turn file
(status.Unfinished), and the active worker lists those that it has dealt with in its note `finished`.
"""

from __future__ import annotations

from collections.abc import Callable

from .session_files import UNFINISHED_NOTES, Notes, read_json, session_file

REMEMBERED_MAX = 20


def send(notes: Notes, send_records: Callable[[list[str]], None]) -> None:
    turn = read_json(session_file("turn", notes.brick.path, ".json"))
    for left in (*turn.get("unfinished", ()), None):
        left = left or vars(notes.state)  # This worker's own notes come last, as they are by then.
        gfids = [gfid for name in UNFINISHED_NOTES for gfid in left.get(name, ())]
        failure, finished = left.get("failed_ns", 0), notes.state.finished
        if gfids and failure not in finished:
            for name in UNFINISHED_NOTES:
                notes.add_unfinished(name, left.get(name, ()))
            send_records([f"D {gfid}" for gfid in gfids])
            notes.update(finished=[*finished, failure][-REMEMBERED_MAX:])


def forget_finished(notes: Notes) -> None:
    """Drop this worker's notes if another worker has dealt with them."""
    turn = read_json(session_file("turn", notes.brick.path, ".json"))
    if notes.state.failed_ns and notes.state.failed_ns in turn.get("finished", ()):
        notes.update(failed_ns=0, removed=(), rewrite=())
