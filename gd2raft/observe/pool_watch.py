"""What the leader sees of the pool: peers that come and go, who leads, whether there was a quorum;
and the end of long work, which the last peer that worked at it tells.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Sequence

from gd2raft.core import events, model
from gd2raft.core.events import KINDS, Event
from gd2raft.core.kv import Event as Change
from gd2raft.core.monitoring import conditions, webhooks
from gd2raft.core.monitoring.conditions import Condition
from gd2raft.core.volumes import jobs
from gd2raft.membership import Membership
from gd2raft.observe.notebook import Notebook
from gd2raft.observe.quorum_alarm import raise_alarm
from gd2raft.tasks import Worker, cancel_tasks, start_supervised, wait_event

OFFLINE_MAX = 2000
"""So many are noted with their time and an event: more would not fit into a value of the store."""
PAUSE_EACH_S = 0.05
"""For each of them, until they are noted again: the record goes whole to every peer, and while a
large pool starts it would do so every second.
"""
LOOK_S = 1.0
URGENT_LOOK_S = 0.25
"""For a leader that has webhooks to tell within a second."""
ELECTION_S = 5.0
"""So long there may be no quorum without a word: an election looks like that."""


def nobody_led(listed: Sequence[events.Listed], since: float) -> bool:
    """Whether the pool was without a leader for long, and not only this peer cut off from it: then
    one would have been elected soon, or have missed this peer.
    """
    for _, event, _ in listed:
        if event.name == "LEADER_CHANGED" and event.at > since:
            return event.at > since + ELECTION_S
        if event.name == "PEER_DISCONNECT" and event.at > since:
            break
    return False


class PoolWatch(Worker):
    """`leads_now`: called when this peer begins to lead, or ends to."""

    task_name = "pool watch"

    def __init__(
        self, membership: Membership, notebook: Notebook, leads_now: Callable[[], None]
    ) -> None:
        self._leads_now = leads_now
        self._membership = membership
        self._notebook = notebook
        self.leads = False  # as of the last call of `leads_now`
        self._not_before = 0.0
        self.lost_since = 0.0  # epoch seconds, 0: there is a quorum
        self._gap: tuple[float, float] | None = None  # without a quorum, and not told yet
        self._unseen: set[str] = set()  # voters that were missed while there was no quorum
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
        """None where nothing can be seen: a pool of one sleeps until somebody joins, a learner
        until it votes.
        """
        store = self._membership.store
        if self._membership.leads():
            if self.leads and len(store.list(model.PEERS, limit=2)) == 1:
                return None
            return URGENT_LOOK_S if store.list(webhooks.WEBHOOKS, limit=1) else LOOK_S
        return None if store.status().role == "learner" else LOOK_S

    def changed(self) -> None:
        """Somebody joined, left or exited, or the role of this peer changed."""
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
            if time.time() - self.lost_since > ELECTION_S:
                self._gap = self.lost_since, time.time()
            self.lost_since = 0.0
        if self.lost_since and self._alarm is None:
            self._alarm = start_supervised(
                "quorum alarm", lambda: raise_alarm(pool, self.lost_since, ELECTION_S)
            )
        elif not self.lost_since and self._alarm is not None:
            self._alarm.cancel()
            self._alarm = None
        if self._gap is not None:
            self._note_quorum(*self._gap)
        if leads and pool.current:
            if not self.leads:
                self._note("LEADER_CHANGED", host=pool.view().host(pool.peer_id))
            self._note_offline(anew=not self.leads)
        if self.leads != (leads and pool.current):
            self.leads = not self.leads
            self._leads_now()

    def _note_quorum(self, lost: float, regained: float) -> None:
        """Any voter tells it, under the same keys: the new leader may have been down meanwhile."""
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
        elif time.time() - regained < ELECTION_S:
            return  # the new leader's event may be on its way
        self._gap = None

    def _note_offline(self, *, anew: bool) -> None:
        """`online()` gives the same object while nobody comes or goes.

        The stored record is watched too: what a former leader noted without a quorum is committed
        after the election, when those peers may be back.
        """
        pool = self._membership
        online, guard = pool.online(), pool.store.get("peers")
        stored = pool.store.get(conditions.key_of(conditions.POOL))
        peers_changed = anew or self._seen != (online, guard)
        if not peers_changed and stored == self._stored:
            return
        if not anew and time.monotonic() < self._not_before:
            return
        self._seen, self._stored = (online, guard), stored
        ids = [key[len(model.PEERS) :] for key, _ in pool.store.list(model.PEERS)]
        offline = [peer_id for peer_id in ids if peer_id not in online][:OFFLINE_MAX]
        if peers_changed:
            self._not_before = time.monotonic() + PAUSE_EACH_S * len(offline) - LOOK_S
        found = [Condition(code="PEER_OFFLINE", name=peer_id) for peer_id in offline]
        well = {c.key for c in self._notebook.found(conditions.POOL).found if c.name in online}
        self._notebook.conditions(conditions.POOL, found, well)

    def on_results(self, changes: Sequence[Change]) -> None:
        """Those of jobs, among other changes."""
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
