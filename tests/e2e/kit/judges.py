"""Applications that keep a file open, and that show whether a mount has lost their changes."""

import contextlib
import os
import sqlite3
import subprocess
import sys
from pathlib import Path

INSERT = """
import sqlite3, sys
sqlite3.connect(sys.argv[1], isolation_level=None).execute("insert into t values (1)")
"""


class Counter:
    """A number in a file, which is open from the start and is opened again to count."""

    def __init__(self, path: Path) -> None:
        self.path = path
        path.write_bytes(b"%8d" % 0)
        self._first = path.open("r+b", buffering=0)
        # A brick can miss a descriptor that has never been used.
        os.fsync(self._first.fileno())

    def count(self, times: int) -> None:
        """Increment the number through the first and a new descriptor in turn."""
        with self.path.open("r+b", buffering=0) as second:
            for turn in range(times):
                fd = (self._first, second)[turn % 2].fileno()
                os.pwrite(fd, b"%8d" % (int(os.pread(fd, 8, 0)) + 1), 0)
                os.fsync(fd)

    def reopen(self) -> None:
        self.close()
        self._first = self.path.open("r+b", buffering=0)

    def close(self) -> None:
        self._first.close()


def _connect(path: Path) -> sqlite3.Connection:
    return sqlite3.connect(path, isolation_level=None, check_same_thread=False)


class Database:
    """An SQLite database with one lasting connection."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._lasting = _connect(path)
        self._lasting.execute("create table t (n)")

    def insert(self, rows: int) -> None:
        """Commit rows through the lasting connection and from a new process in turn."""
        for _ in range(rows // 2):
            self._lasting.execute("insert into t values (0)")
            subprocess.run([sys.executable, "-S", "-c", INSERT, self.path], check=True, timeout=60)

    def reopen(self) -> None:
        self.close()
        self._lasting = _connect(self.path)

    def close(self) -> None:
        self._lasting.close()


class Judges:
    """A counter and a database in the root of a mount."""

    def __init__(self, root: Path) -> None:
        self.counter, self.database = Counter(root / "counter"), Database(root / "rows.db")

    def work(self) -> None:
        """Count to 20 more, and commit 10 more rows."""
        self.counter.count(20)
        self.database.insert(10)

    def reopen(self) -> None:
        self.counter.reopen()
        self.database.reopen()

    def close(self) -> None:
        self.counter.close()
        self.database.close()


def verdict(root: Path) -> tuple[int, int]:
    """Return the counter and the number of rows that another mount shows."""
    with contextlib.closing(sqlite3.connect(root / "rows.db")) as database:
        assert database.execute("pragma integrity_check").fetchall() == [("ok",)]
        (rows,) = database.execute("select count(*) from t").fetchone()
    return int((root / "counter").read_bytes()), rows
