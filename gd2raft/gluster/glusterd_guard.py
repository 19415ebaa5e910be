"""Keeps the real glusterd from starting on a server that gd2raft manages.

A glusterd that starts there has no configuration or an outdated one. It would start a second
process on each brick, and two clients could then hold the same lock. The guard is a few files that
belong to no package, so they outlast the removal of gd2raft and the reinstallation of GlusterFS.

* The marker is in glusterd's working directory. glusterd cannot load it as a snapshot, so it exits
  and logs the marker's name, whoever started it.
* The unit replaces GlusterFS's glusterd.service, and follows gd2raft.service. It is below
  /usr/local, which leaves /etc free for `systemctl enable` and `mask`. A drop-in alone would not
  do, because it cannot remove the stock unit's Before=network-online.target, and gd2raft starts
  after that target.
* The drop-in has the unit's commands. Its name sorts last, so it overrides a site's drop-ins.
"""

import os
import shlex
import subprocess
from collections.abc import Iterable, Sequence
from pathlib import Path

from gd2raft.config import Config
from gd2raft.core.glusterd.workdir import WORKDIR
from gd2raft.durable_files import sync_directory, write_durably
from gd2raft.gluster import glusterd_volfile

MARKER = "snaps/gd2raft-manages-this-server-so-glusterd-must-not-start"
UNITS = Path("/usr/local/lib/systemd/system")
UNIT = UNITS / "glusterd.service"
DROP_IN = UNITS / "glusterd.service.d/zzz-gd2raft.conf"
SYSTEMD = Path("/run/systemd/system")
SYSTEMCTL_S = 60.0

OLD_UNIT = "gd2raft-as-glusterd.service"
OLD_ALIAS = Path("/etc/systemd/system/glusterd.service")
"""Up to release 1.2.0, this was a link to OLD_UNIT, and a takeover renamed glusterd.vol."""

MARKER_TEXT = """\
gd2raft manages the bricks on this server, and this file keeps glusterd from starting.
glusterd does not know the pool's current volumes, and could start a second process on each brick.

{ways}
To give the volumes up, make sure that neither gd2raft nor a brick is running, and run:

    {command}
"""
START_SERVICE = "To serve the volumes, run `systemctl start gd2raft`."
START_DAEMON = "To serve the volumes, start gd2raft."
UNDO = "To hand the volumes back to glusterd, run `gd2 takeover undo`."
REINSTALL = "gd2raft was removed. To serve the volumes, install it again."
UNIT_TEXT = f"""\
# gd2raft wrote this file, which replaces GlusterFS's unit. See {DROP_IN}.
[Unit]
Description=gd2raft in place of glusterd
Documentation=man:gd2raft(8)
After=gd2raft.service

[Install]
WantedBy=multi-user.target
"""
DROP_IN_TEXT = """\
# gd2raft wrote this file, and restores it at each start. Use `systemctl edit gd2raft` for settings.
# This unit is active while gd2raft.service is. It is not an alias of that service, because every
# restart of the daemon would then unmount the volumes that require glusterd.service.
[Unit]
Wants=gd2raft.service
StartLimitIntervalSec=0

[Service]
Type=oneshot
RemainAfterExit=yes
Restart=no
PIDFile=
ExecCondition=
ExecStartPre=
ExecStartPost=
ExecStart=
ExecStart=/bin/sh -c 'systemctl --quiet is-active gd2raft.service && exit; \\
    if systemctl cat gd2raft.service > /dev/null 2>&1; then echo "$$0 $$2"; else echo "$$1 $$2"; fi; \\
    exit 1' \\
    "glusterd must not start, because gd2raft manages the bricks on this server, and gd2raft is \\
not running. Run: systemctl enable --now gd2raft." \\
    "glusterd must not start, because gd2raft has managed this server, and glusterd does not know \\
its volumes. To serve them, install gd2raft again." \\
    "To give the volumes up and allow glusterd, stop all bricks and run: {command}"
# Starting glusterd starts the bricks that were stopped by hand, so this unit tells the daemon to.
ExecStart=-/bin/systemctl kill --kill-who=main --signal=USR2 gd2raft.service
# This unit stops with the daemon, and must stop no bricks. Those that glusterd started before a
# takeover are still in its control group.
ExecStop=
ExecStopPost=
KillMode=process
"""


