"""The steps quota.limit and quota.root: their effects, undos and refusals.

A directory stands in for the volume.
"""

import asyncio
import contextlib
import os
from collections.abc import AsyncIterator, Callable
from pathlib import Path
from typing import Any

import pytest
from pool_kit import Pool

from gd2raft.features.quota import limit_step as quota_limit
from gd2raft.features.quota import records as quotas
from gd2raft.features.quota import root_step as quota_root
from gd2raft.features.quota.commands.step_kinds import LimitRoot, SetLimit
from gd2raft.steps.step import DiskAway, StepFailed

pytestmark = [
    pytest.mark.fast,
    pytest.mark.root,
]

GFID = "8f1274b3-fe82-4b68-abd1-f5ce10f68c2b"
NAME = "trusted.glusterfs.quota.limit-set"
OLD, NEW = "00" * 16, "ff" * 16


class Context:
    transaction = "t" * 36

    def __init__(self, directory: Path) -> None:
        self.localstatedir = directory / "state"
        self.root = directory / "root"
        self.directory = self.root / ".gfid" / GFID
        self.directory.mkdir(parents=True)
        self.pool = Pool(1)
        self.view = self.pool.view
        self.online = True

    @contextlib.asynccontextmanager
    async def mounted(
        self, volume: str, client_pid: int, timeout_s: float, shared: bool = False
    ) -> AsyncIterator[Path]:
        assert client_pid == -5, "the quota xlator refuses its attributes from other clients"
        if not self.online:
            raise StepFailed(f"volume {volume} is not there")
        yield self.root

    def run(self, step: Callable[..., Any], **more: Any) -> None:
        asyncio.run(
            step(self, SetLimit(volume="v", gfid=GFID, path="/d", name="limit-set", **more))
        )

    def value(self) -> str:
        with contextlib.suppress(OSError):
            return os.getxattr(self.directory, NAME).hex()
        return ""


@pytest.fixture
def context(tmp_path: Path) -> Context:
    return Context(tmp_path)


@pytest.mark.parametrize("old", ["", OLD])
@pytest.mark.parametrize("new", ["", NEW])
def test_an_undo_restores_the_old_limit_even_if_the_step_ran_twice(
    context: Context, old: str, new: str
) -> None:
    if old:
        os.setxattr(context.directory, NAME, bytes.fromhex(old))
    for _ in range(2):
        context.run(quota_limit.do, value=new)
        assert context.value() == new
    for _ in range(2):
        context.run(quota_limit.undo, value=new)
        assert context.value() == old


def test_an_undo_without_a_note_touches_nothing(context: Context) -> None:
    os.setxattr(context.directory, NAME, bytes.fromhex(OLD))
    context.run(quota_limit.undo, value=NEW)
    assert context.value() == OLD


def test_a_vanished_directory_is_reported_and_its_undo_has_nothing_to_do(
    context: Context,
) -> None:
    context.run(quota_limit.do, value=NEW)
    context.directory.rmdir()
    context.run(quota_limit.undo, value=NEW)
    with pytest.raises(StepFailed, match="no longer exists"):
        context.run(quota_limit.do, value=NEW)


def test_a_limit_of_a_lost_directory_is_dropped_only_if_it_is_lost(context: Context) -> None:
    with pytest.raises(StepFailed, match="has been renamed"):
        context.run(quota_limit.do, gone=True)
    context.directory.rmdir()
    context.run(quota_limit.do, gone=True)


def test_a_new_brick_gets_the_limits_of_the_root_and_a_lost_one_is_reported(tmp_path: Path) -> None:
    arguments = LimitRoot(volume="v", path=str(tmp_path), attributes={f"{NAME}.1": NEW})
    context: Any = Context(tmp_path)
    for _ in range(2):
        asyncio.run(quota_root.do(context, arguments))
        assert os.getxattr(tmp_path, f"{NAME}.1").hex() == NEW
    with pytest.raises(StepFailed, match="nowhere"):
        asyncio.run(
            quota_root.do(
                context,
                LimitRoot(volume="v", path=f"{tmp_path}/nowhere", attributes={f"{NAME}.1": NEW}),
            )
        )


def test_a_late_undo_leaves_a_limit_that_was_set_since(context: Context) -> None:
    context.run(quota_limit.do, value=NEW)
    since = quotas.QuotaLimit(id=GFID, path="/d", usage=quotas.Bound(hard=1))
    context.pool.store(quotas.bucket_key("v", GFID), quotas.QuotaLimits(limits=(since,)))
    context.run(quota_limit.undo, value=NEW)
    assert context.value() == NEW


def test_an_undo_that_cant_mount_the_volume_is_left_for_later(context: Context) -> None:
    context.run(quota_limit.do, value=NEW)
    context.online = False
    with pytest.raises(DiskAway, match="volume v is not there"):
        context.run(quota_limit.undo, value=NEW)
    context.online = True
    context.run(quota_limit.undo, value=NEW)
    assert context.value() == ""
