"""gd2 peer disks: list the disks under the bricks, with their last SMART readings."""

import time
from typing import Any

from gd2cli.output.tables import Cell, Paint, table
from gd2cli.spec import Spec
from gd2cli.times import ago
from gd2cli.words import Grammar, Parsed
lazy from gd2cli.session import Session

STYLES = {"good": "good", "failing": "bad"}


def disks(session: Session, words: Parsed) -> None:
    answer = session.get("disks", query={"peer": words.name(0)} if words.name(0) else {})
    session.show(answer, lambda peers: _listing(peers, session.paint))


def _listing(peers: Any, paint: Paint) -> str:
    rows = [_row(peer["name"], disk) for peer in peers for disk in peer["disks"]]
    rows += [[peer["name"], "-", "unknown", peer["error"]] for peer in peers if peer["error"]]
    return table(["Brick", "Disk", "State", "Last reading"], rows, paint)


def _row(host: str, disk: Any) -> list[str]:
    age = ago(disk["read-at"], time.time())
    texts = (disk["summary"], age and f"read {age} ago", disk["error"])
    return [
        f"{host}:{disk['path']}" if disk["volume"] else f"{host} (state directory)",
        " ".join(filter(None, (disk["device"], disk["serial"]))) or "-",
        Cell(disk["state"], STYLES.get(disk["state"], "")),
        "; ".join(filter(None, texts)),
    ]


COMMANDS = {
    "disks": Spec(
        Grammar("[PEER]", optional=("PEER",)),
        "List the disks under each brick and state directory, with their serial numbers.\n\n"
        "Each disk shows its last SMART reading, or the reason why there is none. Health cannot "
        "warn about a disk whose state stays unknown.",
        disks,
        examples=("gd2 peer disks node2",),
    )
}
