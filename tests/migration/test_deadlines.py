"""The kernel kills a worker if any of its threads hangs."""

import signal
import subprocess
import sys

ONE_THREAD_HANGS = """
import threading, time
from gd2raft.migration import reporter
def hang():
    with reporter.killed_after(1):
        time.sleep(600)
threading.Thread(target=hang).start()
while True:
    reporter.set_deadline(600)
    time.sleep(0.01)
"""


def test_a_busy_thread_does_not_keep_a_worker_alive_whose_other_thread_hangs():
    done = subprocess.run([sys.executable, "-c", ONE_THREAD_HANGS], timeout=60)
    assert done.returncode == -signal.SIGALRM
