"""Runs the daemon of an earlier release, and upgrades its pool."""

import functools
import signal
from pathlib import Path

import pytest
from releases import NoHistory, Release

from gd2raft.core.pool.feature_levels import OLDEST_LEVEL
from kit.peer import Peer
from kit.pool import Pool
from kit.waiting import until

Program = list[Path | str]


@functools.cache
def unpacked(directory: Path, release: Release) -> Program:
    sources = directory / f"release-{release}"
    try:
        found = release.sources(sources)
    except NoHistory as error:
        pytest.skip(str(error))
    # A worker that starts as `python -m` imports from its working directory before PYTHONPATH.
    return ["/usr/bin/env", f"--chdir={sources}", *(f"{k}={v}" for k, v in found.items())]


def install_current(peer: Peer) -> Peer:
    """Stop a daemon of an earlier release. The next start runs the current one."""
    peer.kill(signal.SIGTERM)
    peer.program = peer.program[-1:]
    return peer


def is_converted(peer: Peer) -> bool:
    return bool(peer.status["upgrade"]["feature-level"] >= OLDEST_LEVEL)


def upgrade_all(pool: Pool) -> None:
    """Stop all daemons and start the current ones, as a pool of a release before 1.4 must."""
    for peer in pool.peers:
        install_current(peer)
    pool.start().whole()
    until(lambda: all(map(is_converted, pool.peers)), "the pool's state is converted")
