"""When glusterd counts as stopped."""

import os
import subprocess
import sys
from pathlib import Path

from bench.rig.waiting import until
from gd2raft.takeover import services

OUTLIVED = """
import ctypes, os, threading
threading.Thread(target=lambda: (os.read(0, 1), os._exit(0))).start()
ctypes.CDLL(None).pthread_exit(None)
"""
"""A program whose first thread exits at once, and whose second thread exits when its input ends."""


def test_a_process_is_alive_until_its_last_thread_has_exited() -> None:
    """A killed glusterd with a hanging disk looks like a zombie but still holds its port."""
    with subprocess.Popen([sys.executable, "-S", "-c", OUTLIVED], stdin=subprocess.PIPE) as child:
        process = Path(f"/proc/{child.pid}")
        until(lambda: "zombie" in (process / "status").read_text(), "the first thread has exited")
        assert services.lives_here(process)
        assert child.stdin is not None
        child.stdin.close()
        os.waitid(os.P_PID, child.pid, os.WEXITED | os.WNOWAIT)
        assert not services.lives_here(process)
