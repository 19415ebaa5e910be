"""Checks that this peer has the xlators for options that are about to be set."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from typing import Any

from gd2raft.core import model
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import user_xlators
from gd2raft.gluster.diagnostics.query import Answer


async def missing(
    context: FeatureContext, volume: model.Volume, arguments: Mapping[str, Any]
) -> Answer:
    """Return {"trouble": a missing xlator, or ""} for the option names in `options`."""
    names = [str(name) for name in arguments.get("options", ())]
    return {"trouble": await asyncio.to_thread(user_xlators.trouble, names)}
