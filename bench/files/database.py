"""PostgreSQL for the workload `pgbench`. Its tables are on the volume, and the rest is local."""

import contextlib
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path

from bench.rig.namespaces import Host

USER = "nobody"
CLIENTS = 2
DEADLINE_S = 300.0
SETTINGS = """
listen_addresses = ''
shared_buffers = 1MB  # Most pages must come from the mount's page cache.
max_connections = 10
autovacuum = off
"""


def programs() -> Path | None:
    found = sorted(Path("/usr/lib/postgresql").glob("*/bin/pgbench"))
    return found[-1].parent if found else None


@contextlib.contextmanager
def served(host: Host, mount: Path) -> Iterator[Callable[[int], object]]:
    """Run the mount's server, and yield a function that runs a number of transactions."""
    home = f"/run/postgres-{mount.name}"
    control = ("pg_ctl", f"--pgdata={home}/data")

    def run(program: str, *arguments: str) -> None:
        as_user = ("runuser", "-u", USER, "--", "env", "-C", "/", f"PGHOST={home}")
        host.run([*as_user, f"{programs()}/{program}", *arguments], timeout_s=DEADLINE_S)

    if is_new := not host.path(home).exists():
        _make_home(host, home, mount)
        run("initdb", "--no-sync", "--wal-segsize=1", f"{home}/data")
        host.path(f"{home}/data/postgresql.conf").write_text(SETTINGS)
    run(*control, "start", f"--log={home}/log", f"--options=-k {home}")
    try:
        if is_new:
            run("psql", "-Xc", f"create tablespace volume location '{home}/tables'", "postgres")
            run("pgbench", "-i", "--tablespace=volume", "--index-tablespace=volume", "postgres")
        yield lambda count: run(
            "pgbench", "-n", f"-c{CLIENTS}", f"-t{count // CLIENTS}", "postgres"
        )
    finally:
        run(*control, "stop")


def _make_home(host: Host, home: str, mount: Path) -> None:
    """Show a directory of the volume in `home`, because only root can enter the mount's parent."""
    for directory in (host.path(home), host.path(f"{home}/tables"), mount / "tables"):
        directory.mkdir()
        shutil.chown(directory, USER)
    host.run(["mount", "--bind", host.directory / mount.name / "tables", f"{home}/tables"])
