"""The daemon loads only what it uses, because every import costs each peer memory and startup time."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.fast

# of this test run
OWN_ADDRESS = f"127.{os.getpid() >> 16 & 255}.{os.getpid() >> 8 & 255}.{os.getpid() & 255 | 2}"

UP = """
import gc, os, signal, sys, threading, time
from gd2raft.main import main
def stop_when_up():
    end = time.monotonic() + 60
    while not (gc.isenabled() and gc.get_freeze_count()) and time.monotonic() < end:
        time.sleep(0.02)
    print("collects", gc.isenabled(), gc.get_freeze_count() > 0, flush=True)
    os.kill(os.getpid(), signal.SIGTERM)
gc.disable()
threading.Thread(target=stop_when_up).start()
sys.exit(main(sys.argv[1:]))
"""

PROGRAM = """
import sys
from gd2raft.main import main
status = main(sys.argv[1:])
from gd2raft.daemon.registry import registry
registry()  # A start that succeeds also loads the features.
print(status, *sorted({name.partition(".")[0] for name in sys.modules} | {name for name in sys.modules if name.startswith(("aiohttp.", "gd2raft."))}))
"""


def test_a_starting_daemon_loads_no_library_for_unused_features(tmp_path: Path) -> None:
    """A state directory that cannot be created stops the daemon after its imports."""
    (tmp_path / "state").write_text("a file, not a directory")
    words = [
        "--localstatedir",
        tmp_path / "state",
        "--rundir",
        tmp_path / "run",
        "--logdir",
        tmp_path / "log",
        "--logfile",
        "gd2.log",
    ]
    done = subprocess.run(
        [sys.executable, "-c", PROGRAM, *words], capture_output=True, text=True, timeout=60
    )
    status, *loaded = done.stdout.split()
    assert status == "1", done.stderr
    assert "cannot create directory" in done.stderr
    assert done.returncode == 0, done.stderr
    assert {"aiohttp", "aiohttp.web", "pysyncobj", "gd2raft.daemon.daemon"} <= set(loaded)
    unused = {
        "aiohttp.client",
        "apprise",
        "rich",
        "cryptography",
        "requests",
        "pytest",
        "click",
        "jinja2",
        "psutil",
        "gd2raft.store.etcd",
    }
    assert not unused & set(loaded)


def test_a_running_daemon_collects_garbage_but_skips_objects_from_startup(
    tmp_path: Path,
) -> None:
    """It collects no garbage during startup."""
    words = [
        "--localstatedir",
        tmp_path / "state",
        "--rundir",
        tmp_path / "run",
        "--logdir",
        tmp_path / "log",
        "--logfile",
        "-",
    ]
    words += ["--peeraddress", f"{OWN_ADDRESS}:24008", "--clientaddress", f"{OWN_ADDRESS}:24007"]
    words += ["--hooksdir", tmp_path / "hooks", "--glusterdsocket="]
    done = subprocess.run(
        [sys.executable, "-c", UP, *words], capture_output=True, text=True, timeout=90
    )
    assert (done.returncode, done.stdout) == (0, "collects True True\n"), done.stderr


DECLARATIONS = """
import gc, sys
if sys.argv[1] == "lean":
    import gd2raft.daemon.lean_imports
from gd2raft.daemon.registry import registry
for query in registry().queries.values():
    print(*query._declaration())
print(sum(getattr(each, "__name__", "") == "__annotate__" for each in gc.get_objects() if type(each) is type(lambda: 0)))
"""


def test_the_daemon_frees_most_annotations_but_its_queries_keep_their_types() -> None:
    def declarations(mode: str) -> list[str]:
        command = [sys.executable, "-c", DECLARATIONS, mode]
        return subprocess.check_output(command, text=True, timeout=60).splitlines()

    *whole, annotated = declarations("whole")
    *lean, still_annotated = declarations("lean")
    assert lean == whole
    assert len(lean) > 50
    assert int(still_annotated) < int(annotated) * 0.6
