"""A dead disk makes a query fail with its reason, and is not reported as a bug."""

import asyncio
import errno
import os
from unittest.mock import Mock

import pytest

from gd2raft.daemon.volume_queries import VolumeQueries
from gd2raft.gluster.diagnostics.query import PeerQuery

pytestmark = pytest.mark.fast


async def fail(context: object, arguments: dict[str, int]) -> None:
    raise OSError(arguments["errno"], os.strerror(arguments["errno"]), "/bricks/a")


def test_a_disk_error_is_an_answer_and_any_other_error_stays_a_bug() -> None:
    queries = VolumeQueries(Mock(), Mock(), Mock(), Mock())
    queries.add(PeerQuery("fail", fail, dict[str, int]))
    answer = asyncio.run(queries.answer("", "fail", {"errno": errno.EIO}))
    assert answer.error == "cannot read /bricks/a: Input/output error"
    with pytest.raises(OSError, match="Bad file descriptor"):
        asyncio.run(queries.answer("", "fail", {"errno": errno.EBADF}))
