"""Processes are started and watched correctly by a Python built for an older system.

The conda-forge build is one example.
"""

import asyncio
import os
import select
import signal
import subprocess
from pathlib import Path
from typing import Any

import pytest
from waiting import until

from gd2raft.process import spawn
from gd2raft.process.pidfd import P_PIDFD, pidfd_open, pidfd_send_signal

pytestmark = pytest.mark.fast


@pytest.mark.parametrize("built_without", [False, True])
def test_a_process_is_signalled_and_its_exit_is_reported(
    built_without: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    if built_without:
        monkeypatch.delattr(os, "pidfd_open", raising=False)
        monkeypatch.delattr(signal, "pidfd_send_signal", raising=False)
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


@pytest.mark.parametrize("built_without", [False, True])
def test_a_program_gets_its_own_session(
    built_without: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    whole = os.posix_spawn

    def of_an_old_library(*words: Any, setsid: bool = False, **options: Any) -> int:
        if setsid:
            raise NotImplementedError("posix_spawn: setsid unavailable on this platform")
        return whole(*words, **options)

    if built_without:
        monkeypatch.setattr(os, "posix_spawn", of_an_old_library)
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
