"""The process that writes a restore into its mount, and its messages to the daemon.

The daemon must not hold files in a mount. If the volume hung, so would every program that the daemon
starts, and the daemon could not even be killed. Each message is a line of JSON. The worker removes
its unfinished copy and exits when its input ends.
"""

import contextlib
import select
import sys
import time
from pathlib import Path

import msgspec

from gd2raft.core import model
from gd2raft.features.kept.items import Item, Piece
from gd2raft.features.kept.queries import Reading, Walking
from gd2raft.features.kept.restoration import Restoration
from gd2raft.features.kept.sources import Interrupted, NotRestorable, Sources
from gd2raft.features.kept.versions import Versions

REPORT_S = 1.0


class Job(msgspec.Struct, frozen=True, kw_only=True):
    """`names` has the bricks' names by id. For the other fields, see Sources and Versions."""

    volume: model.Volume
    names: dict[str, str]
    item: Item
    shards: dict[str, list[Piece]]
    root: str
    current: str
    to: str
    preferred: str


class Message(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The progress, and possibly a query that needs a reply, or the result."""

    done: int = 0
    size: int = 0
    walk: Walking | None = None
    read: Reading | None = None
    restored: str = ""
    notes: tuple[str, ...] = ()
    error: str = ""


class Worker:
    def __init__(self, job: Job) -> None:
        self._job = job
        self._reported_at = 0.0
        sources = Sources(self, job.volume, job.names, job.preferred)
        self._versions = Versions(sources, Path(job.current), job.shards)
        self._restoration = Restoration(job.item, sources, self._versions, Path(job.root))

    def run(self) -> None:
        try:
            restored = self._restoration.run(self._job.to)
            result = Message(restored=restored, notes=tuple(self._versions.notes))
        except (NotRestorable, Interrupted) as error:
            result = Message(error=str(error))
        except OSError as error:
            result = Message(error=error.strerror or str(error))
        self._send(result)

    def _send(self, message: Message) -> None:
        done = self._restoration.done
        size = self._restoration.size
        message = msgspec.structs.replace(message, done=done, size=size)
        sys.stdout.buffer.write(msgspec.json.encode(message) + b"\n")
        sys.stdout.buffer.flush()
        self._reported_at = time.monotonic()

    def ask[R](self, query: Walking | Reading, reply: type[R]) -> R:
        self._send(Message(walk=query) if isinstance(query, Walking) else Message(read=query))
        if not (line := sys.stdin.buffer.readline()).endswith(b"\n"):
            raise Interrupted("the restore was stopped")
        return msgspec.json.decode(line, type=reply)

    def check_wanted(self) -> None:
        if select.select([sys.stdin], [], [], 0)[0]:
            raise Interrupted("the restore was stopped")
        if time.monotonic() > self._reported_at + REPORT_S:
            self._send(Message())


if __name__ == "__main__":
    with contextlib.suppress(BrokenPipeError):
        Worker(msgspec.json.decode(sys.stdin.buffer.readline(), type=Job)).run()
