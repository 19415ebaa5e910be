"""The forced command of a secondary's ssh account. It runs only what geo-replication needs.

    gate.py invitation|session

The argument says which key has logged in. The daemon installs this program in the account's home
directory, next to gate.json (accounts.Gate). An invitation's key can only talk to the daemon.
"""

from __future__ import annotations

import itertools
import json
import os
import re
import shlex
import socket
import sys
from pathlib import Path
from typing import Any, NoReturn

HOME = Path(__file__).parent
CONTROL = "gd2-georep-control"
MESSAGE_BYTES_MAX, ANSWER_S = 65536, 60.0
LOG_BYTES_MAX = 10 << 20
SECONDARY_OPTIONS = {
    "--primary-node": r"[\w.:-]+",
    "--primary-node-id": r"[\w-]+",
    "--primary-brick": r"/.*",
    "--secondary-timeout": r"\d+",
    "--secondary-log-level": r"[A-Z]+",
    "--secondary-gluster-log-level": r"[A-Z]+",
    "--primary-dist-count": r"\d+",
}
XATTR_FILTERS = tuple(f"--filter=-x_{space}.*" for space in ("trusted", "security", "system"))
"""The extended attributes that only root may set. rsync copies ACLs by other means."""
RSYNC_OPTION = re.compile(
    r"-[a-rt-zA-JN-SU-Z0]*(e\d*\.[A-Za-z]*)?|-B\d+|--files-from=-|--filter=-x_[\w.]+"
    r"|--(sender|inplace|super|stats|numeric-ids|no-implied-dirs|existing|ignore-missing-args"
    r"|from0|relative|no-relative|partial|size-only|ignore-errors|ignore-existing|preallocate"
    r"|fsync|old-compress|new-compress|no-[a-zA-Z-]+)"
    r"|--(bwlimit|timeout|compress-level|compress-choice|checksum-choice|max-size|min-size"
    r"|modify-window|block-size|info|debug|log-format)=[\w.,%-]+"
)
"""The options that name no path. Short options exclude -s, which hides arguments, and those that
follow symbolic links to directories or take a value.
"""


class Denied(Exception):
    pass


def relay(role: str) -> None:
    """Pass one request to the daemon, and print its answer."""
    request = sys.stdin.buffer.readline(MESSAGE_BYTES_MAX).rstrip(b"\n")
    with socket.socket(socket.AF_UNIX) as daemon:
        daemon.settimeout(ANSWER_S)
        try:
            daemon.connect(str(HOME / "control.sock"))
            daemon.sendall(role.encode() + b" " + request + b"\n")
            sys.stdout.buffer.write(daemon.makefile("rb").readline())
        except OSError as error:
            raise Denied(f"the daemon does not answer ({error})") from error


def gsyncd_arguments(words: list[str], volume: str) -> list[str]:
    """Rebuild the arguments of `gsyncd secondary PRIMARY HOST::VOLUME OPTIONS` from safe parts."""
    if len(words) < 4 or words[3].rpartition("::")[2] != volume:
        raise Denied(f"this key gives access only to volume {volume}")
    arguments = ["secondary", "primary", f"localhost::{volume}", "--secondary-access-mount"]
    arguments += ["--secondary-gluster-command-dir", "/usr/sbin", "-c", str(HOME / "gsyncd.conf")]
    for name, value in itertools.pairwise(words[4:]):
        if name in SECONDARY_OPTIONS and re.fullmatch(SECONDARY_OPTIONS[name], value):
            arguments += [name, value]
    return arguments


def check_rsync(words: list[str]) -> None:
    """Allow rsync only in the mount of one of this account's gsyncd processes."""
    options, target = words[2:-2], words[-1].rstrip("/")
    if bad := [word for word in options if not RSYNC_OPTION.fullmatch(word)]:
        raise Denied(f"rsync's option {bad[0]!r} is not allowed")
    if words[-2] != "." or not re.fullmatch(r"/proc/\d+/cwd", target):
        raise Denied("rsync may only use the secondary volume")
    try:
        os.getxattr(target, "glusterfs.gfid.string")
    except OSError as error:
        raise Denied(f"the secondary volume is not mounted ({error.strerror})") from error


def run(words: list[str], gate: dict[str, Any]) -> NoReturn:
    if not gate["receives"]:
        raise Denied(f"volume {gate['volume']} was promoted and no longer accepts this primary")
    environment = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "GD2_SYNCDAEMON": gate["syncdaemon"]}
    if words[:2] == ["rsync", "--server"]:
        check_rsync(words)
        os.execvpe("rsync", [*words[:-2], *XATTR_FILTERS, *words[-2:]], environment)
    if words[1:2] == ["secondary"]:
        for log in (HOME / "logs").glob("*.log"):
            if log.stat().st_size > LOG_BYTES_MAX:
                log.replace(log.with_suffix(".old"))
        shim = [sys.executable, "-I", str(HOME / "gsyncd_shim.py")]
        os.execve(shim[0], [*shim, *gsyncd_arguments(words, gate["volume"])], environment)
    raise Denied("this key may only be used for geo-replication")


def main() -> None:
    role, command = sys.argv[1], os.environ.get("SSH_ORIGINAL_COMMAND", "")
    try:
        if command == CONTROL:
            relay(role)
        elif role == "session":
            run(shlex.split(command), json.loads((HOME / "gate.json").read_text()))
        else:
            raise Denied("a token may only be used with `gd2 georep create`")
    except (Denied, OSError, ValueError) as error:
        sys.exit(f"gd2raft: {error}")


if __name__ == "__main__":
    main()
