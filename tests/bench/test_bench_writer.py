"""The lab's writer notices every acknowledged block that a copy lacks."""

import json
import shutil
import subprocess
import sys
from pathlib import Path

from bench.rig import writer
from bench.rig.waiting import until
from bench.rig.writer import Block, Write, Writer, failures, lost

SIZE = 512


def written(*blocks: Block) -> list[Write]:
    client = Writer([blocks], SIZE, 0.0)
    client.run()
    return client.writes


def test_a_changed_a_truncated_and_a_missing_block_are_lost(tmp_path: Path) -> None:
    mount = tmp_path / "mount"
    mount.mkdir()
    journal = [Block(f"{mount}/journal", number * SIZE) for number in (0, 1, 2, 0)]
    writes = written(*journal, Block(f"{mount}/new", stays_open=False))
    copy = Path(shutil.copytree(mount, tmp_path / "brick"))
    assert not lost(writes, copy)

    data = bytearray((copy / "journal").read_bytes())
    data[SIZE] ^= 1
    (copy / "journal").write_bytes(data[:-1])
    (copy / "new").unlink()
    changed, truncated, missing = lost(writes, copy)
    assert changed.endswith(f"journal lacks the acknowledged block at offset {SIZE}")
    assert truncated.endswith(f"journal lacks the acknowledged block at offset {2 * SIZE}")
    assert "new cannot be read" in missing


def test_a_refused_write_is_a_failure_and_not_a_loss(tmp_path: Path) -> None:
    writes = written(Block(f"{tmp_path}/nowhere/new", stays_open=False))
    assert len(failures(writes)) == 1
    assert not lost(writes, tmp_path)


def test_the_program_prints_its_writes_until_it_is_stopped(tmp_path: Path) -> None:
    log = tmp_path / "log"
    command = [sys.executable, writer.__file__, str(SIZE), "0.01", tmp_path / "a", tmp_path / "b"]
    with log.open("ab") as out, subprocess.Popen(command, stdout=out) as process:
        try:
            until(lambda: '/a"' in log.read_text() and '/b"' in log.read_text(), "both are written")
        finally:
            process.terminate()
    writes = [Write(*json.loads(line)) for line in log.read_text().splitlines()]
    assert process.returncode == 0
    assert not failures(writes)
    assert not lost(writes, tmp_path)
