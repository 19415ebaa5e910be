"""The forced command of a secondary's ssh account. It runs only what geo-replication needs.

    gate.py invitation|session

The argument says which key has logged in. The daemon installs this program in the account's home
directory, next to gate.json (accounts.Gate). An invitation's key can only talk to the daemon.
A session's key can also run gsyncd and rsync, which this program hands to receiver.py.
"""

from __future__ import annotations

import json
import os
import re
import select
import shlex
import socket
import sys
from pathlib import Path
from typing import Any, NoReturn

HOME = Path(__file__).parent
CONTROL = "gd2-georep-control"
MESSAGE_BYTES_MAX, ANSWER_S = 65536, 60.0
RECEIVE = "receive"
"""The request for a new receiver. The daemon answers with its name, or with an error."""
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
"""The extended attributes that rsync leaves to attributes.py. It copies ACLs by other means."""
VIEW_FILTERS = tuple(
    f"--filter=-x_{name}"
    for name in ("trusted.*", "system.*", "security.selinux", "security.ima", "security.evm")
)
"""The extended attributes that are not copied, and so are not compared."""
RSYNC_OPTION = re.compile(
    r"-[a-rt-zA-JN-SU-Z0]*(e\d*\.[A-Za-z]*)?|-B\d+|--files-from=-|--filter=-x_[\w.]+"
    r"|--(sender|inplace|super|stats|numeric-ids|no-implied-dirs|existing|ignore-missing-args"
    r"|from0|relative|no-relative|partial|size-only|ignore-errors|ignore-existing|preallocate"
    r"|delete|delete-during|force|fsync|old-compress|new-compress|no-[a-zA-Z-]+)"
    r"|--(bwlimit|timeout|compress-level|compress-choice|checksum-choice|max-size|min-size"
    r"|modify-window|block-size|info|debug|log-format)=[\w.,%-]+"
)
"""The options that name no path. Short options exclude -s, which hides arguments, and those that
follow symbolic links to directories or take a value.
"""


class Denied(Exception):
    pass


def ask_daemon(request: bytes) -> bytes:
    with socket.socket(socket.AF_UNIX) as daemon:
        daemon.settimeout(ANSWER_S)
        try:
            daemon.connect(str(HOME / "control.sock"))
            daemon.sendall(request + b"\n")
            return daemon.makefile("rb").readline()
        except OSError as error:
            raise Denied(f"the daemon does not answer ({error})") from error


def relay(role: str) -> None:
    """Pass one request to the daemon, and print its answer."""
    request = sys.stdin.buffer.readline(MESSAGE_BYTES_MAX).rstrip(b"\n")
    sys.stdout.buffer.write(ask_daemon(role.encode() + b" " + request))


def gsyncd_arguments(words: list[str], volume: str) -> list[str]:
    """Rebuild the arguments of `gsyncd secondary PRIMARY HOST::VOLUME OPTIONS` from safe parts."""
    if len(words) < 4 or words[3].rpartition("::")[2] != volume:
        raise Denied(f"this key gives access only to volume {volume}")
    arguments = ["primary", f"localhost::{volume}", "-c", "/gsyncd.conf"]
    for name, value in zip(words[4:], words[5:]):
        if name in SECONDARY_OPTIONS and re.fullmatch(SECONDARY_OPTIONS[name], value):
            arguments += [name, value]
    return arguments


def rsync_arguments(words: list[str]) -> tuple[str, list[str]]:
    """Return the receiver that rsync's target names, and the mount and the arguments for it."""
    options, target = words[2:-2], re.fullmatch(r"/proc/(\d+)/(cwd|view)/?", words[-1])
    if bad := [word for word in options if not RSYNC_OPTION.fullmatch(word)]:
        raise Denied(f"rsync's option {bad[0]!r} is not allowed")
    if words[-2] != "." or target is None:
        raise Denied("rsync may only use the secondary volume")
    filters = XATTR_FILTERS if target[2] == "cwd" else VIEW_FILTERS
    return target[1], [target[2], *options, *filters, ".", "."]


def hand_over(receiver: str, message: list[str]) -> NoReturn:
    """Let the receiver run a program on this login's streams, and exit as that program does."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as connection:
        try:
            connection.connect(str(HOME / "receivers" / receiver))
        except OSError as error:
            raise Denied(f"the secondary volume is not mounted ({error.strerror})") from error
        socket.send_fds(connection, [json.dumps(message).encode()], [0, 1, 2])
        events = select.poll()
        events.register(connection, select.POLLIN)
        events.register(1, 0)  # gsyncd hangs if it exits after the login has closed its streams.
        has_exited = connection.fileno() in dict(events.poll())
        sys.exit(int(connection.recv(16) or 1) if has_exited else 1)


def run(words: list[str], gate: dict[str, Any]) -> NoReturn:
    if not gate["receives"]:
        raise Denied(f"volume {gate['volume']} was promoted and no longer accepts this primary")
    if words[:2] == ["rsync", "--server"]:
        hand_over(*rsync_arguments(words))
    if words[1:2] == ["secondary"]:
        arguments = gsyncd_arguments(words, gate["volume"])
        if not (answer := ask_daemon(RECEIVE.encode()).decode().strip()).isdigit():
            raise Denied(answer or "the daemon did not start a receiver")
        hand_over(answer, ["cwd", *arguments])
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
