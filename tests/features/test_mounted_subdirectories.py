"""The mounted subdirectories are read from a brick that stays in the volume, if there is one."""

import asyncio
from types import SimpleNamespace
from typing import Any

import pytest

from gd2raft.features.subdirectories import lookups

pytestmark = pytest.mark.fast


@pytest.mark.parametrize(("staying", "dumped"), [(["/new", "/b"], "/b"), (["/new"], "/old")])
def test_a_brick_that_is_being_stopped_is_asked_only_if_no_other_has_clients(
    monkeypatch: pytest.MonkeyPatch, staying: list[str], dumped: str
) -> None:
    clients = {"/old": {"one", "two"}, "/b": {"one"}, "/new": set[str]()}

    async def look(*_: object) -> list[SimpleNamespace]:
        return [SimpleNamespace(path=p, connections=clients[p]) for p in ("/old", *staying)]

    async def read(_: object, path: str, section: str) -> str:
        return f"conn.0.subdir=/seen-by{path}\n"

    monkeypatch.setattr(lookups.open_files, "look", look)
    monkeypatch.setattr(lookups.statedump, "read", read)
    context: Any = SimpleNamespace(bricks=lambda _: [SimpleNamespace(path=p) for p in staying])
    assert asyncio.run(lookups.mounted(context, context)) == [f"/seen-by{dumped}"]
