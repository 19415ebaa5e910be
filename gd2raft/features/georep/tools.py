"""Finds and runs the programs that geo-replication depends on."""

import contextlib
import shutil
from collections.abc import Sequence
from pathlib import Path

from gd2raft import subprocesses
from gd2raft.durable_files import write_durably
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.query import QueryFailed
from gd2raft.process import installed
from gd2raft.process.packages import install_hint
from gd2raft.subprocesses import Outcome

PATH = "/usr/sbin:/usr/bin:/sbin:/bin"
PYTHON = "/usr/bin/python3"
"""The interpreter for which GlusterFS's packages install gsyncd."""
PROGRAMS = Path(__file__).with_name("programs")
SHIM, GATE = PROGRAMS / "gsyncd_shim.py", PROGRAMS / "gate.py"
Ran = Outcome
FOR_PRIMARY = ("rsync", "ssh", PYTHON)
FOR_SECONDARY = ("rsync", "sshd", "ssh-keyscan", "gluster", "useradd", "setpriv", PYTHON)


def syncdaemon() -> Path:
    """Return the directory of gsyncd's modules."""
    return installed.libexec() / "python" / "syncdaemon"


def check_installed(context: FeatureContext, programs: Sequence[str]) -> None:
    """Raise QueryFailed unless this peer can run gsyncd and these programs."""
    peer = context.view().host(context.peer_id)
    if not context.has_glusterd_socket:
        raise QueryFailed(
            f"the daemon on peer {peer} does not listen on glusterd's socket, so gsyncd cannot use it",
            "remove glusterdsocket from its configuration, stop glusterd, and restart the daemon",
        )
    for program in programs:
        if shutil.which(program, path=PATH) is None:
            raise QueryFailed(
                f"{program} is not installed on peer {peer}",
                f"{install_hint(program)} there",
            )
    if not (syncdaemon() / "gsyncd.py").exists():
        raise QueryFailed(
            f"GlusterFS's gsyncd is not installed on peer {peer}",
            f"{install_hint('gsyncd')} there",
        )


async def run(*command: str | Path, feed: bytes = b"", timeout_s: float = 30.0) -> Outcome:
    """Run a program, and kill it with its children if it takes too long or the call is cancelled."""
    try:
        process = await subprocesses.start(command, env={"PATH": PATH}, has_input=True)
    except OSError as error:
        return Outcome(127, "", f"cannot run {command[0]}: {error.strerror}")
    ran = await subprocesses.finish(process, timeout_s, feed=feed)
    return Outcome(None, "", f"timed out after {timeout_s:g} s") if ran.code is None else ran


def keep_file(path: Path, text: str, mode: int = 0o600) -> bool:
    """Give a file this content, and return whether it had to be written. This blocks."""
    with contextlib.suppress(FileNotFoundError):
        if path.read_bytes() == text.encode():
            return False
    write_durably(path, text.encode(), mode)
    path.chmod(mode)
    return True
