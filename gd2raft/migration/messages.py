"""What the daemon and its worker tell each other, as lines of JSON."""

import enum
from pathlib import Path
from typing import Literal

import msgspec

from gd2raft.core.volumes.jobs import How, Progress
from gd2raft.sunrpc.brick_access import Login

Task = Literal["prepare", "move", "settle"]
"""To settle is to finish or undo the move that was interrupted, and to begin no other."""


class Need(enum.Enum):
    """What a worker asks of its daemon, which answers with the number of the question."""

    RECORD_CHANGE = "record-change"
    """Layouts are about to change, so the job's record must say that a graph is owed."""
    NEW_GRAPH = "new-graph"
    """The answer comes when the clients have the graph, or when it has been withheld."""


class Question(msgspec.Struct, frozen=True):
    number: int
    need: Need


class BrickInfo(msgspec.Struct, frozen=True, kw_only=True):
    """`path` is empty unless the brick is on this peer. `mark` accuses it on its replicas."""

    login: Login
    path: str
    mark: str
    is_arbiter: bool
    is_leaving: bool


class WorkerConfig(msgspec.Struct, frozen=True, kw_only=True):
    """`fragments` is the number of a dispersed set's data bricks, and otherwise 1.

    Up to `lanes` small files move at once. `commit_hash` and `is_widened` are those of the Job.
    With `renews_graph`, the preparation asks for a new graph after it has changed layouts.
    """

    task: Task
    how: How
    careful: bool
    volfile: str
    options: dict[str, str]
    sets: list[list[BrickInfo]]
    fragments: int
    journal: str
    lanes: int = 1
    commit_hash: int = 0
    is_widened: bool = False
    renews_graph: bool = False


def lane_journal(journal: Path, number: int) -> Path:
    return journal.with_name(f"{journal.name}.{number}")


def journals(journal: Path) -> list[Path]:
    """Return the journals that exist, among a job's own and those of its lanes."""
    return sorted(journal.parent.glob(f"{journal.name}*"))


class Report(msgspec.Struct, frozen=True):
    """`endangered_files` counts the files that GlusterFS's process could corrupt (see holes.py).

    `refusal` is the reason why no mover may start, if there is one.
    """

    progress: Progress
    waits_for_heal: bool = False
    endangered_files: int = 0
    refusal: str = ""
    question: Question | None = None
