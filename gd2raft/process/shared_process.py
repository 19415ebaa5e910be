"""A process that serves several members: bricks, or the volumes of a self-heal daemon.

Each member has its own supervisor, to which a Member looks like a process of its own. A member ends
when it is detached or when the process exits, and its supervisor then reacts as it does to any
exit. The process is stopped when its last member leaves.

Invariant: the process receives one attach or detach request at a time.
"""

import asyncio
import contextlib
import os
import resource
import signal
from collections.abc import Callable, Collection, Mapping
from pathlib import Path
from signal import Signals
from typing import Protocol

import msgspec

from gd2raft.process import members, procfs
from gd2raft.process.command_line import CommandLine, Launch
from gd2raft.process.handle import Handle
from gd2raft.process.members import Note, Notes
from gd2raft.process.resources import Resources
from gd2raft.process.spawn import Spawned
from gd2raft.tasks import Tasks, cancel_tasks, loop_time, wait_until

FILES_PER_BRICK = 400
"""An idle brick keeps about 270 files open. The rest is for its clients and their files."""
_POLL_S = 0.02
_CLOSING_S = 2.0
"""A detached brick usually closes its files well within this time."""
_FREEING_S = 2.0
"""The self-heal daemon frees a detached volume's graph well within this time."""


class Attacher(Protocol):
    """Sends requests to a shared process. A member's `line` names it and the process's socket.

    The caller sets the deadline. The methods raise OSError if the process does not reply.
    """

    async def attach(self, line: CommandLine, others: Collection[str]) -> bool:
        """Attach a member next to those with the volfile ids `others`. Return False if refused."""

    async def detach(self, line: CommandLine) -> None: ...

    async def serves(self, line: CommandLine) -> bool:
        """Return whether the process serves this brick."""

    def forget(self, volfile_id: str) -> None:
        """Stop notifying any process of changes to this volfile."""


class Member:
    """One brick or volume in a shared process. `on_end` is called once, when it has ended."""

    def __init__(self, process: SharedProcess, key: str) -> None:
        self.process = process
        self.key = key
        self.pid = process.pid
        self.line = process.line_for(key, self.note)
        self.on_end: Callable[[], None] = lambda: None
        self.ended = False
        self.exit_code: int | None = None
        self.detached = False
        """Whether the member ended while the process kept running."""
        self.displaced = False
        """Whether the process was stopped for the sake of another member."""
        self.detachable = bool(self.line.brick_name)
        """A service counts as detachable only once its launch has said so."""
        self.fit = self.leaving = False

    def follow(self, launch: Launch | None) -> None:
        if launch is not None and launch.sharing is not None:
            self.detachable = launch.sharing.detachable

    @property
    def note(self) -> Note:
        return self.process.notes.members[self.key]

    def signal(self, number: signal.Signals) -> None:
        """Signal the whole process, which affects all its members."""
        if not self.ended:
            self.process.signal(number)

    def release(self) -> None:
        """Do nothing, because the process is released for all its members at once."""


