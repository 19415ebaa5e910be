"""Decides when the exits of one brick or service are reported as crashes (see crashes.py)."""

from gd2raft.process import crashes
from gd2raft.process.handle import Handle
from gd2raft.process.resources import Resources
from gd2raft.process.shared_process import Member
from gd2raft.process.specs import Crash


class CrashReports:
    def __init__(self, key: str, resources: Resources) -> None:
        self._key = key
        self._resources = resources
        self._memory_kills = 0
        self._unproven: Crash | None = None  # It counts once this daemon has restarted the process.

    def first_started(self, log_file: str, log_offset: int) -> None:
        """Report it if the previous process has crashed while no daemon was running."""
        if crash := crashes.in_log(self._key, log_file, log_offset):
            self._resources.crashes.append(crash)

    def came_online(self) -> None:
        self._memory_kills = crashes.memory_kills()
        if self._unproven is not None:
            self._resources.crashes.append(self._unproven)
            self._unproven = None

    def died(self, handle: Handle | Member, ran_s: float, log_offset: int) -> None:
        """A shutdown of the machine also kills processes, but nothing restarts them afterwards."""
        crash = crashes.of_exit(self._key, handle, ran_s, self._memory_kills, log_offset)
        if crash is not None and crash.is_proven:
            self._resources.crashes.append(crash)
        else:
            self._unproven = crash

    def stopped_by_hand(self) -> None:
        self._unproven = None
