"""A sharded file keeps its true size when it is read while it grows."""

import os
import subprocess
from pathlib import Path

import pytest
from kit.pool import MakePool

pytestmark = pytest.mark.real
BLOCK_BYTES, BLOCKS = 64 << 10, 300


def write_while_reading(file: Path) -> None:
    file.touch()
    command = ["dd", "if=/dev/zero", f"of={file}", f"bs={BLOCK_BYTES}", f"count={BLOCKS}"]
    with subprocess.Popen([*command, "conv=fsync,notrunc", "status=none"]) as writer:
        while writer.poll() is None:
            os.listdir(file.parent)
            subprocess.run(["tail", "-c1", file], capture_output=True, check=False)
    assert writer.returncode == 0


def test_a_file_that_is_read_while_it_grows_keeps_its_size(make_pool: MakePool) -> None:
    pool = make_pool(3).start().form()
    pool.made("v", replica=3)
    pool[0].gd2("volume", "set", "v", "group", "virt")
    pool.online("v")
    root = pool.mount("v").path
    for name in "abc":
        write_while_reading(root / name)
    fresh = pool.mount("v").path
    assert [len((fresh / name).read_bytes()) for name in "abc"] == [BLOCKS * BLOCK_BYTES] * 3
