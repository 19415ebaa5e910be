"""Kept copies expire only when they are due, by a clock that can be trusted."""

import asyncio
from types import SimpleNamespace

import pytest

from gd2raft.extension.controller import Key
from gd2raft.features.kept import upkeep
from gd2raft.features.kept.upkeep import Measured, Upkeep

pytestmark = pytest.mark.fast

NOW = 1_000_000.0
EXPIRIES = {"last copy": 0.0, "overdue": NOW - 1, "tomorrow": NOW + 86400}


@pytest.mark.parametrize(("trusted_now", "expected"), [(NOW, ["overdue"]), (None, [])])
def test_only_an_overdue_copy_is_deleted(monkeypatch, trusted_now, expected):
    deleted = []
    found = [SimpleNamespace(piece=SimpleNamespace(item=name)) for name in EXPIRIES]
    kept = [SimpleNamespace(id=name, path=name, expires=at) for name, at in EXPIRIES.items()]

    async def remove(volume, brick, doomed, timeout_s):
        deleted.extend(each.piece.item for each in doomed)
        return SimpleNamespace(errors=dict.fromkeys(deleted, "it is in use"))

    services = SimpleNamespace(
        trusted_now=lambda: asyncio.sleep(0, trusted_now),
        scan=lambda *_: asyncio.sleep(0, found),
        remove=remove,
    )
    keeper = Upkeep(SimpleNamespace(instance=lambda kind: services))
    key = Key("v", "/brick", ("b", "/brick", 0))
    monkeypatch.setattr(upkeep.items, "grouped", lambda pieces: kept)
    monkeypatch.setattr(keeper, "_bricks", lambda name: {key: (SimpleNamespace(name="v"), None)})
    monkeypatch.setattr(keeper, "measure", lambda *_: asyncio.sleep(0, Measured(due=NOW - 1)))
    asyncio.run(keeper.reconcile(key))
    assert deleted == expected
