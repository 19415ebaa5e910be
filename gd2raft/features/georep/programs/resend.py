"""Sends files again for a repair. The worker does this itself, between two batches of changes.

A second process could overwrite a newer version that the worker has just sent. The daemon puts each
request in resend_BRICK/ as a JSON file (resend.Work), and the worker deletes it when it is done.
Every active worker receives every path, and sends the files and shards that are on its own brick.
"""

from __future__ import annotations

import itertools
import json
import os
import stat
from collections.abc import Callable, Iterator

from . import attributes
from .brick_files import ROOT, Brick, gfid_of, is_complete
from .corrections import Suspect, corrections
from .delivery import BATCH_MAX, Delivery
from .session_files import session_file
from .shards import last_shard, shard_path
from .transfers import skipping_file_errors
from .unlogged import hidden_changes


class Resend:
    def __init__(self, brick: Brick, delivery: Delivery) -> None:
        self._brick, self._delivery = brick, delivery
        self._has_sent_root = False

    def run(self, send: Callable[[list[str]], None]) -> None:
        if not self._has_sent_root:  # A full crawl leaves out the attributes of the root directory.
            send([f"M {ROOT} SETATTR"])
            self._has_sent_root = True
        for request in sorted(session_file("resend", self._brick.path).glob("*.json"))[:1]:
            try:
                work = json.loads(request.read_text())
            except FileNotFoundError:
                return
            if work["paths"]:
                self._repair(send, work["paths"])
            found = hidden_changes(self._brick, work["since"]) if work["since"] else ()
            while records := [f"D {gfid}" for gfid in itertools.islice(found, BATCH_MAX)]:
                send(records)
            request.unlink(missing_ok=True)

    def _repair(self, send: Callable[[list[str]], None], paths: list[str]) -> None:
        records: list[str] = []
        absent = []
        for path in paths:
            with skipping_file_errors():  # The next comparison reports the file again.
                if gfid := gfid_of(path):
                    records += self._records(path, gfid)
                else:
                    absent.append(path)
        send(records)
        # A directory whose rename was lost has been moved by now, and is not deleted.
        for path in absent:
            if is_complete() and not gfid_of(path):
                self._delivery.purge(path)
        self._delivery.flush()

    def _records(self, path: str, gfid: str) -> Iterator[str]:
        if status := self._brick.status(gfid):
            if stat.S_IFMT(status.st_mode) not in (stat.S_IFREG, stat.S_IFDIR):
                self._delivery.purge(path)  # A link's target and a device's numbers cannot change.
            parent, name = os.path.split(path)
            names = [] if gfid == ROOT else [f"{gfid_of(parent or '.')}/{name}"]
            yield from corrections([Suspect(gfid, names)], self._brick)
        yield from self._shards(gfid, has_first_block=status is not None)

    def _shards(self, gfid: str, has_first_block: bool) -> Iterator[str]:
        holes = []
        for number in range(1, last_shard(attributes.read(self._brick, gfid)) + 1):
            path = shard_path(gfid, number)
            if (shard := self._brick.gfid_at(path)) and self._brick.status(shard):
                yield f"D {shard}"
            elif has_first_block and not gfid_of(path):
                holes.append(os.path.basename(path))
        if holes and self._delivery.has_receiver and is_complete():
            self._delivery.server.drop_shards(holes)
