"""Clients that compete for one lock, and write synced lines to one file."""

import contextlib
import fcntl
import os
from pathlib import Path
from typing import TextIO

from bench.integrity.pacing import Paced
from bench.integrity.versus.ledgers import Ledger

LOCK, LEDGER = "contest/lock", "contest/ledger"


class Contest:
    """What the contenders of one volume were promised."""

    def __init__(self) -> None:
        self.holders: set[Contender] = set()
        self.dead: set[Contender] = set()
        self.granted_twice: list[str] = []
        self.ledger = Ledger(LEDGER)

    def create(self, root: str) -> None:
        Path(root, LOCK).parent.mkdir()
        for name in (LOCK, LEDGER):
            Path(root, name).touch()


class Contender(Paced):
    """In each turn, it takes or releases the lock and then writes a line, with or without it."""

    def __init__(self, name: str, root: str, contest: Contest, journal: TextIO) -> None:
        super().__init__(journal)
        self.keeps_lock = False
        self._name, self._root, self._contest = name, root, contest
        self._files: dict[str, int] = {}

    def change(self) -> bool:
        failures = len(self.errors)
        for what, action in (("lock", self._compete), ("write a line", self._write)):
            try:
                action()
            except OSError as error:
                self.errors.append(f"{what} on {self._name}: {error.strerror}")
                self.note(f"{what} on {self._name}", str(error.strerror))
        return len(self.errors) == failures

    def _compete(self) -> None:
        holders = self._contest.holders
        if self not in holders:
            with contextlib.suppress(BlockingIOError):
                fcntl.lockf(self._open(LOCK), fcntl.LOCK_EX | fcntl.LOCK_NB)
                holders.add(self)
                if len(holders - self._contest.dead) > 1:
                    self._contest.granted_twice.append(f"{self._name} got a lock that was held")
                self.note(f"lock on {self._name}", "")
        elif not self.keeps_lock:
            holders.discard(self)
            fcntl.lockf(self._open(LOCK), fcntl.LOCK_UN)

    def _write(self) -> None:
        self._contest.ledger.write_line(self._open(LEDGER))

    def _open(self, name: str) -> int:
        if name not in self._files:
            self._files[name] = os.open(f"{self._root}/{name}", os.O_RDWR)
        return self._files[name]

    def close(self) -> None:
        self._contest.holders.discard(self)
        while self._files:
            with contextlib.suppress(OSError):
                os.close(self._files.popitem()[1])
