"""Requests a URL while the pool is healthy, so that an outside service notices when it is not."""

import time

from gd2raft.core import model
from gd2raft.core.findings import Severity, catalog
from gd2raft.core.kv import Commit, Expect, Put
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.alerts import delivery, records, rules
from gd2raft.rest.v1.health import Health

INTERVAL_S, RETRY_S, COMMIT_S = 300.0, 60.0, 5.0


def is_well(health: Health) -> bool:
    """Return whether the pool is healthy, apart from faults that it has already repaired."""
    if health.healthy:
        return True
    problems = [each for each in health.findings if each.severity is not Severity.INFO]
    problems += [each for each in health.muted if catalog()[each.code].always_counts]
    return bool(problems) and all(map(rules.is_past, problems))


async def beat(context: FeatureContext) -> float | None:
    key = records.HEARTBEAT
    if (item := context.store.get(key)) is None:
        return None
    if not is_well(await context.health()):
        return RETRY_S
    error = await delivery.request(model.load(key, item.value, records.Heartbeat).url)
    missed = records.missed_beat(context.view())
    if error != (missed.error if missed else ""):
        since = missed.since if missed else time.time()
        put = Put(records.MISSED_BEAT, model.dump(records.MissedBeat(since=since, error=error)))
        same_url = (Expect(key, item.modified),)
        commit = Commit(same_url, (put,)) if error else Commit(delete=(put.key,))
        await context.store.commit(commit, timeout_s=COMMIT_S)
    return RETRY_S if error else INTERVAL_S


CONTROLLER = Controller(
    name="alert heartbeat", reconcile=beat, watches=(records.HEARTBEAT,), leader_only=True
)
