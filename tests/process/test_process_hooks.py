"""Hook scripts as processes: which scripts run, in which order, and that none blocks the daemon."""

import asyncio
import contextlib
import os
import signal
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from waiting import until

from bench.rig.waiting import wait_for
from gd2raft.daemon import event_loop
from gd2raft.gluster.hooks import troubles
from gd2raft.process.file_watch import DirectoryWatch
from gd2raft.process.script_runner import OUTPUT_BYTES_MAX, Scripts

NAME = "start/post"


class Lines:
    """A logger that records its lines."""

    def __init__(self) -> None:
        self.lines: list[dict[str, Any]] = []

    def _tell(self, event: str, /, **fields: Any) -> None:
        self.lines.append({"event": event, **fields})

    debug = info = warning = error = _tell

    def of(self, script: str) -> dict[str, Any]:
        return next(line for line in self.lines if line.get("script") == script)


@pytest.fixture
def log() -> Lines:
    return Lines()


@pytest.fixture
def scripts(tmp_path: Path, log: Lines) -> Scripts:
    (tmp_path / "1" / NAME).mkdir(parents=True)
    return Scripts(tmp_path / "1", log)


def put(scripts: Scripts, name: str, text: str = "", mode: int = 0o755) -> Path:
    """Install a script that records its run and its arguments, and then executes `text`."""
    path = scripts.directory / NAME / name
    path.write_text(f'#!/bin/sh\necho "{name} $@" >> {scripts.directory}/ran\n{text}\n')
    path.chmod(mode)
    return path


def run(scripts: Scripts, *words: str, script_s: float = 20.0, all_s: float = 60.0) -> list[str]:
    """Run all scripts and return what they recorded."""
    event_loop.run(scripts.run(NAME, words, dict(os.environ), script_s=script_s, all_s=all_s))
    ran = scripts.directory / "ran"
    return ran.read_text().splitlines() if ran.exists() else []


def test_scripts_run_sequentially_in_name_order(scripts: Scripts) -> None:
    for name in ("S30c", "S5x", "S10a", "S20b"):
        put(scripts, name)
    assert run(scripts, "--volname=v1", "a b") == [
        f"{name} --volname=v1 a b" for name in ("S10a", "S20b", "S30c", "S5x")
    ]


def test_a_script_without_a_shebang_runs_in_the_shell(scripts: Scripts) -> None:
    path = put(scripts, "S10plain")
    path.write_text(path.read_text().removeprefix("#!/bin/sh\n"))
    assert run(scripts, "a") == ["S10plain a"]


@pytest.mark.parametrize(
    ("saved", "says"),
    [
        (lambda text: text.replace("\n", "\r\n").encode(), "Windows line endings"),
        (lambda text: text.encode("utf-8-sig"), "begins with a byte order mark"),
        (lambda text: text.encode("utf-16"), "UTF-16"),
        (lambda text: text.partition("\n")[2].replace("\n", "\r\n").encode(), "line endings"),
    ],
)
def test_a_script_with_windows_line_endings_is_reported_with_a_fix(
    scripts: Scripts, log: Lines, saved: Callable[[str], bytes], says: str
) -> None:
    path = put(scripts, "S10saved")
    path.write_bytes(saved(path.read_text()))
    assert run(scripts) == []
    cause = log.of("S10saved")["cause"]
    assert says in cause
    subprocess.run(["sh", "-c", cause.partition(": ")[2]], check=True)
    assert run(scripts) == ["S10saved "]


@pytest.mark.parametrize(
    ("text", "mode", "says"),
    [("", 0o644, "is not executable"), ("true\r\n", 0o755, "some Windows line endings")],
)
def test_the_advice_from_health_fixes_the_script(
    scripts: Scripts, text: str, mode: int, says: str
) -> None:
    path = put(scripts, "S10 mine", text, mode=mode)
    (message,) = troubles(scripts.directory.parent)
    assert says in message
    subprocess.run(["sh", "-c", message.partition(": ")[2]], check=True)
    assert not list(troubles(scripts.directory.parent)) and scripts.found(NAME) == [path]


def test_only_executable_files_whose_names_begin_with_a_capital_s_run(scripts: Scripts) -> None:
    put(scripts, "S10runs")
    put(scripts, "S10runs~")
    for ending in ("rpmsave", "bak", "orig", "save", "ucf-dist"):
        put(scripts, f"S10runs.{ending}")
    put(scripts, "S20plain", mode=0o644)
    put(scripts, "s30lower")
    put(scripts, "K01disabled")
    (scripts.directory / NAME / "S40folder").mkdir()
    (scripts.directory / NAME / "S50dangling").symlink_to("nowhere")
    # This is how scripts are enabled, including the packaged ones.
    (scripts.directory / NAME / "S60link").symlink_to("K01disabled")
    assert [line.split()[0] for line in run(scripts)] == ["S10runs", "K01disabled"]


