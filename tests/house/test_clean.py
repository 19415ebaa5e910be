"""Which processes `./dev clean` stops and which it leaves alone.

The processes are fakes with the names and arguments of the real ones.
"""

import json
import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from bench import clean

pytestmark = pytest.mark.fast

ROOT = Path(__file__).resolve().parents[2]
Start = Callable[..., "subprocess.Popen[bytes]"]


@pytest.fixture
def start() -> Iterator[Start]:
    """start(program, argument) starts a process with that name, which runs until it is killed."""
    started: list[subprocess.Popen[bytes]] = []

    def one(program: Path, argument: Path | str) -> subprocess.Popen[bytes]:
        program.parent.mkdir(parents=True, exist_ok=True)
        program.symlink_to("/usr/bin/tail")
        quiet = {
            "stdin": subprocess.DEVNULL,
            "stdout": subprocess.DEVNULL,
            "stderr": subprocess.DEVNULL,
        }
        started.append(subprocess.Popen([program, "-f", "/dev/null", argument], **quiet))
        return started[-1]

    yield one
    for process in started:
        process.kill()
        process.wait(20)


def run_clean(tmp_path: Path) -> subprocess.CompletedProcess[str]:
    env = {**os.environ, "TMPDIR": str(tmp_path)}
    return subprocess.run(
        [sys.executable, "-S", "-m", "bench.clean"],
        cwd=ROOT,
        env=env,
        capture_output=True,
        text=True,
        timeout=100,
    )


@pytest.mark.parametrize(
    ("name", "owner"), [("gd2raft-demo-old", "demo.pid"), ("gd2-peers-old", "bench.pid")]
)
def test_the_leftovers_of_a_killed_demo_or_benchmark_are_stopped_and_removed(
    tmp_path, start, name, owner
):
    directory = tmp_path / name
    (directory / "peer1").mkdir(parents=True)
    (directory / owner).write_text("4194999\n")  # above any pid_max
    left = [
        start(tmp_path / "bin" / name, directory / "peer1" / "x")
        for name in ("gd2raft", "glusterfsd", "glusterfs")
    ]
    result = run_clean(tmp_path)
    assert result.returncode == 0, result.stderr
    assert result.stdout == f"{directory}: removed, 3 processes stopped\n"
    assert all(process.wait(20) != 0 for process in left)
    assert not directory.exists()


def test_other_programs_and_other_directories_are_left_alone(tmp_path, start):
    directory = tmp_path / "gd2raft-demo-old"
    directory.mkdir()
    (directory / "demo.pid").write_text("4194999\n")
    reader = start(tmp_path / "bin" / "tail", directory / "daemon.log")
    brick = start(tmp_path / "bin" / "glusterfsd", f"{directory}er/brick")
    assert run_clean(tmp_path).returncode == 0
    assert not directory.exists()
    assert (reader.poll(), brick.poll()) == (None, None)


@pytest.mark.parametrize(
    ("name", "file", "module"),
    [("gd2raft-demo-live", "demo.pid", "bench.demo"), ("gd2-peers-live", "bench.pid", "bench")],
)
def test_a_run_that_is_still_active_is_named_and_left_alone(tmp_path, start, name, file, module):
    directory = tmp_path / name
    directory.mkdir()
    owner = start(tmp_path / "bin" / "python", module)
    brick = start(tmp_path / "bin" / "glusterfsd", directory / "brick")
    (directory / file).write_text(f"{owner.pid}\n")
    result = run_clean(tmp_path)
    assert result.returncode == 0
    assert f"still runs as pid {owner.pid}" in result.stdout
    assert directory.exists()
    assert (owner.poll(), brick.poll()) == (None, None)


@pytest.mark.parametrize(
    "name", ["gd2raft-demo-notes/todo", "gd2raft-demo-output.txt", "gd2-peers-results/1000.json"]
)
def test_a_users_file_with_a_similar_name_is_kept(tmp_path, name):
    file = tmp_path / name
    file.parent.mkdir(exist_ok=True)
    file.write_text("mine")
    result = run_clean(tmp_path)
    assert result.returncode == 0, result.stderr
    assert file.read_text() == "mine"


def test_clean_reports_when_there_are_no_leftovers(tmp_path):
    assert run_clean(tmp_path).stdout == "no demo or benchmark left anything behind\n"


@pytest.mark.parametrize("another_runs", [False, True])
def test_settings_changed_by_a_killed_benchmark_are_restored(
    another_runs, tmp_path, monkeypatch, capsys
):
    """If another benchmark still needs the setting, that benchmark restores it."""
    setting, board, directory = (
        tmp_path / "setting",
        tmp_path / "gd2raft-bench-4194999",
        tmp_path / "there",
    )
    setting.write_text("changed")
    board.touch()
    directory.mkdir()
    of_another = tmp_path / f"gd2raft-bench-{os.getpid()}.json"
    for note in [board.with_suffix(".json"), *([of_another] if another_runs else [])]:
        note.write_text(
            json.dumps(
                {
                    "folder": str(directory),
                    "remove": [str(board), str(note)],
                    "write": [["/proc/version", "1"], [str(setting), "1"]],
                }
            )
        )
    monkeypatch.setattr(clean, "SHARED", tmp_path)
    assert clean.undo_killed() == [directory]
    assert setting.read_text() == ("changed" if another_runs else "1")
    assert sorted(tmp_path.iterdir()) == sorted(
        [setting, directory, *([of_another] if another_runs else [])]
    )
    output = capsys.readouterr().out
    assert "undone" in output and ("/proc/version can't be set back" in output) is not another_runs
    assert clean.undo_killed() == []
