"""Admission is the work that the initiator does around a command, outside its pure plan."""

from collections.abc import Awaitable, Callable, Iterable, Sequence
from typing import Any

import msgspec

from gd2raft.core import model
from gd2raft.core.plan import Failed, Request
from gd2raft.feature_context import FeatureContext


class Review(msgspec.Struct):
    """A volume as a command is expected to leave it, and as it is now unless it is new.

    A hook adds to `warnings`, and can replace `request` with a copy that has further facts.
    """

    request: Request
    user: str
    before: model.Volume | None
    after: model.Volume
    warnings: list[str]


class Admission(msgspec.Struct, frozen=True, kw_only=True):
    """Attaches checks, look-ups and warnings to the commands with these request types.

    Every hook is optional and receives the context and the request. The hooks run in the order of
    the fields below. When several entries apply to a request, each hook runs for all of them, in
    the order of registration, before the next hook starts.

    Admission runs on the peer that received the request, and the state may change before the leader
    plans the command. Whatever concerns an effect on data or clients belongs in a `Rule` instead. An
    exception in a hook that runs after the command is logged and does not change the outcome.
    """

    requests: tuple[type[Request], ...]
    prepare: Callable[[FeatureContext, Any], Awaitable[Request | None]] | None = None
    """Checks the request, and raises CommandError to refuse it. Returns a copy of the request with
    the facts that it looked up, or None to leave the request unchanged. Mark such fields as FOUND
    (core/transactions/requests.py). The hook is then repeated if a volume that the plan locks has
    changed in the meantime, unless the entry has a `preview`.
    """
    preview: Callable[[FeatureContext, Any], Awaitable[Request | None]] | None = None
    """Replaces `prepare` in a dry run, in which no other hook but `host_names`, `review` and
    `cautions` runs. Set it if `prepare` changes anything. In a plan of `gd2 apply`,
    `context.view()` includes the simulated results of earlier actions, which `context.store` and
    the other peers do not have.
    """
    wait: Callable[[FeatureContext, Any, float], Awaitable[Iterable[str]]] | None = None
    """Delays the command until it is safe, and returns warnings if it gave up. The third argument
    is the timeout of the whole command in seconds.
    """
    host_names: Callable[[FeatureContext, Any], Sequence[str] | None] | None = None
    """Returns the host names to resolve for the plan, or None for the default: the hosts in the
    request that do not identify exactly one peer.
    """
    review: Callable[[FeatureContext, Any, Review], Awaitable[None]] | None = None
    """Compares each volume that the plan stores with its disks, and raises CommandError to refuse."""
    explain: Callable[[FeatureContext, Any, Failed], Awaitable[None]] | None = None
    """Runs after the command has failed, and may improve the hint of the error."""
    refused: Callable[[FeatureContext, Any], Awaitable[None]] | None = None
    """Runs after the command has been refused, to take back what `wait` has done."""
    finish: Callable[[FeatureContext, Any], Awaitable[Iterable[str] | None]] | None = None
    """Runs after the command has succeeded, before any client gets its answer. It may return
    warnings.
    """
    warnings: Callable[[FeatureContext, Any], Awaitable[Iterable[str]]] | None = None
    """Returns warnings about a command that has succeeded. Empty strings are dropped. The hook is
    skipped for clients that cannot show warnings, such as `gluster`.
    """
    cautions: Callable[[model.View, Any], Iterable[str]] | None = None
    """Returns warnings that follow from the state after the command alone. Dry runs and the plans
    of `gd2 apply` show them too.
    """

    def applies_to(self, request: Request) -> bool:
        return isinstance(request, self.requests)
