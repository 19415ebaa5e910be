"""Processes are started and watched without the functions that some builds of Python lack."""

import asyncio
import os
import select
import signal
import subprocess
from pathlib import Path

import pytest
from waiting import until

from gd2raft.process import spawn
from gd2raft.process.pidfd import P_PIDFD, pidfd_open, pidfd_send_signal

pytestmark = pytest.mark.fast


def test_a_process_is_signalled_and_its_exit_is_reported() -> None:
    with subprocess.Popen(["sleep", "60"]) as process:
        pidfd = pidfd_open(process.pid)
        try:
            pidfd_send_signal(pidfd, 0)
            assert not os.get_inheritable(pidfd)
            assert not select.select([pidfd], [], [], 0)[0]
            pidfd_send_signal(pidfd, signal.SIGTERM)
            assert select.select([pidfd], [], [], 20)[0]
            ended = os.waitid(P_PIDFD, pidfd, os.WEXITED | os.WNOWAIT)
            assert ended and (ended.si_pid, ended.si_status) == (process.pid, signal.SIGTERM)
            process.wait(20)
            with pytest.raises(ProcessLookupError):
                pidfd_send_signal(pidfd, 0)
            with pytest.raises(ProcessLookupError):
                pidfd_open(process.pid)
        finally:
            os.close(pidfd)
            process.kill()


def test_a_program_gets_its_own_session() -> None:
    pid = spawn._execute(["/bin/sleep", "60"])
    try:
        asyncio.run(
            until(
                lambda: Path(f"/proc/{pid}/comm").read_text() == "sleep\n",
                "the requested program runs",
            )
        )
        assert os.getsid(pid) == pid
        assert os.readlink(f"/proc/{pid}/fd/1") == os.devnull
    finally:
        os.kill(pid, signal.SIGKILL)
        os.waitpid(pid, 0)
