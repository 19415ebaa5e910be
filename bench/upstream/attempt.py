"""Runs one test in a sandbox and reads the result from its TAP output."""

import os
import re
import subprocess
import sys
import threading
import time
from dataclasses import dataclass
from pathlib import Path

from bench.upstream import sandbox, suites

ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "LANG": "C.UTF-8"}
NAMESPACES = ("--net", "--mount", "--pid", "--uts", "--ipc", "--fork", "--kill-child")
CHECK = re.compile(r"^(ok|not ok) +\d+ \[.*?\] < *(\d+)> (.*)", re.MULTILINE)
POLL_S = 0.5


@dataclass(frozen=True)
class Settings:
    source: Path
    out: Path
    daemon: str
    commit: str
    limit_s: int
    failures_max: int


@dataclass(frozen=True)
class Result:
    """One attempt at a test.

    `outcome` is passed, failed, timeout or skipped. `line` and `detail` describe the first check
    that failed, or `detail` says why the test was skipped. `cpu_s` is 0 if the test was cut short.
    """

    test: str
    outcome: str
    daemon: str
    commit: str
    ok: int = 0
    planned: int = 0
    line: int = 0
    detail: str = ""
    wall_s: int = 0
    cpu_s: int = 0

    @property
    def failed(self) -> bool:
        return self.outcome in ("failed", "timeout")

    def __str__(self) -> str:
        where = f"line {self.line}: " if self.line else ""
        counts = f"{self.ok:4}/{self.planned:<4} {self.wall_s:4} s"
        return f"{self.outcome:8}{counts}  {self.test}  {where}{self.detail[:200]}".rstrip()


@dataclass(frozen=True)
class Tap:
    """What a test has printed so far."""

    planned: int
    ok: int
    failures: list[tuple[int, str]]
    skips_itself: bool

    @classmethod
    def parse(cls, text: str) -> Tap:
        plan = re.search(r"^1\.\.(\d+)", text, re.MULTILINE)
        checks = [(word == "ok", int(line), detail) for word, line, detail in CHECK.findall(text)]
        return cls(
            planned=int(plan[1]) if plan else 0,
            ok=sum(ok for ok, _, _ in checks),
            failures=[(line, detail) for ok, line, detail in checks if not ok],
            skips_itself=any(line == 0 for _, line, _ in checks),
        )

    def verdict(self, *, timed_out: bool) -> tuple[str, int, str]:
        """Return the outcome, line and detail of a `Result`."""
        if self.failures:
            return "failed", *self.failures[0]
        if timed_out:
            return "timeout", 0, ""
        if self.skips_itself:
            return "skipped", 0, "skips itself"
        if self.ok < self.planned or not self.planned:
            return "failed", 0, "ended early; see stderr.txt"
        return "passed", 0, ""


def run(test: str, settings: Settings, stop: threading.Event) -> Result:
    """Run a test. Its output, and its logs unless it passes, stay in a directory below `out`."""
    script = suites.script_of(settings.source, test)
    if reason := suites.why_left_out(script, settings.daemon):
        return Result(test, "skipped", settings.daemon, settings.commit, detail=reason)
    limit_s = max([settings.limit_s, *map(int, re.findall(r"SCRIPT_TIMEOUT=(\d+)", script))])
    directory = settings.out / settings.daemon / test.removesuffix(".t")
    _remove(directory)
    directory.mkdir(parents=True)
    began = time.monotonic()
    process = _start(test, directory, settings)
    try:
        while process.poll() is None and time.monotonic() < began + limit_s:
            if stop.wait(POLL_S) or len(_tap(directory).failures) >= settings.failures_max:
                break
        timed_out, wall_s = process.poll() is None, int(time.monotonic() - began)
    finally:
        _kill(process)
        _remove(directory / "disk", directory / sandbox.IMAGE, directory / "layers")
    tap, cpu_s = _tap(directory), _cpu_s(directory / "log/ticks")
    outcome, line, detail = tap.verdict(timed_out=timed_out)
    if outcome == "passed":
        _remove(directory / "log")
    counts = (tap.ok, tap.planned, line, detail, wall_s, cpu_s)
    return Result(test, outcome, settings.daemon, settings.commit, *counts)


def _start(test: str, directory: Path, settings: Settings) -> subprocess.Popen[bytes]:
    inside = [sys.executable, "-I", sandbox.__file__, str(settings.source), str(directory)]
    # A shell makes its background jobs ignore SIGINT, which a test may need.
    command = [
        "env",
        "--default-signal",
        "setpriv",
        "--pdeathsig=KILL",
        "unshare",
        *NAMESPACES,
        *inside,
    ]
    with open(directory / "tap.txt", "wb") as tap, open(directory / "stderr.txt", "wb") as stderr:
        return subprocess.Popen(
            [*command, test, settings.daemon],
            env=ENVIRONMENT,
            stdin=subprocess.DEVNULL,
            stdout=tap,
            stderr=stderr,
            start_new_session=True,
        )


def _kill(process: subprocess.Popen[bytes]) -> None:
    """Kill the sandbox. The kernel kills all processes of a pid namespace with its first one."""
    if process.poll() is None:
        process.kill()
        process.wait()
        time.sleep(1)  # They exit a moment after `unshare`, and write to the disk until then.


def _tap(directory: Path) -> Tap:
    return Tap.parse((directory / "tap.txt").read_text(errors="replace"))


def _cpu_s(ticks: Path) -> int:
    words = ticks.read_text().split() if ticks.exists() else []
    return round(sum(map(int, words)) / os.sysconf("SC_CLK_TCK"))


def _remove(*paths: Path) -> None:
    """Remove directories with `rm`, because some tests make trees deeper than Python's stack."""
    subprocess.run(["rm", "-rf", "--one-file-system", *paths], check=False)
