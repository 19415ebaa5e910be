"""Places bricks and self-heal volumes in shared processes.

A member joins the first process that accepts it. If there is none, it starts a new process, which
later members can join. A member that a process refuses thus fails, or succeeds, in a process of its
own, where its errors are in its own log. So does a member whose graph has ended a shared process.
"""

import asyncio
import contextlib
import os
import secrets
import signal
from collections import Counter
from pathlib import Path
from weakref import WeakValueDictionary

from gd2raft.process import log_errors, members
from gd2raft.process.command_line import Launch, as_shared
from gd2raft.process.disk_calls import DISKS
from gd2raft.process.members import Notes
from gd2raft.process.pidfd import pidfd_send_signal
from gd2raft.process.resources import Resources
from gd2raft.process.shared_process import Attacher, Member, SharedProcess
from gd2raft.process.spawn import Spawned, check_brick
from gd2raft.process.specs import Sharing

_FAILED_ATTACHES_MAX = 2
"""A member that was being attached during this many crashes is suspected of causing them."""


class SharedProcesses:
    """The shared processes of this peer, by pid. `wanted` holds the launch of every wanted key."""

    def __init__(self, resources: Resources) -> None:
        self.attacher: Attacher | None = None
        self.by_pid: dict[int, SharedProcess] = {}
        self.wanted: dict[str, Launch] = {}
        self._resources = resources
        self._placing = WeakValueDictionary[Sharing, asyncio.Lock]()
        self._failed_attaches = Counter[str]()
        self._apart: set[str] = set()

    async def close(self) -> None:
        for process in list(self.by_pid.values()):
            await process.close()

    def adopt(self, held: Spawned, notes: Notes) -> list[Member]:
        process = self._add(held, notes)
        process.kill_if_empty()
        return list(process.members.values())

    async def join(self, launch: Launch, port: int) -> tuple[Member, int, bool]:
        """Return the new member, the size of its log before, and whether it is already online.

        A new process prefers `port`. Raises Refusal or OSError.
        """
        assert launch.sharing is not None and self.attacher is not None
        spawn_s = self._resources.timing.spawn_s
        held = await DISKS.run(launch.key, _prepare, launch, timeout_s=spawn_s)
        self.attacher.forget(members.note_of(launch, held, "").volfile_id)
        # Members that start together must not each start a process.
        async with self._placing.setdefault(launch.sharing.kind(), asyncio.Lock()):
            is_apart = launch.key in self._apart
            if not is_apart and self._failed_attaches[launch.key] < _FAILED_ATTACHES_MAX:
                for process in list(self.by_pid.values()):
                    if process.accepts(launch, held):
                        offset = log_errors.size_of(process.handle.line.log_file)
                        if member := await self._attach(process, launch, held):
                            return member, offset, True
            member, offset = await self._start(launch, held, port)
            if is_apart:
                member.process.admit_no_others()
            return member, offset, False

    def keep_apart(self, key: str) -> None:
        """Give the member a process of its own from now on, which no other member joins.

        A self-heal daemon accepts a graph that cannot start, and then crashes.
        """
        self._apart = {key, *self._apart.intersection(self.wanted)}

    def came_online(self, member: Member) -> None:
        self._failed_attaches.pop(member.key, None)
        member.process.came_online()

    async def _attach(self, process: SharedProcess, launch: Launch, held: str) -> Member | None:
        try:
            return await process.attach(launch, held)
        except OSError:
            self._failed_attaches[launch.key] += 1
            raise

    async def _start(self, launch: Launch, held: str, port: int) -> tuple[Member, int]:
        assert launch.sharing is not None
        own = as_shared(launch, self._resources.places, secrets.token_hex(8))
        spawned = await self._resources.spawn(own, port, shared_pids=(), abandon=_kill)
        process = self._add(spawned, Notes(settings=launch.sharing.settings))
        note = members.note_of(launch, held, launch.pid_file)
        return process.add(launch.key, note), spawned.log_offset

    def _add(self, held: Spawned, notes: Notes) -> SharedProcess:
        assert self.attacher is not None, "internal error: shared processes need an attacher"
        process = self.by_pid[held.pid] = SharedProcess(
            held, notes, self._resources, self.attacher, self.wanted, self.by_pid.pop
        )
        return process


def _prepare(launch: Launch) -> str:
    """Return the file that a process will keep open for this member. Raises Refusal or OSError."""
    Path(launch.pid_file).parent.mkdir(parents=True, exist_ok=True)
    if not launch.sign_in_name:
        return launch.pid_file
    check_brick(launch.key)
    return os.path.realpath(launch.key)


def _kill(spawned: Spawned) -> None:
    with contextlib.suppress(ProcessLookupError):
        pidfd_send_signal(spawned.pidfd, signal.SIGKILL)
