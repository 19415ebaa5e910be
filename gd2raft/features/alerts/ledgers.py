"""Keeps ledgers in the store for the leader, and in a file for a peer that stands in for it.

Both fall back to memory, because a full disk must neither prevent an alert nor repeat it.
"""

import asyncio
import contextlib

import msgspec
import structlog

from gd2raft.core import model
from gd2raft.core.kv import ABSENT, Commit, Expect, Put
from gd2raft.durable_files import write_durably
from gd2raft.feature_context import FeatureContext
from gd2raft.features.alerts import records
from gd2raft.features.alerts.records import Ledger
from gd2raft.process.disk_calls import DISKS
from gd2raft.store.interface import StoreError

SAVE_S = 5.0

log = structlog.get_logger("alerts")


class PoolLedgers:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._unsaved: dict[str, tuple[int, Ledger]] = {}  # With the revision that each replaces.

    def _revision(self, name: str) -> int:
        item = self._context.store.get(records.LEDGERS + name)
        return item.modified if item else ABSENT

    def get(self, name: str) -> Ledger:
        if (unsaved := self._unsaved.get(name)) and unsaved[0] == self._revision(name):
            return unsaved[1]
        return records.ledger(self._context.view(), name)

    async def put(self, name: str, ledger: Ledger) -> None:
        store, key, revision = self._context.store, records.LEDGERS + name, self._revision(name)
        receiver = store.get(records.RECEIVERS + name)
        self._unsaved.pop(name, None)
        if receiver is None or ledger == self.get(name):
            return
        self._unsaved[name] = revision, ledger
        expect = (Expect(key, revision), Expect(records.RECEIVERS + name, receiver.modified))
        with contextlib.suppress(StoreError):
            commit = Commit(expect, (Put(key, model.dump(ledger)),))
            if (await store.commit(commit, timeout_s=SAVE_S)).outcome == "done":
                del self._unsaved[name]


class OwnLedgers:
    def __init__(self, context: FeatureContext) -> None:
        self._file = context.state_dir / "alerts.json"
        self._writing = asyncio.Lock()
        self.by_name: dict[str, Ledger] = {}
        with contextlib.suppress(OSError, msgspec.DecodeError):
            self.by_name = msgspec.json.decode(self._file.read_bytes(), type=dict[str, Ledger])

    def is_reporting(self) -> bool:
        return any(ledger.open_ids() or ledger.outbox for ledger in self.by_name.values())

    def get(self, name: str) -> Ledger:
        return self.by_name.get(name, Ledger())

    async def put(self, name: str, ledger: Ledger) -> None:
        if ledger == self.get(name):
            return
        self.by_name[name] = ledger
        if ledger == Ledger():
            del self.by_name[name]
        try:
            async with asyncio.timeout(SAVE_S), self._writing:
                await DISKS.run(
                    self._file, write_durably, self._file, msgspec.json.encode(self.by_name)
                )
        except OSError as error:
            log.warning("cannot save the sent alerts, so a restart may repeat them", why=str(error))


Ledgers = PoolLedgers | OwnLedgers
