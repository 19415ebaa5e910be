"""How the daemon's event loop differs from uvloop."""

import asyncio
import os
import subprocess
from typing import Any

import pytest

from gd2raft.daemon import event_loop

pytestmark = pytest.mark.fast


def test_a_descriptor_of_a_child_is_closed_once(monkeypatch):
    """A second close could hit a file that another thread has opened with the same number."""
    given: list[Any] = []
    popen = subprocess.Popen

    def noted(*words: Any, **options: Any) -> Any:
        given.append(popen(*words, **options))
        return given[-1]

    monkeypatch.setattr(subprocess, "Popen", noted)

    async def main() -> bytes:
        pipe = subprocess.PIPE
        child = await asyncio.create_subprocess_exec("cat", stdin=pipe, stdout=pipe)
        assert given[0].stdin.closed and given[0].stdout.closed, "uvloop can't close them again"
        output, _ = await child.communicate(b"hello")
        held = [os.open("/dev/null", os.O_RDONLY) for _ in range(8)]
        await asyncio.sleep(0)
        for descriptor in held:
            os.close(descriptor)  # raises OSError if it is already closed
        return output

    assert event_loop.run(main()) == b"hello"
