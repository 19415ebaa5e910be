"""`./dev clean`: stops and removes what a demo or a benchmark has left behind.

It finds processes and mounts by the run's directory in their command lines and mount points, and
stops them by pid. It imports only the standard library, so that it works without a .venv.
"""

import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

PREFIX, BENCH_PREFIX = "gd2raft-demo-", "gd2-peers-"
DAEMON, GLUSTER = "gd2raft", ("glusterfsd", "glusterfs")
UNMOUNT_WAIT_S, END_WAIT_S = 60.0, 10.0
SHARED = Path("/dev/shm")


class Failed(Exception):
    """The demo or its clean-up cannot continue. The message says what failed and where to look."""


def processes_of(directory: Path, names: tuple[str, ...] = (DAEMON, *GLUSTER)) -> list[int]:
    """Pids of daemons, bricks, self-heal daemons and mounts of one demo.

    An editor or a `tail` on its files is none of them.
    """
    found = []
    for entry in Path("/proc").iterdir():
        if not entry.name.isdigit():
            continue
        try:
            words = (entry / "cmdline").read_bytes().decode(errors="replace").split("\0")
        except OSError:
            continue
        # The second word, too: a script runs as `python3 .../gd2raft ...`.
        # The daemon then renames itself to "gd2raft as /glusterd", which may displace that word.
        programs = {Path(word).name for word in words[:2]} | {words[0].partition(" as /")[0]}
        if not programs.isdisjoint(names) and any(f"{directory}/" in word for word in words):
            found.append(int(entry.name))
    return found


def mounts_of(directory: Path) -> list[str]:
    points = (line.split()[1] for line in Path("/proc/mounts").read_text().splitlines())
    return [point for point in points if point.startswith(f"{directory}/")]


def signal_all(pids: list[int], number: signal.Signals) -> None:
    for pid in pids:
        try:
            os.kill(pid, number)
        except ProcessLookupError:
            continue


def end_processes(directory: Path, names: tuple[str, ...]) -> None:
    """Send SIGTERM, and then SIGKILL."""
    for number in (signal.SIGTERM, signal.SIGKILL):
        signal_all(processes_of(directory, names), number)
        deadline = time.monotonic() + END_WAIT_S
        while processes_of(directory, names) and time.monotonic() < deadline:
            time.sleep(0.1)


def end_all(directory: Path) -> None:
    """Unmount, stop the daemons, and then stop the processes that they would have restarted.

    Raises Failed if something remains.
    """
    for mount in mounts_of(directory):
        subprocess.run(
            ["umount", "-l", mount],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=UNMOUNT_WAIT_S,
        )
    end_processes(directory, (DAEMON,))
    end_processes(directory, GLUSTER)
    left = [*map(str, processes_of(directory)), *mounts_of(directory)]
    if left:
        raise Failed(f"these processes and mounts of {directory} remain: {', '.join(left)}")


def owner_alive(directory: Path) -> int:
    """Return the pid of the demo or benchmark that still uses this directory, or 0."""
    of_bench = directory.name.startswith(BENCH_PREFIX)
    try:
        pid = int((directory / ("bench.pid" if of_bench else "demo.pid")).read_text())
        words = Path(f"/proc/{pid}/cmdline").read_bytes().split(b"\0")
    except OSError, ValueError:
        return 0
    return (
        pid
        if any(
            word in (b"bench", b"bench.demo") or word.endswith(b"/bench/__main__.py")
            for word in words
        )
        else 0
    )


def undo_killed() -> list[Path]:
    """Undo what killed benchmarks recorded (crowd/traces.py), and return their directories.

    Other users' records are left alone.
    """
    directories = []
    notes = {
        note: Path(f"/proc/{note.stem.rpartition('-')[2]}").exists()
        for note in sorted(SHARED.glob("gd2raft-bench-*.json"))
    }
    for note in [note for note, runs in notes.items() if not runs and os.access(note, os.W_OK)]:
        left = json.loads(note.read_text())
        # A running benchmark still needs the value, and will restore it.
        for file, text in left["write"] if not any(notes.values()) else ():
            try:
                Path(file).write_text(text)
            except OSError as error:  # not root, or in a container
                print(f"{file} can't be set back to {text}: {error.strerror}")
        for name in left["remove"]:
            Path(name).unlink(missing_ok=True)
        print(f"{note}: the changes of a killed benchmark were undone")
        directories.append(Path(left["folder"]))
    return [directory for directory in directories if directory.exists()]


def main() -> int:
    """Clean up after every demo and `bench peers` whose own process has exited.

    A run that is still active is only reported. A directory without a pid file is not ours,
    whatever its name.
    """
    place = Path(tempfile.gettempdir())
    pid_files = (*place.glob(f"{PREFIX}*/demo.pid"), *place.glob(f"{BENCH_PREFIX}*/bench.pid"))
    directories = sorted({file.parent for file in pid_files}.union(undo_killed()))
    for directory in directories:
        if pid := owner_alive(directory):
            print(
                f"{directory}: its demo or benchmark still runs as pid {pid}. Stop it with Ctrl-C or kill {pid}."
            )
            continue
        count = len(processes_of(directory))
        end_all(directory)
        while directory.exists():
            # Its owner may be exiting and removing it too.
            with contextlib.suppress(FileNotFoundError):
                shutil.rmtree(directory)
        print(f"{directory}: removed, {count} processes stopped")
    if not directories:
        print("no demo or benchmark left anything behind")
    return 0


if __name__ == "__main__":
    sys.exit(main())
