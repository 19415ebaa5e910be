"""Requests a URL while the pool is healthy, so that an outside service notices when it is not."""

from __future__ import annotations

import time

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.kv import Commit, Expect, Put
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.alerts import delivery, records

INTERVAL_S, RETRY_S, COMMIT_S = 300.0, 60.0, 5.0


async def beat(context: FeatureContext) -> float | None:
    key = records.HEARTBEAT
    if (item := context.store.get(key)) is None:
        return None
    if not (await context.health()).healthy:
        return RETRY_S
    old = model.load(key, item.value, records.Heartbeat)
    error = await delivery.request(old.url)
    if bool(error) != bool(old.error):
        new = replace(old, error=error, failing_since=time.time() if error else 0.0)
        commit = Commit((Expect(key, item.modified),), (Put(key, model.dump(new, item.value)),))
        await context.store.commit(commit, timeout_s=COMMIT_S)
    return RETRY_S if error else INTERVAL_S


def _is_not_a_failure(context: FeatureContext, _: object) -> bool:
    """Do not repeat a request at once because its failure was stored."""
    found = records.heartbeat(context.view())
    return found is None or not found.error


CONTROLLER = Controller(
    name="alert heartbeat",
    reconcile=beat,
    watches=(records.HEARTBEAT,),
    is_relevant=_is_not_a_failure,
    leader_only=True,
)