class SharedProcess:
    """`wanted` holds the current launch of every key. `on_end` is called after the exit."""

    def __init__(
        self,
        held: Spawned,
        notes: Notes,
        resources: Resources,
        attacher: Attacher,
        wanted: Mapping[str, Launch],
        on_end: Callable[[int], object],
    ) -> None:
        self.pid = held.pid
        self.notes = notes
        self.handle = Handle(held.pid, held.pidfd, held.line, self._exited)
        self.members = {key: Member(self, key) for key in notes.members}
        self._resources = resources
        self._attacher = attacher
        self._wanted = wanted
        self._on_end = on_end
        self._file = members.notes_file(resources.places, held.pid, held.line)
        self._ready = self._closed = False
        self._refused: set[str] = set()
        self._changed = asyncio.Event()
        self._requesting = asyncio.Lock()
        self._tasks = Tasks()
        self._checking: asyncio.Task[None] | None = None
        self._fragile_until = 0.0
        self._save()

    async def close(self) -> None:
        """Stop watching the process and leave it running."""
        await cancel_tasks(*self._tasks)
        self.handle.release()

    def signal(self, number: Signals) -> None:
        if number == signal.SIGKILL:  # A hung disk can delay the exit, and nothing may join now.
            self._close()
        self.handle.signal(number)

    def line_for(self, key: str, note: Note) -> CommandLine:
        return msgspec.structs.replace(
            self.handle.line,
            pid_file=note.pid_file,
            volfile_id=note.volfile_id,
            brick_name=key if key.startswith("/") else "",
        )

    # Whether a member may join or stay

    def accepts(self, launch: Launch, held: str) -> bool:
        sharing = launch.sharing
        assert sharing is not None
        if self._closed or self.notes.settings != sharing.settings or held in self.notes.stuck:
            return False
        if launch.key in self._refused or launch.key in self.members:
            return False
        if 0 < sharing.members_max <= len(self.members) or self._lacks_files():
            return False
        others = (self._wanted.get(m.key) for m in self._staying() if m.fit)
        return any(other and other.sharing and other.sharing.fits(sharing) for other in others)

    def _lacks_files(self) -> bool:
        """Return whether another brick could bring the process to its limit of open files."""
        if not self.handle.line.brick_name:
            return False
        try:
            limit = resource.prlimit(self.pid, resource.RLIMIT_NOFILE)[0]
        except OSError:
            return True
        return 0 <= limit < (len(self.members) + 1) * FILES_PER_BRICK

    def keeps(self, member: Member, launch: Launch | None) -> bool:
        """Return whether the member can stay although `launch` is now wanted for it."""
        member.fit = launch is not None and self._keeps(member, launch)
        if member.fit:
            member.follow(launch)
        return member.fit

    def _keeps(self, member: Member, launch: Launch) -> bool:
        if not member.note.identity:
            self._renote(member, self._first_note(member, launch))
        note = member.note
        if note.identity != members.identity_of(launch):
            return False
        if launch.volfile_ids and note.volfile_id not in launch.volfile_ids:
            return False
        if launch.sharing is None or launch.sharing.settings == note.settings:
            return True
        # The process has one set of settings, so they may change only if all members agree.
        settings = launch.sharing.settings
        if any(self._settings_of(other) != settings for other in self._staying()):
            return False
        self._renote(member, msgspec.structs.replace(note, settings=settings))
        return True

    def _first_note(self, member: Member, launch: Launch) -> Note:
        """Accept a member that glusterd attached as it is."""
        note = members.note_of(launch, member.note.held, member.note.pid_file or launch.pid_file)
        if self.notes.settings is None:
            self.notes.settings = note.settings
        if not member.note.pid_file:
            self._write_pid_file(note)
        return note

    def _settings_of(self, member: Member) -> str:
        launch = self._wanted.get(member.key)
        return launch.sharing.settings if launch and launch.sharing else member.note.settings

    def _staying(self) -> list[Member]:
        return [member for member in self.members.values() if not member.leaving]

    # Attaching

    def admit_no_others(self) -> None:
        self._close()

    def came_online(self) -> None:
        self._ready = True
        self._changed.set()

    async def attach(self, launch: Launch, held: str) -> Member | None:
        """Attach a member, or return None if it must go elsewhere. Raises OSError."""
        await wait_until(
            lambda: self._ready or self._closed, self._changed, self._resources.timing.join_s
        )
        async with self._requesting:
            if not self._ready:
                self._refused.add(launch.key)
            if not self.accepts(launch, held):
                return None
            note = members.note_of(launch, held, launch.pid_file)
            if not await self._attach(self.line_for(launch.key, note)):
                self._refused.add(launch.key)
                return None
            return self.add(launch.key, note)

    async def _attach(self, line: CommandLine) -> bool:
        others = [member.line.volfile_id for member in self.members.values()]
        try:
            async with asyncio.timeout(self._resources.timing.request_s):
                attached = await self._attacher.attach(line, others)
        except TimeoutError:
            await self._kill(f"it did not answer the request to attach {line.key}")
            raise TimeoutError(
                f"the shared process {self.pid} hung while this brick or service was being added "
                "to it, and was killed; the daemon retries automatically"
            ) from None
        except FileNotFoundError:  # Its socket was deleted, but its members keep working.
            self._closed = True
            return False
        if self.handle.ended:
            raise ProcessLookupError(
                f"the shared process {self.pid} exited while this brick or service was being "
                "added to it; the daemon retries automatically"
            )
        return attached

    def add(self, key: str, note: Note) -> Member:
        self.notes.members[key] = note
        member = self.members[key] = Member(self, key)
        member.follow(self._wanted.get(key))
        self._write_pid_file(note)
        self._save()
        return member

    # Detaching

    async def remove(self, member: Member) -> None:
        """Detach the member. Stop the process instead if it must, or if no other member stays."""
        member.leaving = True
        async with self._requesting:
            if member.ended:
                return
            if not (member.detachable and self._staying()):
                for other in self._staying():
                    other.displaced = True
                self._close()
                await self._resources.stop(member.key, self.handle, ask_first=False)
                return
            if not await self._detach(member):
                return
        if member.line.brick_name and not await self._closes(member, self._resources.timing.term_s):
            self._resources.log.warning(
                "a brick was stopped, but its shared process still has its files open; its disk "
                "cannot be unmounted until the other bricks of that process have been stopped",
                key=member.key,
                pid=self.pid,
            )
            self.notes.stuck.append(member.note.held)
        self._detached(member)

    async def _detach(self, member: Member) -> bool:
        timing = self._resources.timing
        is_service = not member.line.brick_name
        if is_service:
            self._fragile_until = loop_time() + timing.request_s
        try:
            async with asyncio.timeout(timing.request_s):
                await self._attacher.detach(member.line)
        except OSError as error:
            if not await self.handle.wait(timing.terminate_s):
                await self._kill(f"it did not detach {member.key}: {error or 'no answer'}")
            return False
        if is_service:
            self._fragile_until = loop_time() + _FREEING_S
        return True

    def signed_out(self, member: Member) -> None:
        """Watch a brick that the process may be detaching, as after `gf_attach -d`."""

        async def watch() -> None:
            if await self._closes(member, self._resources.timing.leave_s):
                self._detached(member)

        if not member.leaving:
            self._tasks.spawn(watch())

    def signed_in(self) -> None:
        """Look for bricks that were detached while the process could not reach the daemon."""
        if self._checking is None or self._checking.done():
            self._checking = self._tasks.spawn(self._check_members())

    async def _check_members(self) -> None:
        await asyncio.sleep(_CLOSING_S)
        known = list(self.members.values())
        files = await self._resources.in_thread(lambda: set(procfs.open_files(self.pid).values()))
        if not await self.handle.wait(_POLL_S):  # A process that is exiting has closed all files.
            for member in known:
                is_closed = not member.ended and member.note.held not in files
                if files and is_closed and not await self.serves(member):
                    self._detached(member)

    async def serves(self, member: Member) -> bool:
        try:
            async with asyncio.timeout(self._resources.timing.request_s):
                return await self._attacher.serves(member.line)
        except OSError:
            return False

    async def _closes(self, member: Member, timeout_s: float) -> bool:
        """Wait until the process has closed the brick's directory or the member has ended."""
        deadline = loop_time() + timeout_s
        await asyncio.sleep(_POLL_S)
        if member.ended:
            return True
        held = member.note.held
        numbers = await self._resources.in_thread(lambda: procfs.descriptors_of(self.pid, held))
        while numbers and not member.ended:
            if loop_time() > deadline:
                return False
            await asyncio.sleep(_POLL_S)
            numbers = procfs.descriptors_of(self.pid, held, numbers)
        return True

    def _detached(self, member: Member) -> None:
        if member.ended:
            return
        member.detached = True
        self.notes.first_has_left |= self._is_first(member)
        self._end(member)
        self._save()
        self.kill_if_empty()

    def _is_first(self, member: Member) -> bool:
        return member.line.volfile_id == self.handle.line.volfile_id

    def has_first_member(self) -> bool:
        first = (member for member in self.members.values() if self._is_first(member))
        return not self.notes.first_has_left and any(not member.leaving for member in first)

    def kill_if_empty(self) -> None:
        """Kill an unused process. After SIGTERM it would sign out bricks that now run elsewhere."""
        if not self.members:
            self._close()
            self.handle.signal(signal.SIGKILL)

    async def _kill(self, why: str) -> None:
        self._resources.log.error(
            "killing a shared process, which serves several bricks or volumes, because a request "
            "to it failed or timed out; everything that it served is restarted automatically",
            pid=self.pid,
            cause=why,
        )
        self.handle.hang = why
        self._close()
        self.handle.signal(signal.SIGKILL)
        await self.handle.wait(self._resources.timing.kill_s)

    def _close(self) -> None:
        self._closed = True
        self._changed.set()

    def _exited(self) -> None:
        failed_in_detach = self._has_crashed_in_detach()
        self._close()
        self._on_end(self.pid)
        if failed_in_detach:
            self._resources.log.warning(
                "the shared self-heal daemon crashed while it detached a volume, which is a known "
                "fault of GlusterFS; it starts again",
                pid=self.pid,
            )
        for member in list(self.members.values()):
            member.displaced |= failed_in_detach
            member.exit_code = self.handle.exit_code
            self._end(member)
        members.remove_pid_file(self.handle.line.pid_file, self.pid)
        for path in self._file, self.handle.line.socket:
            with contextlib.suppress(OSError):
                os.unlink(path)

    def _has_crashed_in_detach(self) -> bool:
        """gluster/heal_detach.py prevents that, except for a volume that only gets a new graph."""
        may_have_crashed = self.handle.exit_code in (None, -signal.SIGSEGV, -signal.SIGABRT)
        return may_have_crashed and not self._closed and loop_time() < self._fragile_until

    def _end(self, member: Member) -> None:
        member.ended = True
        del self.members[member.key], self.notes.members[member.key]
        self._attacher.forget(member.line.volfile_id)
        members.remove_pid_file(member.line.pid_file, self.pid)
        if member.line.brick_name and self._resources.inherited.taken_over:
            self._remove_glusterds_pid_file(member.key)
        member.on_end()

    def _remove_glusterds_pid_file(self, brick: str) -> None:
        ending = f"{brick.replace('/', '-')}.pid"
        for path in Path(self._resources.places.glusterd_run).glob("vols/*/*.pid"):
            if path.name.endswith(ending) and not path.is_symlink():
                members.remove_pid_file(str(path), self.pid)

    # Files. The process keeps running without them, and its members are found in /proc.

    def _renote(self, member: Member, note: Note) -> None:
        self.notes.members[member.key] = note
        member.line = self.line_for(member.key, note)
        self._save()

    def _save(self) -> None:
        with contextlib.suppress(OSError):
            members.save(self._file, self.notes)

    def _write_pid_file(self, note: Note) -> None:
        if self.handle.line.brick_name:  # A self-heal daemon writes its own.
            with contextlib.suppress(OSError):
                members.write_pid_file(note.pid_file, self.pid)
