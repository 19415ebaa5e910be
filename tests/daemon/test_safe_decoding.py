"""The event loop and threads may decode a type for the first time at the same moment."""

import subprocess
import sys

import pytest

PROGRAM = """
import msgspec, threading, time
from gd2raft.daemon import safe_decoding

class Inner(msgspec.Struct):
    number: "time.sleep(0.3) or int"  # This keeps msgspec in the middle of its analysis of Outer.

class Outer(msgspec.Struct):
    inner: Inner

def load(type_):
    value = dict(inner=dict(number=1))
    assert ({call}).inner.number == 1

safe_decoding.install()
threading.Timer(0.1, load, [Outer | None]).start()
load(Outer)
"""


@pytest.mark.fast
@pytest.mark.parametrize(
    "call",
    [
        "msgspec.json.decode(msgspec.json.encode(value), type=type_)",
        "msgspec.msgpack.decode(msgspec.msgpack.encode(value), type=type_)",
        "msgspec.convert(value, type_)",
    ],
    ids=["json", "msgpack", "convert"],
)
def test_two_threads_that_decode_a_new_type_do_not_crash(call: str) -> None:
    command = [sys.executable, "-c", PROGRAM.format(call=call)]
    done = subprocess.run(command, capture_output=True, timeout=60)
    assert (done.returncode, done.stderr) == (0, b"")
