"""Helpers for the tests of the example package."""

import os
import subprocess
from pathlib import Path

from kit.peer import Peer

XATTR = "trusted.gd2.label"


def run(*command: str, **options: object) -> subprocess.CompletedProcess[str]:
    done = subprocess.run(
        command,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=100,
        check=False,
        **options,
    )  # type: ignore[call-overload]
    assert done.returncode == 0, f"{' '.join(command)}: {done.stdout}{done.stderr}"
    return done  # type: ignore[no-any-return]


def label_of(peer: Peer, name: str) -> bytes:
    try:
        return os.getxattr(peer.brick_directory(name), XATTR)
    except OSError:
        return b""


def with_package(peer: Peer, installed: Path) -> Peer:
    """Start a daemon that finds the package. A forked daemon must build its registry again."""
    peer.altered(
        f"import sys; sys.path.insert(0, {str(installed)!r})\n"
        "from gd2raft.daemon.registry import registry; registry.cache_clear()",
        after_imports=True,
    )
    return peer.start()
