"""Runs glfsheal, GlusterFS's client that inspects heal indices and resolves split-brain.

glfsheal examines every index entry under AFR's locks. It runs on the peer that received the request
and reaches the bricks over the network, so no other daemon is involved. It gets its volfile as a
file and therefore needs neither glusterd nor its socket.
"""

import asyncio
import contextlib
import os
import shutil
import signal
import tempfile
from concurrent.futures import Future
from glob import glob
from pathlib import Path
from typing import IO

import msgspec

from gd2raft import subprocesses
from gd2raft.core import model
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.glfsheal_output import PENDING, SPLIT_BRAIN, report_of
from gd2raft.gluster.diagnostics.query import QueryFailed
from gd2raft.process.disk_calls import DISKS
from gd2raft.process.installed import LIBEXEC_PLACES
from gd2raft.process.log_errors import can_log
from gd2raft.process.packages import install_hint
from gd2raft.process.threads import THREADS
from gd2raft.queries.built_in import (
    GlfshealArguments,
    GlfshealResult,
    HealListing,
    ListingWanted,
    PendingOnBrick,
)
from gd2raft.tasks import cancel_tasks

PLACES = tuple(f"{place}/glfsheal" for place in LIBEXEC_PLACES)
TMP = "/tmp"
LOG_DIRECTORY = "/var/log/glusterfs"
"""The log directory that is compiled into glfsheal."""
MEND_DISK = "free space on that disk or remount it read-write, or run the command on another peer"
TIMEOUT_S = 20.0
OUTPUT_BYTES_MAX = 24 << 20
IDLE_WRITES_MAX, IDLE_LOOKS_MAX = 20, 6
"""A glfsheal that waits for a hung brick sends only a few pings between two looks."""


async def info(
    context: FeatureContext, volume: model.Volume, arguments: ListingWanted
) -> HealListing:
    """Return the entries that need healing on each brick."""
    of, to_end = arguments["of"], arguments.get("to_end", False)
    code, text = await run(context.volfile(volume), volume, [of] if of else [], to_end=to_end)
    late = code is None
    bricks = await asyncio.to_thread(
        report_of,
        text.rpartition("\n")[0] if late else text,
        listed=SPLIT_BRAIN if of == "split-brain-info" else PENDING,
    )
    if not bricks and not late:
        raise QueryFailed(
            f"GlusterFS's program glfsheal is not installed on this peer; {install_hint('glfsheal')}"
        )
    places = ((context.view().brick_host(b), b) for b in volume.bricks() if b.alias)
    real = {f"{host}:{brick.alias}": f"{host}:{brick.path}" for host, brick in places}
    for listed in bricks:  # glfsheal prints the alias of a brick that has one.
        listed["brick"] = real.get(listed["brick"], listed["brick"])
    return {"bricks": msgspec.convert(bricks, list[PendingOnBrick]), "late": late}


async def settle(
    context: FeatureContext, volume: model.Volume, arguments: GlfshealArguments
) -> GlfshealResult:
    """Resolve a split-brain by running glfsheal with these arguments."""
    to_end = arguments.get("to_end", False)
    code, text = await run(context.volfile(volume), volume, arguments["words"], to_end=to_end)
    if code is None:
        what = "stopped making progress" if to_end else f"did not finish within {TIMEOUT_S:g} s"
        raise QueryFailed(f"glfsheal {what}; check that enough bricks are online")
    return {"done": code == 0, "message": text.strip()}


async def pending(graph: str, volume: model.Volume) -> int:
    """Return the largest number of entries that any brick has to heal. Raises QueryFailed.

    Entries that are merely being written are not counted. `graph` is a trusted client's volfile.
    """
    code, text = await run(graph, volume, [])
    counts = [brick["total-entries"] for brick in report_of(text)]
    if code != 0 or not counts or None in counts:
        raise QueryFailed(
            f"glfsheal could not examine all bricks of volume {volume.name}; check that they "
            "are online with `gd2 volume status`"
        )
    return int(max(counts))


async def run(
    graph: str, volume: model.Volume, words: list[str], *, to_end: bool = False
) -> tuple[int | None, str]:
    """Run glfsheal and return its exit code (None on timeout) and output. Raises QueryFailed."""
    program = next((found for place in PLACES for found in sorted(glob(place))), None)
    if program is None:
        raise QueryFailed(
            "GlusterFS's program glfsheal is not installed on this peer; install it (Debian: "
            "glusterfs-server)"
        )
    if not await DISKS.run(LOG_DIRECTORY, can_log, f"{LOG_DIRECTORY}/glfsheal-{volume.name}.log"):
        raise QueryFailed(
            f"glfsheal cannot run because it cannot write its log in {LOG_DIRECTORY}", MEND_DISK
        )
    file = await DISKS.run(TMP, _volfile, graph)
    try:
        volfile = f"/proc/{os.getpid()}/fd/{file.fileno()}"
        command = [*by_lines(), program, volume.name, *words, "volfile-path", volfile]
        return await _run(command, to_end)
    finally:
        THREADS.submit(Future(), file.close)  # Closing deletes the file, which writes to the disk.


def _volfile(graph: str) -> IO[bytes]:
    """Write the volfile to an anonymous file, which the caller must close.

    The volfile holds the credentials of trusted clients. This way also needs no run directory.
    """
    with contextlib.ExitStack() as stack:
        try:
            # There is no fallback, because glfsheal itself fails silently without a writable /tmp.
            file = stack.enter_context(tempfile.TemporaryFile(buffering=0, dir=TMP))
            file.write(graph.encode())
        except OSError as error:
            raise QueryFailed(
                f"cannot write glfsheal's volfile to /tmp: {error.strerror}", MEND_DISK
            ) from error
        stack.pop_all()
        return file


def by_lines() -> list[str]:
    """Return a command prefix for line buffering, so that a timeout keeps partial output."""
    return ["stdbuf", "-oL"] if shutil.which("stdbuf") else []


async def _run(command: list[str], to_end: bool) -> tuple[int | None, str]:
    process = await subprocesses.start(command, merge_errors=True)
    watch = asyncio.create_task(_kill_when_idle(process)) if to_end else None
    try:
        outcome = await subprocesses.finish(
            process, None if to_end else TIMEOUT_S, bytes_max=OUTPUT_BYTES_MAX
        )
    except subprocesses.TooMuchOutput:
        raise QueryFailed(
            f"glfsheal lists more than {OUTPUT_BYTES_MAX >> 20} MiB of entries; request the "
            "summary instead, or run `gluster volume heal VOLUME info` on a peer"
        ) from None
    finally:
        await cancel_tasks(watch)
    was_killed = outcome.code is None or outcome.code < 0
    return None if was_killed else outcome.code, outcome.output


async def _kill_when_idle(process: asyncio.subprocess.Process) -> None:
    """Kill glfsheal once it has been idle for as long as it has worked, or for IDLE_LOOKS_MAX."""
    busy = idle = writes = 0
    with contextlib.suppress(OSError):  # It has exited, or the kernel does not count its writes.
        while busy + idle < 2 or idle < min(busy, IDLE_LOOKS_MAX):
            await asyncio.sleep(TIMEOUT_S / 2)
            before, writes = writes, _writes_of(process.pid)
            busy, idle = (busy + 1, 0) if writes - before > IDLE_WRITES_MAX else (busy, idle + 1)
        os.killpg(process.pid, signal.SIGKILL)


def _writes_of(pid: int) -> int:
    words = Path(f"/proc/{pid}/io").read_text().split()
    return int(words[words.index("syscw:") + 1])
