"""Combines the components that record events into one part of the daemon."""

from collections.abc import Sequence

from gd2raft.core import model
from gd2raft.core.kv import Event as Change
from gd2raft.core.monitoring.events import webhooks
from gd2raft.core.volumes import jobs
from gd2raft.feature_context import FeatureContext
from gd2raft.membership import Membership
from gd2raft.observe.bricks.brick_history import AskHere, BrickHistory
from gd2raft.observe.bricks.disk_watch import CertificateEnds, Notices
from gd2raft.observe.bricks.local_watch import LocalWatch
from gd2raft.observe.events.delivery import Delivery
from gd2raft.observe.events.gluster_events import GlusterEvents
from gd2raft.observe.events.notebook import Notebook
from gd2raft.observe.events.outage_check import AskClients
from gd2raft.observe.pool_watch import PoolWatch
from gd2raft.process import ProcessManager
from gd2raft.sunrpc.server import SunRpcServer


class Observer:
    """Owns the watchers. `host` is the address at which GlusterFS processes reach this daemon."""

    about = (
        model.EVENTS,
        webhooks.WEBHOOKS,
        jobs.RESULTS,
        model.VOLUMES,
        model.PEERS,
        model.BRICKS,
    )
    """The key prefixes whose changes must be passed to on_events()."""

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
        ask_clients: AskClients,
        context: FeatureContext,
    ) -> None:
        self._membership = membership
        self._has_bricks: bool | None = None
        notebook = Notebook(membership)
        self.local = LocalWatch(membership, processes, notebook, certificate_ends, notices, context)
        self.history = BrickHistory(context, ask)
        self._delivery = Delivery(membership)
        self._pool = PoolWatch(membership, notebook, self._delivery.wake)
        gluster = GlusterEvents(membership, notebook, sunrpc, ask_clients, host)
        self._parts = (notebook, self.local, self._pool, self._delivery, gluster, self.history)

    def start(self) -> None:
        for part in self._parts:
            part.start()

    async def close(self) -> None:
        for part in reversed(self._parts):
            await part.close()

    def process_changed(self) -> None:
        self.local.changed()

    def pool_changed(self) -> None:
        self._pool.changed()

    def quorum_lost_at(self) -> float:
        """Return when the quorum was lost, in epoch seconds. 0 with a quorum or on a learner."""
        return self._pool.lost_since

    def on_events(self, changes: Sequence[Change] | None) -> None:
        """Wake the watchers that a state change affects. None means that anything may have changed.

        Nothing is woken on a peer that neither leads nor has a brick, like most peers of a large
        pool.
        """
        kinds = {change.key.partition("/")[0] + "/" for change in changes or ()}
        pool, had_bricks = self._membership, self._has_bricks
        if changes is None or had_bricks is None or model.BRICKS in kinds:
            self._has_bricks = bool(pool.view().brick_claims(pool.peer_id))
        if (
            self._has_bricks != had_bricks
            or changes is None
            or (had_bricks and any(map(_may_affect_processes, changes)))
        ):
            self.local.changed()
            self.history.changed()
        if changes is None or (self._pool.leads and kinds & {model.EVENTS, webhooks.WEBHOOKS}):
            self._delivery.wake()
        if changes is None or (self._pool.leads and model.PEERS in kinds):
            self._pool.changed()
        if had_bricks and model.EVENTS in kinds:  # Every condition starts and ends with an event.
            self.local.conditions_changed()
        if jobs.RESULTS in kinds:
            self._pool.on_results(changes or ())


class _Stated(model.Record, frozen=True, kw_only=True):
    """A volume's record without its bricks, of which there may be a thousand."""

    state: model.VolumeState


def _may_affect_processes(change: Change) -> bool:
    """Return whether the change deletes a volume, or concerns one that has ever been started."""
    return change.key.startswith(model.VOLUMES) and (
        change.value is None
        or model.load(change.key, change.value, _Stated).state is not model.VolumeState.CREATED
    )
