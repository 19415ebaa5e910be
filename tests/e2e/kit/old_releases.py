"""Runs the daemon of an earlier release, and upgrades its pool."""

import compileall
import signal
from pathlib import Path

import pytest
from once_per_run import built_once
from releases import NoHistory, Release, python_path

from bench.rig.waiting import until
from gd2raft.core.pool.feature_levels import OLDEST_LEVEL
from kit.peer import Peer
from kit.pool import Pool

Program = list[Path | str]


def unpacked(factory: pytest.TempPathFactory, release: Release) -> Program:
    """Return the words that make a daemon run the release.

    The sources are compiled first, because the daemons of a pool would all do that at their start.
    """

    def unpack(directory: Path) -> None:
        release.sources(directory)
        compileall.compile_dir(directory, quiet=2)

    try:
        sources = built_once(factory, f"release-{release}", unpack)
    except NoHistory as error:
        pytest.skip(str(error))
    # A worker that starts as `python -m` imports from its working directory before PYTHONPATH.
    return ["/usr/bin/env", f"--chdir={sources}", f"PYTHONPATH={python_path(sources)}"]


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
