"""Records pool events: peers going offline and online, leader changes and quorum loss.

It also records the end of a job, which the last peer to finish reports.
"""

import asyncio
import time
from collections.abc import Callable, Sequence

from gd2raft.core import events, model
from gd2raft.core.events import KINDS, Event
from gd2raft.core.kv import Event as Change
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.conditions import Condition
from gd2raft.core.monitoring.events import webhooks
from gd2raft.core.monitoring.pool.codes import PEER_OFFLINE
from gd2raft.core.volumes import jobs
from gd2raft.membership import Membership
from gd2raft.observe.events.notebook import Notebook
from gd2raft.observe.events.quorum_alarm import raise_alarm
from gd2raft.tasks import Worker, cancel_tasks, start_supervised, wait_event
from gd2raft.timeouts import scaled

OFFLINE_MAX = 2000
"""Maximum number of offline peers that are recorded. More would not fit into one store value."""
PAUSE_EACH_S = 0.05
"""Pause per offline peer before the record is written again.

The whole record is replicated to every peer, which would otherwise happen every second while a
large pool starts.
"""
LOOK_S = 1.0
URGENT_LOOK_S = 0.25
"""The interval on a leader with webhooks, which must be notified within a second."""
ELECTION_S = 5.0
"""A quorum loss shorter than this is not reported, because an election looks the same."""


def nobody_led(listed: Sequence[events.Listed], since: float) -> bool:
    """Return whether the whole pool was without a leader for a long time.

    If only this peer was cut off, a leader would have been elected quickly or would have recorded
    this peer as disconnected.
    """
    for _, event, _ in listed:
        if event.name == "LEADER_CHANGED" and event.at > since:
            return event.at > since + scaled(ELECTION_S)
        if event.name == "PEER_DISCONNECT" and event.at > since:
            break
    return False


