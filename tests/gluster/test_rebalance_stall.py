"""A rebalance process counts as stalled only if it logs no progress, and is idle or loops."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from gd2raft.gluster.rebalance import stall
from gd2raft.gluster.rebalance.process import Run
from gd2raft.gluster.rebalance.stall import PATIENCE_S, StallWatch

pytestmark = pytest.mark.fast

MOVING = "[{}] I [dht-rebalance.c:1533:dht_migrate_file] 0-v-dht: /f: attempting to move\n"
STATUS = (
    "[{0}] I [dht-rebalance.c:4600:gf_defrag_status_get] 0-glusterfs: TIME: Estimated\n"
    "[{0}] I [dht-rebalance.c:4571:gf_defrag_status_get] 0-v-dht: TIME: Estimated\n"
)
"""GlusterFS 10.3 logs a status request in the first way, and 11.1 in the second."""
SEEKS = (
    'The message "W [client-rpc-fops_v2.c:1901:client4_0_seek_cbk] 0-v-client-2: remote operation '
    'failed. [{{errno=6}}, {{error=No such device}}]" repeated 7075 times between [0.0] and [{}]\n'
)


@pytest.fixture
def stalled_after(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    """Return a function that lets the process work for some time, and then asks the watch."""
    state, log, watch = SimpleNamespace(now=0.0, read=0), tmp_path / "log", StallWatch()
    monkeypatch.setattr(stall, "time", SimpleNamespace(monotonic=lambda: state.now))
    monkeypatch.setattr(stall.procfs, "bytes_read", lambda pid: state.read)

    def after(seconds: float, line: str = STATUS, read: int = 1000, pid: int = 7) -> bool:
        state.now += seconds
        state.read += read
        with log.open("a") as file:
            file.write(line.format(state.now))
        return watch.is_stalled(Run(pid, "1", str(log), 0))

    assert not after(0, MOVING)
    return after


def test_a_process_that_copies_a_large_file_or_logs_progress_is_not_stalled(stalled_after) -> None:
    assert not stalled_after(10 * PATIENCE_S, read=1 << 20)
    assert not stalled_after(10 * PATIENCE_S, MOVING)


def test_a_process_that_keeps_seeking_after_its_last_progress_is_stalled(stalled_after) -> None:
    assert not stalled_after(100, SEEKS.replace("[{}]", "[0.0]"), read=1 << 20)
    assert stalled_after(100, SEEKS, read=1 << 20)
    assert not stalled_after(100, MOVING)
    assert not stalled_after(100, read=1 << 20)


def test_seeks_that_the_log_sums_up_in_small_parts_are_added(stalled_after) -> None:
    few = SEEKS.replace("7075", "300")
    assert not stalled_after(100, few, read=1 << 20)
    assert stalled_after(1, few, read=1 << 20)


def test_an_idle_process_is_stalled_and_the_next_one_gets_twice_the_time(stalled_after) -> None:
    assert not stalled_after(PATIENCE_S - 1)
    assert stalled_after(1)
    assert not stalled_after(1, pid=8)
    assert not stalled_after(PATIENCE_S, pid=8)
    assert stalled_after(PATIENCE_S, pid=8)
