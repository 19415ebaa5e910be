"""PostgreSQL with its whole data directory on the volume, judged by `pg_amcheck`."""

import contextlib
import functools
import os
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

from bench.integrity.applications.base import Application
from bench.integrity.applications.programs import Failed

USER = "nobody"
ROWS = 400
SETTINGS = """
listen_addresses = ''
shared_buffers = 1MB  # Its processes must exchange most pages through the files.
max_connections = 10
max_wal_size = 4MB
min_wal_size = 2MB
"""
SET_UP = (
    "create extension amcheck",
    "create table commits (number integer, key text primary key, data text)",
    # The templates would triple the number of files.
    "update pg_database set datistemplate = false",
    "drop database template0",
    "drop database template1",
)
INSERT = (
    "insert into commits select {0}, key, repeat(key, 8) "
    f"from generate_series(1, {ROWS}) as n, md5({{0}} || '/' || n) as key"
)
COMPLETE = (
    f"select number from commits where data = repeat(key, 8) group by 1 having count(*) = {ROWS}"
)


class Postgres(Application):
    name, pace_s = "postgres", 1.0
    _running: tuple[contextlib.ExitStack, Path] | None = None

    def create(self) -> None:
        with _scratch() as scratch:
            data = scratch / "data"
            self._call("initdb", "--no-sync", "--data-checksums", "--wal-segsize=1", data)
            (data / "postgresql.conf").write_text(SETTINGS)
            with self._server(data) as socket:
                self._sql(socket, *SET_UP)
            self._programs.run(
                "cp", "-r", "--preserve=mode,ownership", f"{data}", f"{self.directory}"
            )

    def commit(self, number: int) -> None:
        if self._running is None:
            with contextlib.ExitStack() as stack:
                data = stack.enter_context(self._within_reach())
                socket = stack.enter_context(self._server(data))
                self._running = stack.pop_all(), socket
        self._sql(self._running[1], INSERT.format(number))

    def close(self) -> None:
        running, self._running = self._running, None
        try:
            if running:
                running[0].close()
        except Failed as error:
            self.errors.append(f"stop {self.name}: {error}")

    def verify(self, copy: Path) -> set[int]:
        (copy / "postmaster.pid").unlink(missing_ok=True)
        self._programs.run("chown", "-R", USER, str(copy))
        with self._server(copy) as socket:
            self._call("pg_amcheck", "-h", socket, "--heapallindexed", "--parent-check", "postgres")
            return set(map(int, self._sql(socket, COMPLETE).split()))

    @contextlib.contextmanager
    def _within_reach(self) -> Iterator[Path]:
        """Yield a second path to the data, because only root can enter the mount's parent."""
        target = tempfile.mkdtemp(dir="/run")
        self._programs.run("mount", "--bind", self.root, target)
        try:
            yield Path(target, self.name)
        finally:
            self._programs.run("umount", "--lazy", target)
            os.rmdir(target)

    @contextlib.contextmanager
    def _server(self, data: Path) -> Iterator[Path]:
        """Run a server, and yield the directory of its socket."""
        with _scratch() as socket:
            log, control = socket / "log", ("pg_ctl", "--timeout=150", f"--pgdata={data}")
            try:
                self._call(*control, "start", f"--log={log}", f"--options=-k {socket}")
                try:
                    yield socket
                finally:
                    self._call(*control, "stop")
            finally:
                self.note(f"log of {data}", log.read_text(errors="replace") if log.exists() else "")

    def _sql(self, socket: Path, *statements: str) -> str:
        commands = [f"--command={statement}" for statement in statements]
        return self._call(
            "psql", "-XAt", "--set=ON_ERROR_STOP=1", "-h", socket, *commands, "postgres"
        )

    def _call(self, program: str, *arguments: str | Path) -> str:
        return self._programs.run(str(_programs() / program), *map(str, arguments), user=USER)


@contextlib.contextmanager
def _scratch() -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="gd2-postgres-") as directory:
        shutil.chown(directory, USER)
        yield Path(directory)


@functools.cache
def _programs() -> Path:
    if not (found := sorted(Path("/usr/lib/postgresql").glob("*/bin/initdb"))):
        raise Failed("PostgreSQL is not installed. Run `./dev setup`.")
    return found[-1].parent
