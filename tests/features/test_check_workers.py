"""The process that reads a brick for a check."""

import asyncio
from pathlib import Path

import msgspec
import pytest

from gd2raft.features.check.scan.requests import Reply, Setup
from gd2raft.features.check.scan.workers import Spares, Worker


def test_a_missing_brick_directory_is_an_answer_and_not_a_crash(
    tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    async def ask() -> str:
        worker = Worker(Setup(path=str(tmp_path / "gone")), Spares())
        try:
            return await worker.ask("{}")
        finally:
            await worker.close()

    reply = msgspec.json.decode(asyncio.run(ask()), type=Reply)
    assert reply.offline and "No such file or directory" in reply.error
    assert "Traceback" not in capfd.readouterr().err
