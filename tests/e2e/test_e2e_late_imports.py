"""A running daemon imports nothing on its event loop, where a slow system disk would stall it."""

from pathlib import Path

import pytest
from kit.pool import MakePool

from bench.rig.waiting import until

pytestmark = pytest.mark.real

# The daemon freezes its objects when its start is over.
RECORDER = """
import gc, sys, threading
def record(event, arguments):
    if event == "import" and gc.get_freeze_count():
        on_loop = threading.current_thread() is threading.main_thread()
        with open({log!r}, "a") as log:
            print("loop" if on_loop else "thread", arguments[0], file=log)
sys.addaudithook(record)
"""


def test_the_parts_that_are_loaded_late_are_imported_in_threads(
    make_pool: MakePool, tmp_path: Path
) -> None:
    log = tmp_path / "imports.log"
    (tmp_path / "sitecustomize.py").write_text(RECORDER.format(log=str(log)))
    pool = make_pool(2, "loopback")
    for peer in pool.peers:
        peer.program = ["env", f"PYTHONPATH={tmp_path}", *peer.program]
    log.touch()
    pool.start()
    until(
        lambda: log.read_text().count("thread psutil._pslinux\n") == 2,
        "both daemons have warmed up",
    )
    first, second = pool.form().peers
    pool.made("v", replica=2)
    (pool.mount("v").path / "file").write_text("text")
    first.gd2_done("user", "add", "ann", "role", "viewer")
    until(lambda: "ann" in second.gd2_done("user", "list").out, "the other peer knows the user")
    first.gd2_done("volume", "status", "v")
    for path in ("/v1/pool-file", "/v1/pool-file/schema", "/openapi.json"):
        first.get(path)
    assert "read-ahead" in first.gd2("volume", "set", "v", "performance.reed-ahead", "on").err
    assert first.gd2("webhook", "test", f"https://{second.address}:9/").code != 0
    first.gd2("health")
    first.gluster("volume", "info", "--xml")
    for path in ("/ui", "/metrics"):
        first.text(path)

    lines = [line.split() for line in log.read_text().splitlines()]
    late = {module.partition(".")[0] for where, module in lines if where == "thread"}
    assert {"aiohttp", "cryptography", "jinja2"} <= late
    assert [module for where, module in lines if where == "loop"] == []
