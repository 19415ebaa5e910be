"""Chooses the brick that sends for its set while another brick's changelogs have a gap.

A brick does not record what happens while it is offline, and self-heal does not repeat renames and
deletions in a form that gsyncd can replay. gsyncd would make the first brick of a set active as
soon as it returns, and the other bricks would then skip the changes that only they have recorded.

Each peer therefore notes the outages of its bricks, and applies the same rule to the reports of a
set. This needs no quorum. A worker reads its Turn from a file, and sends nothing until that file
accounts for the latest start of its brick.
"""

import contextlib
import math
import os
import time
from collections.abc import Mapping
from urllib.parse import quote_plus

import msgspec
from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.feature_context import FeatureContext
from gd2raft.features.georep import monitors, progress, records, status, tools
from gd2raft.features.georep.commands import settings
from gd2raft.features.georep.monitors import Monitor
from gd2raft.features.georep.status import Outage, Report
from gd2raft.process.disk_calls import DISKS

RECONNECT_S = 15
"""The time after a brick's start during which clients may still work without it."""
ABSENT_S = 60.0
"""How long a set waits for an offline brick that may have the changes which the others lack."""
START_SLACK_S, REMEMBERED_MAX = 2, 20


class Turn(msgspec.Struct, frozen=True, kw_only=True):
    """The role of one brick. If `active` is None, gsyncd decides.

    started_ns: The start of the brick that `outages` accounts for.
    until: The last changelog that the brick may send, or 0 for no limit.
    crossed: The outages that the brick has passed over while another brick was offline.
    examined, missed: The outages that other bricks have crossed, and whether this brick had changes
        from one of them. A new `position`, such as a resync, clears these and `crossed`.
    unfinished, finished: What the other bricks of the set report about failed writes.
    """

    started_ns: int = 0
    outages: tuple[Outage, ...] = ()
    active: bool | None = None
    until: int = 0
    crossed: tuple[Outage, ...] = ()
    examined: tuple[Outage, ...] = ()
    missed: bool = False
    position: records.Position | None = None
    unfinished: tuple[status.Unfinished, ...] = ()
    finished: tuple[int, ...] = ()


class Choice(msgspec.Struct, frozen=True):
    """The brick that sends, or "" for none. `crosses` is an outage that it must pass over."""

    brick: str = ""
    until: int = 0
    crosses: Outage | None = None


def _unsent(outages: tuple[Outage, ...], mark: int) -> tuple[Outage, ...]:
    return tuple(each for each in outages if mark < each.ended + RECONNECT_S)


def current(monitor: Monitor, brick: str, synced: int) -> Turn:
    """Return the brick's stored turn, updated for its latest start and its progress. This blocks."""
    turn = progress.read_file(monitor.directory, "turn", brick, ".json", Turn)
    if turn.position != monitor.session.position:
        position = monitor.session.position
        turn = replace(turn, crossed=(), missed=False, position=position)
    if turn.missed and all(each.ended < monitor.verified_at for each in turn.examined):
        turn = replace(turn, missed=False)
    with contextlib.suppress(FileNotFoundError):
        if (started_ns := os.stat(monitors.socket_of(brick)).st_mtime_ns) != turn.started_ns:
            ended = started_ns // 10**9
            # A starting brick closes its old changelog just before it creates the socket.
            began = progress.rollover_before(brick, ended - START_SLACK_S)
            new = (Outage(began, ended),) if began else ()
            turn = replace(turn, started_ns=started_ns, outages=(*turn.outages, *new))
    outages = _unsent(turn.outages, synced)
    if len(outages) > REMEMBERED_MAX:
        outages = (*outages[:-2], Outage(outages[-2].began, outages[-1].ended))
    return replace(turn, outages=outages)


def choose(online: Mapping[str, Report]) -> Choice | None:
    """Choose among the online bricks of a set, or return None if gsyncd may choose any of them."""
    mark = max((report.synced for report in online.values()), default=0)
    if not mark or not any(report.outages for report in online.values()):
        return None
    ahead = {brick: _unsent(report.outages, mark) for brick, report in online.items()}
    reach = {brick: left[0].began if left else math.inf for brick, left in ahead.items()}
    able = [brick for brick in online if reach[brick] > mark + 1]
    # A brick whose outage was just sent by another one must first copy that brick's mark.
    if ready := [brick for brick in able if ahead[brick] == online[brick].outages]:
        best = max(ready, key=reach.__getitem__)
        return Choice(best, ahead[best][0].began if ahead[best] else 0)
    if able:
        return Choice()
    gaps = {brick: _joined(left, mark) for brick, left in ahead.items()}
    best = min(online, key=lambda brick: gaps[brick][0].ended)
    gap, *later = gaps[best]
    return Choice(best, later[0].began if later else 0, Outage(max(gap.began, mark), gap.ended))


