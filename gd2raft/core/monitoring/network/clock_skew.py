"""Finds the peers whose clocks are wrong, from the times that the peers report."""

from collections.abc import Mapping

from gd2raft.core import model
from gd2raft.core.findings import About, Finding
from gd2raft.core.monitoring.network.codes import CLOCK_SKEW
from gd2raft.core.wording import counted

SKEW_S = 30
"""The largest tolerated difference between clocks. REST tokens are valid a few times as long."""
UNITS = ((86400, "day"), (3600, "hour"), (60, "minute"), (1, "second"))


def ahead_s(reported_time: float, asked_at: float, answered_at: float) -> float:
    """Return the smallest possible lead of another clock, so that a slow answer is not skew.

    >>> ahead_s(105, 100, 160), ahead_s(200, 100, 160), ahead_s(90, 100, 160)
    (0, 40, -10)
    """
    return reported_time - min(max(reported_time, asked_at), answered_at)


def findings(view: model.View, own_id: str, ahead: Mapping[str, float]) -> list[Finding]:
    """Report each peer whose clock differs from the clock that most peers agree with.

    `ahead` gives each peer's offset from this peer's clock in seconds. This peer's clock wins a
    tie.
    """
    clocks = {own_id: 0.0, **ahead}

    def agreeing(peer: str) -> int:
        return sum(abs(other - clocks[peer]) <= SKEW_S for other in clocks.values())

    right = max(clocks, key=agreeing)
    return [
        _finding(view, peer, right, skew_s)
        for peer in sorted(clocks)
        if abs(skew_s := clocks[peer] - clocks[right]) > SKEW_S
    ]


def _finding(view: model.View, peer: str, right: str, skew_s: float) -> Finding:
    size, unit = next(each for each in UNITS if abs(skew_s) >= 2 * each[0])
    how = f"{counted(round(abs(skew_s) / size), unit)} {'ahead of' if skew_s > 0 else 'behind'}"
    what = f"the clock of peer {view.host(peer)} is {how} that of peer {view.host(right)}"
    return Finding(CLOCK_SKEW, what, About.PEER, view.host(peer), peer)
