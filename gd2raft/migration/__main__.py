"""Reads an Order, carries it out, and stops at the next safe point when its input is closed."""

from __future__ import annotations

import fcntl
import os
import signal
import sys
import time
import traceback
from pathlib import Path

import msgspec

from gd2raft.core.volumes.jobs import How, Status
from gd2raft.migration.gfapi import STAT_LAYOUTS
from gd2raft.migration.mover import Mover
from gd2raft.migration.order import HANGS_S, Order, Reporter, Stopped
from gd2raft.migration.preparation import Preparation
from gd2raft.migration.sets import Sets

LAST_SETTLE_S = 10.0
BACKGROUND_S = 0.5
"""The graphs get this long to finish what they do after a call has returned."""


def _work(order: Order, reporter: Reporter) -> None:
    # The worker of a killed daemon may still be finishing its step.
    fcntl.flock(os.open(Path(order.journal).parent, os.O_RDONLY), fcntl.LOCK_EX)
    if order.task == "prepare":
        Preparation(Sets(order), reporter).run()
    elif os.uname().machine not in STAT_LAYOUTS:
        raise OSError(f"user.careful-migration works only on {' and '.join(STAT_LAYOUTS)}")
    elif order.task == "settle":
        Mover(Sets(order), reporter).settle(LAST_SETTLE_S)
    elif order.how is not How.FIX_LAYOUT:
        Mover(Sets(order), reporter).run()


def main() -> None:
    signal.alarm(HANGS_S)
    Path("/proc/self/comm").write_text("gd2mover")  # libgfapi gives bricks this name.
    reporter, status = Reporter(), Status.COMPLETED
    try:
        _work(msgspec.json.decode(sys.stdin.buffer.readline(), type=Order), reporter)
    except Stopped:
        status = Status.STOPPED
    except Exception as error:
        traceback.print_exc()
        reporter.note, status = str(error)[:300], Status.FAILED
    reporter.report(status)
    time.sleep(BACKGROUND_S)
    os._exit(0)  # The threads of libgfapi do not survive an orderly exit.


if __name__ == "__main__":
    main()
