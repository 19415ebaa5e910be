"""Nothing is deleted by age while the clock is in doubt."""

import asyncio
import time
from pathlib import Path
from types import SimpleNamespace

import pytest
from pool_kit import Pool, peer_id

from gd2raft.extension import expiry
from gd2raft.features.georep.programs import kept

pytestmark = pytest.mark.fast

MONTH_S = 30 * 86400


@pytest.mark.parametrize(
    ("others", "at_once", "later"),
    [
        ([90, None], True, True),
        ([0, MONTH_S], True, True),
        ([-MONTH_S, -MONTH_S], False, False),
        ([-MONTH_S], False, False),
        ([0, -MONTH_S, -MONTH_S], False, False),
        ([None, None], False, True),
        ([], False, True),
    ],
)
def test_a_clock_needs_a_majority_or_an_undisputed_hour(
    others: list[float | None], at_once: bool, later: bool
) -> None:
    assert [expiry.is_trusted(others, steady_s) for steady_s in (0, 3600)] == [at_once, later]


def test_a_single_peer_waits_again_after_its_clock_jumps(monkeypatch: pytest.MonkeyPatch) -> None:
    def at(uptime_s: int, error_s: int = 0) -> None:
        clocks = SimpleNamespace(monotonic=lambda: uptime_s, time=lambda: uptime_s + error_s)
        monkeypatch.setattr(expiry, "time", clocks)

    at(0)
    alone = SimpleNamespace(
        view=Pool(1).view, peer_id=peer_id(1), clock_offsets=lambda _: asyncio.sleep(0, [])
    )
    clock, found = expiry.Clock(alone), []
    for moment in ((10, 0), (4000, 0), (4010, MONTH_S), (4020, 0), (8000, 0)):
        at(*moment)
        found.append(asyncio.run(clock.trusted_now()))
    assert found == [None, 4000, None, None, 8000]


def test_a_secondary_deletes_only_what_is_old_by_both_clocks(tmp_path: Path) -> None:
    now, top = time.time(), tmp_path / kept.DIRECTORY
    old, new = (time.strftime(kept.TIME_FORMAT, time.gmtime(at)) for at in (now - MONTH_S, now))
    for name in (old, new):
        (top / name).mkdir(parents=True)
    keeper = kept.Keeper(tmp_path, tmp_path, print)
    assert list(keeper.expire()) == ["time"]
    assert keeper.expire(now - MONTH_S) == {}
    assert list(keeper.expire(now + MONTH_S)) == [f"/{kept.DIRECTORY}/{old}"]
    assert list(top.iterdir()) == [top / new]