def test_a_failing_script_is_logged_and_the_next_one_runs(scripts: Scripts, log: Lines) -> None:
    put(scripts, "S10fails", "echo no samba here; exit 3")
    put(scripts, "S20next")
    (broken := put(scripts, "S15broken")).write_text("#!/no/such/interpreter\n")
    assert [line.split()[0] for line in run(scripts)] == ["S10fails", "S20next"]
    assert (log.of("S10fails")["outcome"], log.of("S10fails")["output"]) == (
        "exit 3",
        "no samba here",
    )
    assert "/no/such/interpreter, named" in log.of(broken.name)["cause"]


def test_a_hanging_script_is_killed_with_all_its_children(scripts: Scripts, log: Lines) -> None:
    put(
        scripts,
        "S10hangs",
        f"trap '' TERM\nsleep 300 & echo $! > {scripts.directory}/child\nwait\nwhile :; do sleep 1; done",
    )
    put(scripts, "S20next")
    assert [line.split()[0] for line in run(scripts, script_s=0.5)] == ["S10hangs", "S20next"]
    assert "took too long" in log.of("S10hangs")["outcome"]
    assert not alive(int((scripts.directory / "child").read_text())), (
        "what the script had started still runs"
    )


def test_no_script_starts_after_the_total_time_limit(scripts: Scripts, log: Lines) -> None:
    put(scripts, "S10slow", "sleep 300")
    put(scripts, "S20late")
    assert [line.split()[0] for line in run(scripts, all_s=0.5)] == ["S10slow"]
    assert "took too long" in log.of("S20late")["event"]


def test_long_script_output_is_truncated(scripts: Scripts, log: Lines) -> None:
    put(scripts, "S10talks", "yes hello | head -c 3000000")
    run(scripts)
    message = log.of("S10talks")
    assert message["outcome"] == "exit 0"
    assert message["output"].startswith("hello") and len(message["output"]) <= OUTPUT_BYTES_MAX


def test_a_background_process_left_by_a_script_blocks_nothing(scripts: Scripts, log: Lines) -> None:
    put(scripts, "S10leaves", f"sleep 300 & echo $! > {scripts.directory}/child")
    run(scripts, script_s=3600, all_s=3600)
    assert log.of("S10leaves")["outcome"] == "exit 0"
    child = int((scripts.directory / "child").read_text())
    assert alive(child), "a script that ended well may leave something running"
    os.kill(child, 9)


def test_a_background_process_left_by_a_script_may_keep_writing_output(
    scripts: Scripts, log: Lines
) -> None:
    """The output is no longer read, but the process may be a service and must not die of SIGPIPE."""
    alive_still = scripts.directory / "alive"
    put(
        scripts,
        "S10leaves",
        f"(while [ ! -e {scripts.directory}/over ]; do sleep 0.05; done; echo said; echo said; touch {alive_still}) &",
    )
    run(scripts)
    assert log.of("S10leaves")["outcome"] == "exit 0"
    (scripts.directory / "over").touch()
    wait_for("the process has written its output", alive_still.exists, 10.0)


def test_a_script_inherits_no_descriptor_from_the_daemon(
    scripts: Scripts, log: Lines, tmp_path: Path
) -> None:
    """A script's background process would hold an inherited descriptor, such as a lock, forever."""
    held = os.open(tmp_path, os.O_RDONLY)
    os.set_inheritable(held, True)
    try:
        put(scripts, "S10looks", "exec ls -l /proc/self/fd")
        run(scripts)
    finally:
        os.close(held)
    found = [line.split()[-3] for line in log.of("S10looks")["output"].splitlines() if "->" in line]
    assert found == ["0", "1", "2", "3"], "and what ls itself has opened"


def test_a_script_that_refuses_to_exit_is_killed_when_the_daemon_stops(scripts: Scripts) -> None:
    put(
        scripts,
        "S10stays",
        f"trap '' TERM; echo $$ > {scripts.directory}/script; while :; do sleep 0.1; done",
    )

    async def stopped() -> None:
        running = asyncio.create_task(
            scripts.run(NAME, [], dict(os.environ), script_s=60, all_s=60)
        )
        await until(
            lambda: (
                (scripts.directory / "script").exists()
                and bool((scripts.directory / "script").read_text())
            ),
            "the script runs",
        )
        running.cancel()
        await asyncio.wait([running])

    event_loop.run(stopped())
    script = int((scripts.directory / "script").read_text())
    try:
        assert not alive(script)
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.kill(script, signal.SIGKILL)


def test_a_new_script_is_detected_at_once(tmp_path: Path) -> None:
    async def scenario() -> None:
        seen = asyncio.Event()
        watch = DirectoryWatch(seen.set)
        watch.watch([tmp_path, tmp_path / "missing"])
        try:
            (tmp_path / "S10new").write_text("")
            async with asyncio.timeout(5):
                await seen.wait()
        finally:
            watch.close()

    asyncio.run(scenario())


def alive(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except FileNotFoundError:
        return False