class PoolWatch(Worker):
    """Watches the pool. `leads_now` is called when this peer gains or loses leadership."""

    task_name = "pool watch"

    def __init__(
        self, membership: Membership, notebook: Notebook, leads_now: Callable[[], None]
    ) -> None:
        self._leads_now = leads_now
        self._membership = membership
        self._notebook = notebook
        self.leads = False  # As of the last call to `leads_now`.
        self._not_before = 0.0
        self.lost_since = 0.0  # In epoch seconds, or 0 while there is a quorum.
        self._gap: tuple[float, float] | None = None  # A period without quorum, not yet recorded.
        self._unseen: set[str] = set()  # Voters that were unreachable while there was no quorum.
        self._seen: tuple[object, object] = (None, None)
        self._stored: object = None
        self._wake = asyncio.Event()
        self._alarm: asyncio.Task[None] | None = None

    async def close(self) -> None:
        await cancel_tasks(self._task, self._alarm)

    async def _run(self) -> None:
        while True:
            self._look()
            self._wake.clear()
            await wait_event(self._wake, self._pause_s())

    def _pause_s(self) -> float | None:
        """Return the polling interval, or None on a learner or in a single-peer pool."""
        store = self._membership.store
        if self._membership.leads():
            if self.leads and len(store.list(model.PEERS, limit=2)) == 1:
                return None
            return URGENT_LOOK_S if store.list(webhooks.WEBHOOKS, limit=1) else LOOK_S
        return None if store.status().role == "learner" else LOOK_S

    def changed(self) -> None:
        """Check now, because a peer joined, left or exited, or this peer's role changed."""
        self._wake.set()

    def _look(self) -> None:
        pool = self._membership
        leads = pool.leads()
        if pool.store.status().role == "learner":
            self.lost_since = 0.0
        elif not pool.store.status().quorum:
            if not self.lost_since and self._gap is None:
                self._unseen = set()
            self._unseen |= set(pool.store.status().voters) - pool.online()
            self.lost_since = self.lost_since or time.time()
        elif self.lost_since:
            if time.time() - self.lost_since > scaled(ELECTION_S):
                self._gap = self.lost_since, time.time()
            self.lost_since = 0.0
        if self.lost_since and self._alarm is None:
            self._alarm = start_supervised(
                "quorum alarm", lambda: raise_alarm(pool, self.lost_since, scaled(ELECTION_S))
            )
        elif not self.lost_since and self._alarm is not None:
            self._alarm.cancel()
            self._alarm = None
        if self._gap is not None:
            self._note_quorum(*self._gap)
        if leads and pool.current:
            if not self.leads:
                self._note("LEADER_CHANGED", host=pool.view().host(pool.peer_id))
            self._note_offline(newly_leading=not self.leads)
        if self.leads != (leads and pool.current):
            self.leads = not self.leads
            self._leads_now()

    def _note_quorum(self, lost: float, regained: float) -> None:
        """Record a past quorum loss.

        Every voter does this under the same keys, because the new leader may have been down at the
        time.
        """
        pool = self._membership
        if pool.leads() or nobody_led(events.listed(pool.view()), lost):
            key = f"{model.EVENTS}quorum.{pool.store.status().term}."
            host = pool.view().host
            unseen = ", ".join(sorted(map(host, self._unseen)))
            who = {"host": unseen, "error": f"{host(pool.peer_id)} did not see {unseen}"}
            for name, at, data in (
                ("POOL_QUORUM_LOST", lost, who if unseen else {}),
                ("POOL_QUORUM_REGAINED", regained, {}),
            ):
                event = Event(
                    name=name, at=at, peer_id=pool.peer_id, data=data, severity=KINDS[name].severity
                )
                self._notebook.note_once(key + name, event)
        elif time.time() - regained < scaled(ELECTION_S):
            return  # The new leader's event may still arrive.
        self._gap = None

    def _note_offline(self, *, newly_leading: bool) -> None:
        """Record the offline peers if they have changed.

        `online()` returns the same object until they do. The stored record is watched as well,
        because a former leader's entry from a time without quorum is committed after the election,
        when those peers may be back.
        """
        pool = self._membership
        online, guard = pool.online(), pool.store.get("peers")
        stored = pool.store.get(conditions.key_of(conditions.POOL))
        peers_changed = newly_leading or self._seen != (online, guard)
        if not peers_changed and stored == self._stored:
            return
        if not newly_leading and time.monotonic() < self._not_before:
            return
        self._seen, self._stored = (online, guard), stored
        ids = [key[len(model.PEERS) :] for key, _ in pool.store.list(model.PEERS)]
        offline = [peer_id for peer_id in ids if peer_id not in online][:OFFLINE_MAX]
        if peers_changed:
            self._not_before = time.monotonic() + PAUSE_EACH_S * len(offline) - LOOK_S
        found = [Condition(code=PEER_OFFLINE.name, name=peer_id) for peer_id in offline]
        well = {c.key for c in self._notebook.found(conditions.POOL).found if c.name in online}
        self._notebook.conditions(conditions.POOL, found, well)

    def on_results(self, changes: Sequence[Change]) -> None:
        """Record an event if one of these changes is this peer's result and completes a job."""
        for change in changes:
            if not change.key.startswith(jobs.RESULTS):
                continue
            job_id, _, peer_id = change.key.removeprefix(jobs.RESULTS).partition("/")
            if change.value is not None and peer_id == self._membership.peer_id:
                self._note_job(job_id)

    def _note_job(self, job_id: str) -> None:
        view = self._membership.view()
        job = jobs.find(view, job_id)
        if job is None or job.phase is not jobs.Phase.WANTED:
            return
        status = jobs.overall(job, jobs.results(view, job))
        if status in (jobs.Status.COMPLETED, jobs.Status.FAILED):
            ended = "COMPLETE" if status is jobs.Status.COMPLETED else "FAILED"
            self._note(f"VOLUME_REBALANCE_{ended}", volume=job.volume, kind=job.kind.value)

    def _note(self, name: str, volume: str = "", **data: str) -> None:
        self._notebook.note(
            Event(
                name=name,
                at=time.time(),
                peer_id=self._membership.peer_id,
                volume=volume,
                severity=KINDS[name].severity,
                data={**data, **({"volume": volume} if volume else {})},
            )
        )
