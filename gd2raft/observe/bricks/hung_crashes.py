"""Finds the bricks and services that have crashed but do not exit.

GlusterFS logs a report from its signal handler, which can deadlock or loop and fill the disk. A
report in the log only makes a process suspect, because a file's name can put any line there. The
process is killed once it has also stopped answering, unless the kernel is writing its core file.
One that still answers is only reported, if the kernel shows a thread in that handler.
"""

import asyncio
import contextlib
import re
from dataclasses import dataclass

from gd2raft.process import ProcessManager, crashes, log_errors, procfs
from gd2raft.process.command_line import CommandLine
from gd2raft.process.disk_calls import DISKS
from gd2raft.sunrpc.brickop import BrickOpClient

LOOK_S = 10.0
ANSWER_S = 5.0
READ_S = 10.0
LOOKS = 3
"""Looks are counted instead of seconds, so that a pause of the whole machine proves nothing."""
LOGS = "logs"
"""Stands for the disk of the logs, so that a hang there delays no call to a brick."""
_REPORT = re.compile(r"^(pending frames:|frame : type\(|signal received: )", re.MULTILINE)


@dataclass
class Watched:
    """`silent` and `in_handler` count the looks in a row at which a suspect process was so."""

    log_offset: int
    is_suspect: bool = False
    silent: int = 0
    in_handler: int = 0


class HungCrashes:
    def __init__(self, processes: ProcessManager) -> None:
        self._processes = processes
        self._watched: dict[int, Watched] = {}

    async def run(self) -> None:
        while True:
            await asyncio.sleep(LOOK_S)
            await self.look()

    async def look(self) -> None:
        running = self._processes.gluster_processes()
        self._watched = {
            pid: self._watched.get(pid) or Watched(log_offset)
            for pid, (_, log_offset) in running.items()
        }
        if not running:
            return
        lines = {pid: line for pid, (line, _) in running.items()}
        with contextlib.suppress(OSError):  # The disk of the logs hangs.
            await DISKS.run(LOGS, self._read_logs, lines, timeout_s=READ_S)
        suspects = (pid for pid, watched in self._watched.items() if watched.is_suspect)
        await asyncio.gather(*(self._examine(pid, lines[pid]) for pid in suspects))

    def _read_logs(self, lines: dict[int, CommandLine]) -> None:
        for pid, line in lines.items():
            if (watched := self._watched.get(pid)) is None:
                continue  # It has exited while this call was waiting for the disk.
            if (size := log_errors.size_of(line.log_file)) != watched.log_offset:
                text = log_errors.tail_since(line.log_file, watched.log_offset)
                watched.is_suspect |= bool(_REPORT.search(text))
                watched.log_offset = size

    async def _examine(self, pid: int, line: CommandLine) -> None:
        watched = self._watched[pid]
        is_silent = await BrickOpClient(line.socket, timeout_s=ANSWER_S).is_silent()
        in_handler = procfs.handles_one_of(pid, crashes.FATAL_SIGNALS)
        if procfs.is_dumping_core(pid):
            watched.silent = watched.in_handler = 0
            return
        watched.silent = watched.silent + 1 if is_silent else 0
        watched.in_handler = watched.in_handler + 1 if in_handler else 0
        watched.is_suspect = is_silent or in_handler
        if watched.silent >= LOOKS:
            self._processes.kill_crashed(pid)
        elif watched.in_handler == LOOKS and not is_silent:
            cause = f"it still runs and may fill its log, so end it with `kill -9 {pid}`"
            self._processes.report_crash(pid, cause)