def _joined(outages: tuple[Outage, ...], mark: int) -> tuple[Outage, ...]:
    """Join the outages that the mark has reached, as when a brick stops again while clients reconnect."""
    reached = sum(each.began <= mark + 1 for each in outages)
    return Outage(outages[0].began, outages[reached - 1].ended), *outages[reached:]


def has_changes_during(brick: str, outage: Outage, rollover_s: int) -> bool:
    """Return whether the brick recorded changes during another brick's outage. This blocks."""
    first = next(progress.unsent(brick, outage.began + rollover_s - 1), None)
    return first is not None and first[0] <= outage.ended + rollover_s


class Turns:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._waiting_since: dict[tuple[str, str], float] = {}

    async def assign(self, monitor: Monitor, own: model.Brick, report: Report, turn: Turn) -> None:
        """Decide on the role of one of this peer's bricks, and store it for the worker."""
        copies = await status.of_set(self._context, monitor.volume, monitor.session, own)
        copies[own.id] = report
        new = {each.new for each in monitor.session.stand_ins}
        online = {name: each for name, each in copies.items() if each.online and name not in new}
        lacks_copy = len(online) < len(copies.keys() - new)
        turn = self._with_role(monitor, own.id, turn, choose(online), lacks_copy)
        if turn.active is None and _follows_local_brick(monitor, own.id, list(online)):
            turn = replace(turn, active=False)
        if turn.crossed and not turn.active and report.synced <= turn.crossed[-1].began:
            turn = replace(turn, crossed=turn.crossed[:-1])  # Another brick has returned in time.
        others = [each for name, each in copies.items() if name != own.id]
        finished = tuple(failure for each in others for failure in each.finished)
        turn = replace(turn, unfinished=status.unfinished(others), finished=finished)
        crossed = tuple(outage for each in others for outage in each.crossed)
        await DISKS.run(own.path, _store, monitor, own.path, turn, crossed)

    def _with_role(
        self, monitor: Monitor, brick: str, turn: Turn, choice: Choice | None, lacks_copy: bool
    ) -> Turn:
        key, now = (monitor.session.id, brick), time.monotonic()
        since = self._waiting_since.pop(key, now)
        if choice is None or choice.brick != brick:
            return replace(turn, active=None if choice is None else False, until=0)
        gap = choice.crosses
        if gap and lacks_copy and gap.began < gap.ended and not _has_crossed(turn, gap):
            if not monitor.should_run or now - since < ABSENT_S:
                self._waiting_since[key] = since if monitor.should_run else now
                return replace(turn, active=False, until=0)
            turn = replace(turn, crossed=(*turn.crossed, gap)[-REMEMBERED_MAX:])
        return replace(turn, active=True, until=choice.until)


def _follows_local_brick(monitor: Monitor, brick: str, online: list[str]) -> bool:
    """Return whether an earlier online brick of the set is on the same peer.

    gsyncd chooses a peer and not a brick. Two workers would then replay the same renames and
    deletions at different times.
    """
    session = monitor.session
    if session.stand_ins or settings.value(session, "use-meta-volume") == "true":
        return False
    local = {each.id for each in monitor.bricks}
    return next((each for each in online if each in local), brick) != brick


def _has_crossed(turn: Turn, gap: Outage) -> bool:
    return any(each.ended == gap.ended for each in turn.crossed)


def _store(monitor: Monitor, brick: str, turn: Turn, crossed_by_others: tuple[Outage, ...]) -> None:
    rollover_s = records.rollover_s(monitor.volume)
    if new := tuple(each for each in crossed_by_others if each not in turn.examined):
        missed = turn.missed or any(has_changes_during(brick, each, rollover_s) for each in new)
        turn = replace(turn, missed=missed, examined=crossed_by_others)
    path = monitor.directory / f"turn_{quote_plus(brick)}.json"
    tools.keep_file(path, msgspec.json.encode(turn).decode())
