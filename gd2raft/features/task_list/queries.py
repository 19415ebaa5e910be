"""The query through which a peer reports its background tasks."""

from datetime import UTC, datetime
from typing import Literal

import msgspec

from gd2raft import tasks
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.query import Answer, PeerQuery
from gd2raft.rest.schemas import Shape


class WorkerInfo(Shape, frozen=True, kw_only=True):
    """A background task. An `active` task is working, or waiting for something to do.

    `errors` counts its failures since the daemon started. `last-error` is the type of the latest
    one. Its message may contain a secret, so only the daemon's log has it.
    """

    name: str
    state: Literal["active", "failing", "finished"]
    last_run: datetime
    errors: int
    last_error: str
    last_error_time: datetime | None


class Workers(msgspec.Struct, frozen=True):
    workers: list[WorkerInfo]


async def _answer(context: FeatureContext, arguments: Answer) -> Workers:
    failing = {failure.task for failure in tasks.failures()}
    found = sorted(tasks.activities().items(), key=lambda item: item[0].lower())
    return Workers([_info(name, activity, name in failing) for name, activity in found])


def _info(name: str, activity: tasks.Activity, is_failing: bool) -> WorkerInfo:
    return WorkerInfo(
        name=name,
        state="failing" if is_failing else "active" if activity.calls else "finished",
        last_run=datetime.fromtimestamp(activity.ran_at, UTC),
        errors=activity.errors,
        last_error=activity.error,
        last_error_time=datetime.fromtimestamp(activity.failed_at, UTC)
        if activity.errors
        else None,
    )


WORKERS = PeerQuery("workers", _answer)
