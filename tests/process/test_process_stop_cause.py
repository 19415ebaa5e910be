"""Distinguishing a manual stop from a failure by the exit code, the SIGNOUT and the log."""

from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import SimpleNamespace
from typing import cast

import pytest

from gd2raft.process.command_line import CommandLine
from gd2raft.process.handle import Handle
from gd2raft.process.recent_exits import RecentExits
from gd2raft.process.stop_cause import was_stopped

pytestmark = pytest.mark.fast

SIGNAL = "W [glusterfsd.c:1458:cleanup_and_exit] (-->a) 0-: received signum (15), shutting down"
DISK = "M [MSGID: 113075] [posix-helpers.c:2161:f] 0-v-posix: health-check failed, going down"


@pytest.mark.parametrize(
    ("code", "signed_out", "lines", "stopped"),
    [
        (15, False, [], True),
        (-15, False, [], True),
        (-9, False, [], False),
        (-9, True, [], True),
        (-11, False, [], False),
        (1, True, [], False),
        (None, False, [], False),
        (None, True, [], True),
        (None, False, [(0, SIGNAL)], True),
        (None, False, [(600, SIGNAL)], False),
        (15, True, [(30, DISK), (0, SIGNAL)], False),
        (None, True, [(30, DISK), (0, SIGNAL)], False),
        (15, True, [(2, DISK), (0, SIGNAL)], True),
    ],
)
def test_only_a_request_to_exit_counts_as_a_manual_stop(
    tmp_path: Path, code: int | None, signed_out: bool, lines: list[tuple[int, str]], stopped: bool
) -> None:
    handle = exited(tmp_path / "log", code, lines)
    assert was_stopped(handle, 0, RecentExits(), signed_out=signed_out) is stopped


def test_the_shutdown_of_another_process_with_the_same_log_is_not_a_manual_stop(
    tmp_path: Path,
) -> None:
    handle, exits = exited(tmp_path / "log", None, [(1, SIGNAL)]), RecentExits()
    exits.add(handle.line.log_file, handle.pid)  # An earlier member of the same process.
    exits.add(str(tmp_path / "other log"), handle.pid + 1)
    assert was_stopped(handle, 0, exits, signed_out=False)
    exits.add(handle.line.log_file, handle.pid + 2)
    assert not was_stopped(handle, 0, exits, signed_out=False)


def exited(log: Path, code: int | None, lines: list[tuple[int, str]]) -> Handle:
    """Return a process whose log has these lines, each with its age in seconds."""
    now = datetime.now(UTC)
    log.write_text(
        "".join(
            f"[{now - timedelta(seconds=age_s):%Y-%m-%d %H:%M:%S.%f %z}] {text}\n"
            for age_s, text in lines
        )
    )
    return cast(Handle, SimpleNamespace(line=CommandLine(log_file=str(log)), exit_code=code, pid=7))
