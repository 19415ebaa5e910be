"""All that notes what happens, as one part of the daemon."""

from __future__ import annotations

from collections.abc import Sequence

from gd2raft.core import jobs, model, webhooks
from gd2raft.core.kv import Event as Change
from gd2raft.membership import Membership
from gd2raft.observe.brick_history import AskHere, BrickHistory
from gd2raft.observe.delivery import Delivery
from gd2raft.observe.gluster_events import GlusterEvents
from gd2raft.observe.local_watch import CertificateEnds, LocalWatch, Notices
from gd2raft.observe.notebook import Notebook
from gd2raft.observe.pool_watch import PoolWatch
from gd2raft.process import ProcessManager
from gd2raft.sunrpc.server import SunRpcServer


class Observer:
    """`host`: where GlusterFS's processes reach this daemon."""

    about = (model.EVENTS, webhooks.WEBHOOKS, jobs.RESULTS, model.VOLUMES, model.PEERS)
    """Keys whose changes on_events() wants."""

    def __init__(
        self,
        membership: Membership,
        processes: ProcessManager,
        *,
        sunrpc: SunRpcServer,
        host: str,
        certificate_ends: CertificateEnds,
        notices: Notices,
        ask: AskHere,
    ) -> None:
        notebook = Notebook(membership)
        self._local = LocalWatch(membership, processes, notebook, certificate_ends, notices)
        self.history = BrickHistory(membership, ask)
        self._delivery = Delivery(membership)
        self._pool = PoolWatch(membership, notebook, self._delivery.wake)
        gluster = GlusterEvents(membership, notebook, sunrpc, host)
        self._parts = (notebook, self._local, self._pool, self._delivery, gluster, self.history)

    def start(self) -> None:
        for part in self._parts:
            part.start()

    async def close(self) -> None:
        for part in reversed(self._parts):
            await part.close()

    def process_changed(self) -> None:
        self._local.changed()

    def pool_changed(self) -> None:
        self._pool.changed()

    def quorum_lost_at(self) -> float:
        """Epoch seconds; 0 when there is one, or this peer doesn't vote."""
        return self._pool.lost_since

    def on_events(self, changes: Sequence[Change] | None) -> None:
        """The state changed; None: anything may have."""
        kinds = {change.key.partition("/")[0] + "/" for change in changes or ()}
        if changes is None or model.VOLUMES in kinds:
            self._local.changed()
            self.history.changed()
        if changes is None or kinds & {model.EVENTS, webhooks.WEBHOOKS}:
            self._delivery.wake()
        if changes is None or model.PEERS in kinds:
            self._pool.changed()
        if jobs.RESULTS in kinds:
            self._pool.on_results(changes or ())
