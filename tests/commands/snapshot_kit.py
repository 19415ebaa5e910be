"""A pool that is only a state, with a started volume of which snapshots can be taken."""

from typing import Any

import pytest
from pool_kit import Pool

from gd2raft.core import model
from gd2raft.core.plan import Refused
from gd2raft.features.snapshot import records
from gd2raft.features.snapshot.records import Snapshot


def started(bricks: int = 3, **shape: Any) -> Pool:
    """Return a pool of seven peers with the started volume v, which has a brick on the first ones."""
    pool = Pool(7)
    pool.volume("v", *(f"node{n}:/b" for n in range(1, bricks + 1)), force=True, **shape)
    do(pool, "volume-start", volume="v")
    return pool


def do(pool: Pool, command: str, /, **fields: Any) -> None:
    assert pool.do(command, None, **fields).outcome == "done"


def volume(pool: Pool, name: str = "v") -> model.Volume:
    found = pool.view().volume(name)
    assert found is not None
    return found


def survey(pool: Pool, down: tuple[int, ...] = (), stale: tuple[int, ...] = ()) -> dict[str, Any]:
    """Return a survey that lists the bricks at these positions, counted from 0."""
    ids = [brick.id for brick in volume(pool).bricks()]
    return {"down": [ids[n] for n in down], "stale": [ids[n] for n in stale]}


def take(pool: Pool, name: str = "s", **fields: Any) -> Snapshot:
    do(pool, "snapshot-create", volname="v", snapname=name, **fields)
    return records.lookup(pool.view(), name)


def names(pool: Pool) -> list[str]:
    return [snapshot.name for snapshot in records.all_snapshots(pool.view())]


def refusal(pool: Pool, command: str, /, **fields: Any) -> Refused:
    with pytest.raises(Refused) as raised:
        pool.plan(command, **fields)
    return raised.value
