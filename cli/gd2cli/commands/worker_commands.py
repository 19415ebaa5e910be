"""gd2 worker: show what the daemons do in the background."""

import time
from typing import Any

from gd2cli.output.tables import table
from gd2cli.spec import Spec
from gd2cli.times import ago
from gd2cli.words import Grammar, Parsed
lazy from gd2cli.session import Session

HEADS = ["Peer", "Task", "State", "Last run", "Errors", "Last error"]


def list_all(session: Session, words: Parsed) -> None:
    def text(peers: list[dict[str, Any]]) -> str:
        rows = [[peer["peer"], *_cells(each)] for peer in peers for each in peer["workers"]]
        silent = [
            f"Cannot list the tasks of {p['peer']}: {p['error']}" for p in peers if p["error"]
        ]
        return "\n".join([table(HEADS, rows, session.paint), *silent] if rows else silent)

    query = {"peer": words.name(0)} if words.names else None
    session.show(session.get("workers", query=query), text)


def _cells(worker: dict[str, Any]) -> list[str]:
    ran, failed = (ago(worker[key], time.time()) for key in ("last-run", "last-error-time"))
    error = f"{worker['last-error']}, {failed} ago" if failed else ""
    return [worker["name"], worker["state"], f"{ran} ago", str(worker["errors"]), error]


COMMANDS = {
    "list": Spec(
        Grammar("[PEER]", optional=("PEER",)),
        "List the background tasks of all peers, or of one.\n\n"
        "An active task is working, or waiting for something to do. A failing task is restarted "
        "with growing pauses, and the daemon's log has its traceback.",
        list_all,
        examples=("gd2 worker list", "gd2 worker list node2"),
    ),
}
