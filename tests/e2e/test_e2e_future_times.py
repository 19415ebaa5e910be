"""A check reports files that a client with a wrong clock has dated in the future."""

import os
import time

import pytest
from kit import checks
from kit.network import health_says
from kit.pool import Pool

from bench.rig.waiting import until
from gd2raft.brick.shared_attributes import RECORDED_TIMES

pytestmark = pytest.mark.real

MONTH_S = 30 * 86400


def test_a_change_time_in_the_future_is_reported_until_the_file_is_replaced(pool: Pool) -> None:
    pool.made("v", replica=3)
    mount = pool.mount("v")
    later = int(time.time()) + MONTH_S
    for name in ("wrong", "touched"):
        (mount.path / name).write_text(name)
    os.utime(mount.path / "touched", (later + MONTH_S, later + MONTH_S))
    mount.detach()
    pool[0].gd2_done("volume", "stop", "v")  # Running bricks have the times in memory.
    for peer in pool.peers:
        copy = peer.brick_directory("v") / "wrong"
        times = os.getxattr(copy, RECORDED_TIMES)
        os.setxattr(copy, RECORDED_TIMES, times[:9] + later.to_bytes(8) + times[17:])
    pool[0].gd2_done("volume", "start", "v")
    mount = pool.mount("v")
    assert int((mount.path / "wrong").stat().st_ctime) == later

    (warning,) = checks.run(pool, "check", "v")["warnings"]
    assert "/wrong was dated 30 days in the future" in warning and "features.ctime off" in warning
    health_says(pool[0], "FILE_TIMES_AHEAD", "/wrong")

    (mount.path / "copy").write_text("wrong")
    (mount.path / "copy").replace(mount.path / "wrong")
    assert not checks.run(pool, "check", "v")["warnings"]
    until(lambda: "FILE_TIMES_AHEAD" not in pool[0].gd2("health").out, "the finding has ended")
    mount.detach()
