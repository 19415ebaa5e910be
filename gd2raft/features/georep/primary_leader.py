"""The controller on the primary's leader, which sees all bricks of a session.

It stores the problems for `gd2 health`, exchanges news with the secondary, and ends the work of a
stand-in brick.
"""

import asyncio
import contextlib
import time
from collections.abc import Iterator

from gd2raft.core import plan
from gd2raft.core.plan import Change, CommandError, View
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.georep import admission, changes, link, records, site_check, status
from gd2raft.features.georep.commands.failover import FAILOVER, GeorepFailover
from gd2raft.features.georep.records import Host, Problem, Session, StandIn
from gd2raft.features.georep.status import SessionStatus

POLL_S, HEARTBEAT_S, COMMAND_S = 4.0, 30.0, 60.0


class Supervision:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._suspected: dict[str, set[str]] = {}
        self._last_heartbeat: dict[str, tuple[float, object]] = {}
        self._obstacles: dict[str, str] = {}

    async def watch(self, session: Session) -> None:
        context = self._context
        with contextlib.suppress(plan.NotFound):
            found = await status.gather(context, context.view(), session)
            await self._store_problems(session, found.problems())
            await self._release_stand_ins(found)

    async def _store_problems(self, session: Session, problems: list[Problem]) -> None:
        """Store the problems whose code has appeared twice in a row, so that a restart is quiet."""
        suspected = self._suspected.get(session.id, set())
        self._suspected[session.id] = {problem.code for problem in problems}

        def decide(view: View) -> Iterator[Change]:
            old = records.problems(view, session.id)
            had = {problem.code for problem in old}
            new = tuple(problem for problem in problems if problem.code in suspected | had)
            if new != old and records.session(view, session.volume, session.secondary_id):
                yield plan.put(view, records.PROBLEMS + session.id, records.Problems(found=new))
                raised = {p.code: {"problem": p.what} for p in new if p.code not in had}
                recovered = {"GEOREP_RECOVERED": {"secondary": session.target}}
                for name, data in (raised if new else recovered).items():
                    yield changes.event(self._context, name, session.volume, **data)

        await changes.commit(self._context, session.volume, decide)

    async def _release_stand_ins(self, found: SessionStatus) -> None:
        session, context = found.session, self._context
        if not session.stand_ins or session.state != "Started":
            return
        needed = tuple(each for each in session.stand_ins if is_needed(each, found))
        await changes.update(context, session, stand_ins=needed)

    async def heartbeat(self, session: Session) -> None:
        """Report progress to the secondary, and learn of its peers and of its wish to fail back."""
        context, obstacle = self._context, self._obstacles.get(session.id, "")
        news = (session.check, session.state, session.key, obstacle)
        due, reported = self._last_heartbeat.get(session.id, (0.0, None))
        if not session.invited or session.switch or (time.monotonic() < due and news == reported):
            return
        self._last_heartbeat[session.id] = (time.monotonic() + HEARTBEAT_S, news)
        with contextlib.suppress(CommandError):  # The workers report an unreachable secondary.
            found = await status.gather(context, context.view(), session)
            known = found.lag_s is not None and not any(found.gaps())
            # Earlier releases reported the copy of a sharded volume as complete.
            until = 0 if found.of_shards else found.complete_until if known else None
            message = link.Describe(until, obstacle)
            answer = await link.call(context, link.Login.of(session), message)
            await site_check.learn(context, session, answer.secondary)
            if answer.secondary and answer.secondary.hosts:
                hosts = merged_hosts(session.hosts, answer.secondary.hosts)
                await changes.update(context, session, hosts=hosts)
            wanted = answer.returns and session.access
            self._obstacles[session.id] = await self._fail_back(session) if wanted else ""

    async def _fail_back(self, session: Session) -> str:
        """Begin the failover that the secondary has asked for, or return what prevents it."""
        request = GeorepFailover(volume=session.volume, secondary=session.secondary_id)
        try:
            if session.check == "passed" or session.state != "Started":
                await self._context.run_command(FAILOVER.name, request, COMMAND_S)
            else:
                await admission.prepare_failover(self._context, request)
        except CommandError as error:
            advice = f" (at that site, {error.hint})" if error.hint else ""
            return f"the other site cannot hand over: {error.message}{advice}"
        return ""


def is_needed(stand_in: StandIn, found: SessionStatus) -> bool:
    """Return whether the new brick still lacks changelogs that reach back to its progress mark."""
    reports = {each.brick.id: each.report for each in found.bricks}
    new, older = reports.get(stand_in.new), reports.get(stand_in.older)
    if new is None or older is None:
        return False
    return not (new.status == "Passive" and 0 < new.journal_first <= new.synced)


def merged_hosts(old: tuple[Host, ...], new: tuple[Host, ...]) -> tuple[Host, ...]:
    """Follow the secondary's peers. Known peers keep their order, and offline ones their keys."""
    by_id = {host.peer_id: host for host in new}
    kept = [by_id[h.peer_id] if by_id[h.peer_id].keys else h for h in old if h.peer_id in by_id]
    known = {host.peer_id for host in old}
    merged = (*kept, *(host for host in new if host.peer_id not in known))
    return merged if any(host.keys for host in merged) else old


async def _watch(context: FeatureContext) -> float | None:
    sessions = records.sessions(context.view())
    await asyncio.gather(*map(context.instance(Supervision).watch, sessions))
    return POLL_S if sessions else None


async def _send_heartbeats(context: FeatureContext) -> float | None:
    sessions = [session for session in records.sessions(context.view()) if session.invited]
    await asyncio.gather(*map(context.instance(Supervision).heartbeat, sessions))
    return HEARTBEAT_S / 3 if sessions else None


_WATCHES = (records.SESSIONS,)
HEALTH = Controller(
    name="geo-replication health", reconcile=_watch, watches=_WATCHES, leader_only=True
)
HEARTBEAT = Controller(
    name="geo-replication heartbeat", reconcile=_send_heartbeats, watches=_WATCHES, leader_only=True
)
