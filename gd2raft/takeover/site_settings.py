"""Finds what a site has configured for glusterd outside glusterd.vol, for `gd2 takeover check`.

After a takeover, glusterd.service no longer runs the daemon. Its settings, and the ordering of
other units before it, therefore do not apply to gd2raft.
"""

import contextlib
import os
import subprocess
from collections.abc import Iterator, Sequence
from pathlib import Path

from gd2raft.gluster import glusterd_guard
from gd2raft.takeover import services
from gd2raft.takeover.check import Site

PROPERTIES = "LoadState,UnitFileState,FragmentPath,DropInPaths,After,BoundBy,EnvironmentFiles"
SITES_DIRECTORIES = ("/etc/", "/run/", "/usr/local/")
STOCK_ORDER = {
    *("network.target", "rpcbind.service"),
    *("basic.target", "sysinit.target", "system.slice", "systemd-journald.socket"),
}
"""The units that the stock unit starts after, and those that systemd adds to every service."""
STOCK_ARGUMENTS = {
    *("-N", "--no-daemon", "-p", "--pid-file", "/run/glusterd.pid", "/var/run/glusterd.pid"),
    *("-L", "--log-level", "INFO"),
}
SHOW_S = 30.0


def read() -> Site:
    """Inspect the running glusterd and its unit. Raises ServiceError."""
    arguments = own_arguments(services.command_of(next(services.glusterds(), 0)))
    if not services.has_systemd():
        return Site(arguments=arguments)
    glusterd = _show("glusterd.service")
    gd2raft = _show("gd2raft.service")
    fragment = glusterd.get("FragmentPath", "")
    is_loaded = glusterd.get("LoadState") not in ("masked", "not-found")
    is_own_unit = fragment.startswith(SITES_DIRECTORIES) and fragment != str(glusterd_guard.UNIT)
    is_alias = glusterd_guard.has_old_alias()
    files = [*_drop_ins(glusterd), *_environment_files(glusterd)]
    order = set(glusterd.get("After", "").split()) - set(gd2raft.get("After", "").split())
    return Site(
        arguments=arguments,
        lacks_service=gd2raft.get("LoadState") == "not-found",
        own_unit=fragment if is_loaded and is_own_unit and not is_alias else "",
        settings=tuple((file, line) for file in files for line in _settings(Path(file))),
        starts_after=tuple(sorted(order - STOCK_ORDER)),
        bound_units=tuple(glusterd.get("BoundBy", "").split()),
        starts_at_boot=glusterd.get("UnitFileState") == "enabled",
    )


def own_arguments(command: Sequence[str]) -> tuple[str, ...]:
    """Return glusterd's arguments, unless all of them are those of the stock unit.

    >>> own_arguments(["glusterd", "-p", "/var/run/glusterd.pid", "--log-level", "INFO"])
    ()
    >>> own_arguments(["glusterd", "-L", "ERROR"])
    ('-L', 'ERROR')
    """
    arguments = tuple(command[1:])
    return () if STOCK_ARGUMENTS.issuperset(arguments) else arguments


def _drop_ins(glusterd: dict[str, str]) -> Iterator[str]:
    """Yield the drop-ins of glusterd.service, except our own and those for all services."""
    ours = (str(glusterd_guard.DROP_IN), str(services.KEEP_BRICKS_FILE))
    for file in glusterd.get("DropInPaths", "").split():
        if file not in ours and os.path.basename(os.path.dirname(file)) != "service.d":
            yield file


def _environment_files(glusterd: dict[str, str]) -> list[str]:
    return [word for word in glusterd.get("EnvironmentFiles", "").split() if word.startswith("/")]


def _settings(file: Path) -> Iterator[str]:
    """Yield the assignments in a drop-in or an environment file."""
    with contextlib.suppress(FileNotFoundError):
        for line in map(str.strip, file.read_text(errors="replace").splitlines()):
            if "=" in line and not line.startswith(("#", ";")):
                yield line


def _show(unit: str) -> dict[str, str]:
    """Return a unit's properties. The values of a repeated property are joined by spaces."""
    command = ["systemctl", "show", f"--property={PROPERTIES}", unit]
    try:
        done = subprocess.run(command, capture_output=True, text=True, timeout=SHOW_S, check=True)
    except (OSError, subprocess.SubprocessError) as error:
        raise services.ServiceError(
            f"cannot read the settings of {unit}: {error}; make sure that `systemctl show {unit}` "
            "works, and repeat this command"
        ) from error
    found: dict[str, str] = {}
    for line in done.stdout.splitlines():
        name, _, value = line.partition("=")
        found[name] = f"{found.get(name, '')} {value}".strip()
    return found
