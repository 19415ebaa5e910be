"""Admission is the work that the initiator does around a command, outside its pure plan."""

from collections.abc import Awaitable, Callable, Iterable, Sequence
from typing import Any

import msgspec

from gd2raft.core.plan import CommandError, Request
from gd2raft.feature_context import FeatureContext


class Admission(msgspec.Struct, frozen=True, kw_only=True):
    """Prepares the commands with these request types, and cleans up after them.

    Every hook is optional and receives the context and the request. The hooks run in the order of
    the fields below. When several entries apply to a request, each hook runs for all of them, in
    the order of registration, before the next hook starts.

    Admission runs on the peer that received the request, and the state may change before the leader
    plans the command. Whatever concerns an effect on data or clients belongs in a `Rule` instead,
    and a remark on the command's own arguments belongs in `Plan.concerns`. An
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
    """Replaces `prepare` in a dry run, in which no other hook but `host_names` runs.
    Set it if `prepare` changes anything. In a plan of `gd2 apply`,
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
    failed: Callable[[FeatureContext, Any, CommandError], Awaitable[None]] | None = None
    """Runs after the command has been refused or has failed. It takes back what `wait` has done,
    and may improve the hint of the error.
    """
    finish: Callable[[FeatureContext, Any], Awaitable[Iterable[str] | None]] | None = None
    """Runs after the command has succeeded, before any client gets its answer. It may return
    warnings.
    """
    warnings: Callable[[FeatureContext, Any], Awaitable[Iterable[str]]] | None = None
    """Returns remarks on what a command has actually achieved. Empty strings are dropped. The hook is
    skipped for clients that cannot show warnings, such as `gluster`.
    """

    def applies_to(self, request: Request) -> bool:
        return isinstance(request, self.requests)
