"""A controller is background work that brings the world in line with the stored state."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

import msgspec

from gd2raft.core.kv import Event
from gd2raft.feature_context import FeatureContext


class Controller(msgspec.Struct, frozen=True, kw_only=True):
    """Describes one controller. The daemon runs the loop around `reconcile`.

    `reconcile` reads the state and does whatever is still missing. It returns the number of seconds
    until its next call, or None to wait for a change. It is called when the controller becomes
    active, after a watched key changes, and whenever the whole state may have changed. Calls never
    overlap, and a change during a call causes one more call.

    A call is cancelled when the controller becomes inactive or the daemon stops, so keep progress
    in the store or on disk. A call that fails because the pool has no quorum or no leader is
    repeated quietly. Any other exception is logged, reported by `gd2 health` as TASK_FAILING, and
    retried with back-off.
    """

    name: str
    """Names the controller in the log and in `gd2 health`, for example "device evacuation"."""
    reconcile: Callable[[FeatureContext], Awaitable[float | None]]
    watches: tuple[str, ...] = ()
    """Key prefixes. Each includes at least the whole first part of a key, such as "volumes/"."""
    watches_own_volumes: bool = False
    """Also watch the volumes that have a brick on this peer, or have just lost their last one.

    Prefer this to watching "volumes/", which runs the controller on every peer for every volume.
    """
    is_relevant: Callable[[FeatureContext, Event], bool] | None = None
    """Filters the changes of watched keys, for a controller whose `reconcile` is expensive."""
    leader_only: bool = False
    """The controller is active only while this peer is the leader."""
    needs_current_state: bool = True
    """The controller is active only after this peer has caught up with the leader once."""
    stop: Callable[[FeatureContext], Awaitable[None]] | None = None
    """Stops work that outlives a call. It runs each time the controller becomes inactive."""
