"""Detects the version and the location of the GlusterFS that is installed on this machine."""

import functools
import os
import re
import shutil
import subprocess
from collections.abc import Iterable
from glob import glob
from pathlib import Path

from gd2raft.core import model
from gd2raft.core.volumes import gluster_versions
from gd2raft.process.command_line import SERVER_IS_IPV6
from gd2raft.process.packages import install_hint
from gd2raft.process.specs import Refusal

_VERSION = re.compile(rb"glusterfs ((\d+)\S*)\nRepository revision")
"""Matches the text of `glusterfsd --version`. Searching the binary saves a process at startup."""
_SYSTEM_PATH = "/usr/sbin:/usr/local/sbin"
LIBEXEC_PLACES = (
    "/usr/lib/*/glusterfs",
    "/usr/libexec/glusterfs",
    "/usr/lib/glusterfs",
    "/usr/local/libexec/glusterfs",
)


def find_program(name: str) -> str:
    if found := shutil.which(name, path=f"{os.environ.get('PATH', '')}:{_SYSTEM_PATH}"):
        return found
    raise Refusal(f"{name} was not found in PATH or in {_SYSTEM_PATH}", install_hint(name))


def libexec() -> Path:
    """Return the directory of GlusterFS's helper programs, such as glfsheal and gsyncd."""
    found = (
        Path(path).parent for place in LIBEXEC_PLACES for path in sorted(glob(f"{place}/glfsheal"))
    )
    return next(found, Path("/usr/libexec/glusterfs"))


def xlator_directory() -> Path | None:
    """Return the directory of the installed xlators, or None if it is unknown. Blocks.

    The result is not cached, because the directory's name contains the GlusterFS version.
    """
    try:
        command = [find_program("glusterfsd"), "--print-xlatordir"]
        return Path(subprocess.check_output(command, text=True, timeout=5.0).strip())
    except Refusal, OSError, subprocess.SubprocessError:
        return None


def _installed() -> re.Match[bytes] | None:
    try:
        return _VERSION.search(Path(find_program("glusterfsd")).read_bytes())
    except Refusal, OSError:
        return None


def version() -> str:
    """Return the version of the installed GlusterFS, such as "10.3", or "". Blocks."""
    return found[1].decode() if (found := _installed()) else ""


def volfile_server(host: str) -> tuple[str, ...]:
    """Return the arguments that name a volfile server to the installed GlusterFS. Blocks.

    GlusterFS 11 cuts an address at its last colon to find a port, and no longer guesses its family.
    The version is read each time, because GlusterFS may have been upgraded under the daemon.
    """
    found = _installed() if ":" in host else None
    if found is None or int(found[2]) < 11:
        return ("-s", host)
    return ("-s", f"{host}:", SERVER_IS_IPV6)


@functools.cache
def op_version() -> int:
    """Return the highest op-version that this daemon and the installed GlusterFS both support.

    The result is cached, so it reflects the version that was installed when the daemon started.
    """
    found = _installed()
    highest = int(found[2]) * 10000 if found else model.OP_VERSION
    return max(model.OP_VERSION_MIN, min(highest, gluster_versions.NEWEST))


def replaced_versions(pids: Iterable[int]) -> dict[int, str]:
    """Return the GlusterFS version of each process for which another is installed now. Blocks."""
    try:
        program = find_program("glusterfsd")
    except Refusal:
        return {}
    return {pid: version for pid in pids if (version := _replaced_version(pid, program))}


def _replaced_version(pid: int, installed: str) -> str:
    try:
        programs = (f"/proc/{pid}/exe", installed)
        if os.path.samefile(*programs):
            return ""
        runs, there = (_VERSION.search(Path(program).read_bytes()) for program in programs)
    except OSError:
        return ""
    return runs[1].decode() if runs and there and runs[1] != there[1] else ""