def workdirs(config: Config) -> list[Path]:
    """Return the working directories that a glusterd might use in this daemon's place.

    The default is among them even if glusterd.vol names another, because a reinstallation can
    restore the stock file.
    """
    if config.glusterdworkdir and config.glusterdworkdir != WORKDIR:
        return [Path(config.glusterdworkdir)]
    configured = glusterd_volfile.read().get("working-directory", WORKDIR)
    return sorted({Path(WORKDIR), Path(configured)})


def is_marked(workdir: Path) -> bool:
    return os.path.exists(workdir / MARKER)


def ways_to_serve(*, can_undo: bool) -> tuple[str, ...]:
    """Return the marker's advice while gd2raft is installed."""
    start = START_SERVICE if SYSTEMD.is_dir() else START_DAEMON
    return (start, UNDO) if can_undo else (start,)


def mark(directories: Iterable[Path], ways: Sequence[str]) -> None:
    """Keep the program glusterd from starting, and name these ways out. Raises OSError."""
    directories = list(directories)
    text = MARKER_TEXT.format(ways="\n".join(ways), command=removal_command(directories))
    for workdir in directories:
        _write(workdir / MARKER, text)
    # The volfile may return only now that the marker has taken over its job.
    if _renamed_volfile().exists() and not os.path.exists(glusterd_volfile.VOLFILE):
        _restore_volfile()


def replace_unit(directories: Iterable[Path]) -> None:
    """Make glusterd.service start gd2raft. No process is stopped. Raises OSError."""
    # The drop-in comes first, because it also works with the stock unit after a power cut.
    changed = _write(DROP_IN, DROP_IN_TEXT.format(command=_escaped(removal_command(directories))))
    changed |= _write(UNIT, UNIT_TEXT)
    had_alias = has_old_alias()
    if had_alias:
        # Its unit stays active until the next boot. Stopping a unit whose file is gone would kill
        # the bricks that it has inherited from glusterd.
        OLD_ALIAS.unlink()
    if changed or had_alias:
        _systemctl("daemon-reload")


def remove(directories: Iterable[Path]) -> None:
    """Allow glusterd to start again. Raises OSError."""
    if _renamed_volfile().exists():
        _restore_volfile()
    if has_old_alias():
        OLD_ALIAS.unlink()
    # The drop-in goes last. Until then, glusterd.service starts gd2raft after a power cut.
    for file in (*(workdir / MARKER for workdir in directories), UNIT, DROP_IN):
        if file.exists():
            file.unlink()
            sync_directory(file.parent)
    _systemctl("daemon-reload")


def removal_command(directories: Iterable[Path]) -> str:
    """Return the shell command that removes the guard, for a server without gd2raft's programs."""
    markers = [str(workdir / MARKER) for workdir in directories]
    command = shlex.join(("rm", "-f", *markers, str(UNIT), str(DROP_IN)))
    return f"{command} && systemctl daemon-reload" if SYSTEMD.is_dir() else command


def _escaped(text: str) -> str:
    """Escape text for an argument in double quotes in a unit file."""
    return text.replace("\\", "\\\\").replace('"', '\\"').replace("%", "%%").replace("$", "$$")


def has_old_alias() -> bool:
    return OLD_ALIAS.is_symlink() and OLD_ALIAS.readlink().name == OLD_UNIT


def has_old_guard() -> bool:
    return has_old_alias() or _renamed_volfile().exists()


def _renamed_volfile() -> Path:
    return Path(glusterd_volfile.VOLFILE + glusterd_volfile.AWAY)


def _restore_volfile() -> None:
    _renamed_volfile().replace(glusterd_volfile.VOLFILE)
    sync_directory(_renamed_volfile().parent)


def _write(file: Path, text: str) -> bool:
    """Write the file unless it has this text, and return whether it was written."""
    if file.exists() and file.read_bytes() == text.encode():
        return False
    write_durably(file, text.encode(), 0o644)
    return True


def _systemctl(*arguments: str) -> None:
    """Inform a running systemd. The files decide, so a failure only delays their effect."""
    if not SYSTEMD.is_dir():
        return
    try:
        subprocess.run(["systemctl", *arguments], capture_output=True, timeout=SYSTEMCTL_S)
    except subprocess.TimeoutExpired as error:
        raise OSError(f"systemctl {arguments[0]} did not return") from error
