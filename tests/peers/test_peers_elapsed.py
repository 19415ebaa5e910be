"""A pause counts as elapsed time if any clock shows it."""

from pathlib import Path

import pytest

from gd2raft.peers.history import elapsed
from gd2raft.peers.history.elapsed import Moment

pytestmark = pytest.mark.fast


@pytest.mark.parametrize(
    ("later", "seconds"),
    [
        pytest.param(Moment(10.5, 100.5, 201), 0.5, id="the hardware clock has just ticked"),
        pytest.param(Moment(70, 100, None), 60, id="suspended"),
        pytest.param(Moment(10, 160, None), 60, id="paused, and the time was corrected"),
        pytest.param(Moment(10, 40, None), 60, id="the time was set back"),
        pytest.param(Moment(10, 100, 260), 59, id="paused, and the kernel's clocks stood still"),
    ],
)
def test_the_clock_that_has_moved_most_decides(later: Moment, seconds: float) -> None:
    assert later.since(Moment(10, 100, 200)) == seconds


def test_the_hardware_clock_is_optional(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(elapsed, "HARDWARE_CLOCK", tmp_path / "since_epoch")
    assert Moment.now().hardware is None
    (tmp_path / "since_epoch").write_text("1700000000\n")
    assert Moment.now().hardware == 1700000000
