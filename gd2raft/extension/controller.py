"""A controller is background work that brings the world in line with the stored state."""

from collections.abc import Awaitable, Callable, Hashable, Iterable
from typing import NamedTuple

import msgspec

from gd2raft.core.kv import Event
from gd2raft.feature_context import FeatureContext


class Controller(msgspec.Struct, frozen=True, kw_only=True):
    """Describes work that has no separate items. The daemon runs the loop around `reconcile`.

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


class Key(NamedTuple):
    """Identifies one item of a KeyedController.

    `subject` is usually a volume's name, and `part` tells its items apart, such as a brick's path.
    Both appear in the log and in `gd2 health`. A new `version` makes a new key, so it restarts the
    work.
    """

    subject: str
    part: str = ""
    version: Hashable = None

    def __str__(self) -> str:
        return f"{self.subject}: {self.part}" if self.part else self.subject


class KeyedController(msgspec.Struct, frozen=True, kw_only=True):
    """Describes work on many items, of which each has its own task, timer and back-off.

    A change concerns a subject, which is the rest of the changed key after the watched prefix. The
    daemon then calls `keys` for that subject alone. It calls `reconcile` for each of these keys, and
    cancels the calls for keys that the subject no longer has. An idle key has no task.

    The rules of `Controller` apply to each key, and the fields without a description are the same.
    """

    name: str
    keys: Callable[[FeatureContext, str], Iterable[Key]]
    """Returns a subject's present keys, without I/O.

    It also runs directly before each call of `reconcile`, which therefore begins with a current key.
    """
    reconcile: Callable[[FeatureContext, Key], Awaitable[float | None]]
    watches: tuple[str, ...] = ()
    watches_own_volumes: bool = False
    subjects: Callable[[FeatureContext], Iterable[str]] | None = None
    """Returns all subjects, if they are not simply those of the watched keys that exist."""
    subjects_of: Callable[[FeatureContext, Event], Iterable[str]] | None = None
    """Returns the subjects that a change concerns, if its key does not name them."""
    forget: Callable[[FeatureContext, Key], None] | None = None
    """Releases what is kept for a key that has disappeared, or whose controller became inactive."""
    leader_only: bool = False
    needs_current_state: bool = True


AnyController = Controller | KeyedController
