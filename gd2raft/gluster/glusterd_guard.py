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

from __future__ import annotations

import os
import subprocess
from collections.abc import Iterable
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

To serve the volumes, run `systemctl start gd2raft`. If gd2raft was removed, install it again.
To hand the volumes back to glusterd, run `gd2 takeover undo`.
To give the volumes up, stop gd2raft and all bricks, and run:

    {command}
"""
UNIT_TEXT = f"""\
# gd2raft wrote this file, which replaces GlusterFS's unit. See {DROP_IN}.
[Unit]
Description=gd2raft in place of glusterd
Documentation=man:gd2raft(8)
After=gd2raft.service

[Install]
WantedBy=multi-user.target
"""
DROP_IN_TEXT = f"""\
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
ExecStart=/bin/sh -c 'systemctl --quiet is-active gd2raft.service || {{ echo "$$0"; exit 1; }}' \\
    "glusterd must not start, because gd2raft manages the bricks on this server, and gd2raft is \\
not running. Run: systemctl enable --now gd2raft. If gd2raft was removed, install it again first. \\
For other choices, read {WORKDIR}/{MARKER}"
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


def mark(directories: Iterable[Path]) -> None:
    """Keep the program glusterd from starting. Raises OSError."""
    directories = list(directories)
    text = MARKER_TEXT.format(command=removal_command(directories))
    for workdir in directories:
        _write(workdir / MARKER, text)
    # The volfile may return only now that the marker has taken over its job.
    if _renamed_volfile().exists() and not os.path.exists(glusterd_volfile.VOLFILE):
        _restore_volfile()


def replace_unit() -> None:
    """Make glusterd.service start gd2raft. No process is stopped. Raises OSError."""
    # The drop-in comes first, because it also works with the stock unit after a power cut.
    changed = _write(DROP_IN, DROP_IN_TEXT)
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
    files = [*(workdir / MARKER for workdir in directories), UNIT, DROP_IN]
    return f"rm -f {' '.join(map(str, files))} && systemctl daemon-reload"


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
