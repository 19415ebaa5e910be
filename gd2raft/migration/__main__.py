"""Reads a WorkerConfig, carries out its task, and stops at the next safe point when its input is closed."""

import fcntl
import os
import sys
import time
import traceback
from pathlib import Path

import msgspec

from gd2raft.core.volumes.jobs import How, Status
from gd2raft.migration.connection import VolumeConnection
from gd2raft.migration.gfapi import STAT_LAYOUTS
from gd2raft.migration.messages import WorkerConfig
from gd2raft.migration.mover import Mover
from gd2raft.migration.name_patterns import adopt_glusterfs_locale
from gd2raft.migration.preparation import MustNotMove, Preparation
from gd2raft.migration.reporter import HANGS_S, Reporter, Stopped, set_deadline

LAST_SETTLE_S = 10.0
BACKGROUND_S = 0.5
"""The graphs get this long to finish what they do after a call has returned."""


def _work(config: WorkerConfig, reporter: Reporter) -> None:
    # The worker of a killed daemon may still be finishing its step.
    fcntl.flock(os.open(Path(config.journal).parent, os.O_RDONLY), fcntl.LOCK_EX)
    if config.task == "prepare":
        Preparation(VolumeConnection(config), reporter).run()
    elif os.uname().machine not in STAT_LAYOUTS:
        raise OSError(f"the careful mover works only on {' and '.join(STAT_LAYOUTS)}")
    elif config.task == "settle":
        Mover(VolumeConnection(config), reporter).settle(LAST_SETTLE_S)
    elif config.how is not How.FIX_LAYOUT:
        Mover(VolumeConnection(config), reporter).run()


def main() -> None:
    set_deadline(HANGS_S)
    Path("/proc/self/comm").write_text("gd2mover")  # libgfapi gives bricks this name.
    adopt_glusterfs_locale()
    reporter = Reporter()
    status = Status.COMPLETED
    try:
        _work(msgspec.json.decode(sys.stdin.buffer.readline(), type=WorkerConfig), reporter)
    except Stopped:
        status = Status.STOPPED
    except MustNotMove as error:
        reporter.refusal = str(error)
    except Exception as error:
        traceback.print_exc()
        reporter.note = str(error)[:300]
        status = Status.FAILED
    reporter.report(status)
    time.sleep(BACKGROUND_S)
    os._exit(0)  # The threads of libgfapi do not survive an orderly exit.


if __name__ == "__main__":
    main()
