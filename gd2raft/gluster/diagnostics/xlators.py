"""The ask whether this peer's bricks would find the xlators of options that are about to be set."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from typing import Any

from gd2raft.core import model
from gd2raft.gluster import user_xlators
from gd2raft.gluster.diagnostics.query import Answer, QueryContext


async def missing(here: QueryContext, volume: model.Volume, arguments: Mapping[str, Any]) -> Answer:
    """`options`: their names."""
    names = [str(name) for name in arguments.get("options", ())]
    return {"trouble": await asyncio.to_thread(user_xlators.trouble, names)}
