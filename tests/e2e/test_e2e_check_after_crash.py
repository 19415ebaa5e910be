"""A power cut can leave a name on only some bricks, so a quick check follows it."""

from __future__ import annotations

import json
import signal

import pytest
from kit import stale_copies as copies
from kit.backups import findings, power_off
from kit.pool import MakePool
from kit.waiting import until

from gd2raft.features.check import after_crash

pytestmark = pytest.mark.real


def test_a_name_that_a_power_cut_took_from_one_brick_is_reported(make_pool: MakePool) -> None:
    pool = make_pool(2).start().form()
    other, peer = pool[0], pool[1]
    copies.filled(pool, "v", replica=2)
    pool.mounts[0].detach()
    note = peer.state / after_crash.FILE
    until(note.exists, "the daemon has noted the machine's boot")
    peer.kill(signal.SIGTERM)
    assert json.loads(note.read_text())["boot"] == "", "a clean stop must cause no check"

    power_off(peer)
    note.write_text(json.dumps({"boot": "the boot before the power cut"}))
    (peer.brick_directory("v") / "dir/changed").unlink()
    peer.altered(
        "from gd2raft.features.check import after_crash; after_crash.SETTLE_S = 5.0",
        after_imports=True,
    )
    peer.start().ready()

    until(lambda: "VOLUME_DAMAGED" in findings(other), "the check has found the missing name")
    status = json.loads(other.gd2("--json", "volume", "check", "v", "status").out)
    assert "/dir/changed" in {problem["path"] for problem in status["problems"]}
