"""SQLite with two connections: one stays open, and the other is opened for each commit."""

import contextlib
import random
import sqlite3
from pathlib import Path

from bench.integrity.applications.base import Application
from bench.integrity.applications.programs import Failed

FILE = "commits.db"


class Sqlite(Application):
    name, pace_s = "sqlite", 0.5
    _lasting: sqlite3.Connection | None = None

    def create(self) -> None:
        self.directory.mkdir()
        with contextlib.closing(_connect(self.directory)) as database:
            database.execute("create table commits (number integer primary key, data blob unique)")

    def commit(self, number: int) -> None:
        self._lasting = self._lasting or _connect(self.directory)
        if number % 2:
            _insert(self._lasting, number)
        else:
            with contextlib.closing(_connect(self.directory)) as database:
                _insert(database, number)

    def close(self) -> None:
        if self._lasting is not None:
            self._lasting.close()
            self._lasting = None

    def verify(self, copy: Path) -> set[int]:
        with contextlib.closing(_connect(copy)) as database:
            (verdict,) = database.execute("pragma integrity_check").fetchone()
            if verdict != "ok":
                raise Failed(verdict)
            rows = database.execute("select number, data from commits")
            return {number for number, data in rows if data == _data(number)}


def _connect(directory: Path) -> sqlite3.Connection:
    database = sqlite3.connect(directory / FILE, isolation_level=None, check_same_thread=False)
    database.execute("pragma synchronous=extra")
    return database


def _insert(database: sqlite3.Connection, number: int) -> None:
    database.execute("insert into commits values (?, ?)", (number, _data(number)))


def _data(number: int) -> bytes:
    return random.Random(number).randbytes(1500)
