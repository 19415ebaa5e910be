"""The forced command that `create push-pem` installs for root on the secondary.

It replaces GlusterFS's own, which works with neither Python 3.12 nor OpenSSH 10. Like that one, it
guards against mistakes only: gsyncd trusts the primary, so the key is as good as a root login.
The secondary may run glusterd, so this file must not import gd2raft.
"""

from __future__ import annotations

import configparser
import os
import re
import shlex
import stat
import sys
from glob import glob
from importlib import import_module
from typing import Any

PLACES = ("/usr/lib/*", "/usr/libexec", "/usr/lib", "/usr/local/libexec")
UNBUFFERED = "xlator-option=*-write-behind.pass-through=true"
"""Lets rsync see a failed write, as mount_options.py explains."""
RESTRICTED = ("fuse-mountopts=nosuid,nodev", "xlator-option=meta-autoload.meta-dir-name=./")
"""Every user of the secondary can reach gsyncd's mount, which is in /tmp."""


def add_mount_options(settings: Any) -> None:
    get = settings.get

    def with_options(name: str, *more: object, **named: object) -> Any:
        value = get(name, *more, **named)
        return " ".join((value, UNBUFFERED, *RESTRICTED)) if name == "gluster-params" else value

    settings.get = with_options


def flush(gfids: list[str]) -> list[tuple[str, int | None]]:
    """Write these files to the bricks' disks, and return the path and number of each error.

    Bricks ignore the `fsync` of a directory, so this cannot make names durable.
    """
    failures = []
    for path in (f".gfid/{gfid}" for gfid in gfids):
        try:
            if stat.S_ISREG(os.lstat(path).st_mode):
                with open(path, "rb", buffering=0) as file:
                    os.fsync(file.fileno())
        except OSError as error:
            failures.append((path, error.errno))
    return failures


def run_gsyncd(words: list[str]) -> None:
    found = [path for place in PLACES for path in glob(f"{place}/glusterfs/python/syncdaemon")]
    if not found:
        sys.exit("gd2raft: GlusterFS's gsyncd is not installed on the secondary")
    sys.dont_write_bytecode = True
    sys.path[0], sys.argv = found[0], words
    setattr(configparser.RawConfigParser, "readfp", configparser.RawConfigParser.read_file)  # noqa: B010
    add_mount_options(import_module("gsyncdconfig"))
    gsyncd = import_module("gsyncd")
    import_module("resource").Server.flush = staticmethod(flush)
    gsyncd.main()


def main() -> None:
    words = shlex.split(os.environ.get("SSH_ORIGINAL_COMMAND", "")) or [""]
    program = os.path.basename(words[0])
    is_copy = words[:2] == ["rsync", "--server"] and re.fullmatch(r"/proc/\d+/cwd/?", words[-1])
    if is_copy or (program == "gluster" and words[-3:-1] == ["volume", "info"]):
        os.environ["PATH"] = f"{os.environ.get('PATH', '')}:/usr/sbin:/usr/bin"
        os.execvp(program, words)
    if program != "gsyncd" or words[1:2] != ["secondary"]:
        sys.exit("gd2raft: this key may only be used for geo-replication")
    run_gsyncd(words)


if __name__ == "__main__":
    main()
