"""The context that the daemon gives a step."""

import asyncio
from pathlib import Path
from unittest import mock

import pytest

from gd2raft.daemon.step_context import DaemonStepContext
from gd2raft.gluster.diagnostics import glfsheal
from gd2raft.gluster.diagnostics.query import QueryFailed
from gd2raft.steps.step import StepFailed

pytestmark = pytest.mark.fast


def test_the_advice_for_a_glfsheal_that_cannot_run_is_passed_on(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    failure = QueryFailed("glfsheal does not run without its log", "free space on that disk")
    monkeypatch.setattr(glfsheal, "pending", mock.AsyncMock(side_effect=failure))
    context = DaemonStepContext(mock.Mock(config=mock.Mock(rundir=tmp_path)), "transaction")
    with pytest.raises(StepFailed) as caught:
        asyncio.run(context.pending_heals(mock.Mock()))
    assert caught.value.hint == "free space on that disk"
