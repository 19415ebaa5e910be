"""When glusterd counts as ended."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

from kit.waiting import until

from gd2raft.takeover import services

OUTLIVED = """
import ctypes, os, threading
threading.Thread(target=lambda: (os.read(0, 1), os._exit(0))).start()
ctypes.CDLL(None).pthread_exit(None)
"""
"""Its first thread ends at once, the other one with its input."""


def test_a_process_lives_until_its_last_thread_has_ended() -> None:
    """As a killed glusterd whose disk hangs: it looks like a zombie, and holds its port."""
    with subprocess.Popen([sys.executable, "-S", "-c", OUTLIVED], stdin=subprocess.PIPE) as child:
        process = Path(f"/proc/{child.pid}")
        until(lambda: "zombie" in (process / "status").read_text(), "its first thread has ended")
        assert services.lives_here(process)
        assert child.stdin is not None
        child.stdin.close()
        os.waitid(os.P_PID, child.pid, os.WEXITED | os.WNOWAIT)
        assert not services.lives_here(process)
