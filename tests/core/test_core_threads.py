"""Records are loaded by the event loop and by threads at once."""

import subprocess
import sys

import pytest

PROGRAM = """
import threading, time
from gd2raft.core import model

class Inner(model.Record):
    number: "time.sleep(0.3) or int"  # holds msgspec in the middle of its analysis of Outer

class Outer(model.Record):
    inner: Inner

def load():
    assert model.load("key", b'{"inner": {"number": 1}}', Outer).inner.number == 1

model.prepare_decoding()
threading.Timer(0.1, load).start()
load()
"""


@pytest.mark.fast
def test_two_threads_that_load_the_first_record_of_a_type_do_not_crash() -> None:
    done = subprocess.run([sys.executable, "-c", PROGRAM], capture_output=True, timeout=60)
    assert (done.returncode, done.stderr) == (0, b"")
