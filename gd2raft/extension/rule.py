"""A rule guards an effect, whichever command, interface or background job causes it."""

from collections.abc import Awaitable, Callable, Iterable
from typing import Any

import msgspec

from gd2raft.core.guards.effects import Effect
from gd2raft.core.guards.harms import Concern
from gd2raft.core.plan import Plan, Request, View
from gd2raft.core.volumes.open_files import Consent
from gd2raft.feature_context import FeatureContext


def is_forced(request: Request) -> bool:
    return getattr(request, "force", False) is True


def accepts_loss(request: Request) -> bool:
    return getattr(request, "accept_loss", False) is True


class Caller(msgspec.Struct, frozen=True, kw_only=True):
    """Who causes an effect. `began` is the event loop's time at which the checks began.

    A rule should not wait in a preview. It need not look at `consent`, because the runner decides
    what a harm means.
    """

    request: Request
    user: str = ""
    consent: Consent = Consent.WARN
    began: float = 0.0
    timeout_s: float = 60.0
    is_preview: bool = False


class Rule(msgspec.Struct, frozen=True, kw_only=True):
    """Applies to every plan that has the effect, and names no command.

    A request overrides a rule through its fields `force` and `accept_loss`, if it has them. See
    `is_forced` and `accepts_loss`.
    """

    effect: type[Effect]
    summary: str
    """One sentence for docs/reference/command-hooks.md."""
    amend: Callable[[View, Any, Request, Plan], Plan] | None = None
    """Receives the view, the effect, the request and the plan. Returns the plan to run, or raises
    Refused. It is pure and runs on the leader, so it suits everything that the state shows.
    """
    check: Callable[[FeatureContext, Any, Caller], Awaitable[Iterable[Concern]]] | None = None
    """Receives the context, the effect and the caller. Returns warnings, or raises Refused.

    It runs before the command and in dry runs, on the peer that received the request, and may query
    other peers. It runs again if the volume changes before the leader has planned the command.
    """
