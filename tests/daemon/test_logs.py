"""A line of the log never waits for its destination."""

import os
import re
from pathlib import Path

import pytest

from gd2raft.daemon import logs

pytestmark = pytest.mark.fast


def test_lines_wait_in_order_while_the_log_hangs_and_those_beyond_the_limit_are_counted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(logs, "WAITING_BYTES_MAX", 1000)
    os.mkfifo(path := tmp_path / "log")  # Opening it blocks until there is a reader.
    stream = logs.LogStream(path)
    lines = [f"line {number:04}\n" for number in range(500)]
    for line in lines:
        stream.write(line)
    assert not stream.drain(0.01)

    with path.open("rb", buffering=0) as reader:
        assert stream.drain(60)
        stream.write("later\n")
        assert stream.drain(60)
        *written, later = reader.read(65536).decode().splitlines(keepends=True)
    kept = [line for line in written if line in lines]
    missing = re.findall(r"lines are missing here.* lines=(\d+)", "".join(written))
    assert kept[:100] == lines[:100] and len(kept) <= 101
    assert len(kept) + sum(map(int, missing)) == len(lines)
    assert later == "later\n"
