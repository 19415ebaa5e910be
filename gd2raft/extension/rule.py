"""A rule guards an effect, whichever command, interface or background job causes it."""

from collections.abc import Awaitable, Callable, Iterable
from typing import Any

import msgspec

from gd2raft.core import model
from gd2raft.core.guards.consent import NONE, Consent
from gd2raft.core.guards.effects import Effect
from gd2raft.core.guards.harms import Concern
from gd2raft.core.plan import Plan, Request, View
from gd2raft.feature_context import FeatureContext


def accepts_loss(request: Request) -> bool:
    return getattr(request, "accept_loss", False) is True


class Caller(msgspec.Struct, frozen=True, kw_only=True):
    """The circumstances of a check. `began` is the event loop's time at which the checks began.

    `later` shows the state as the plan would leave it. A rule should not wait in a preview, nor for
    a harm to pass that `consent` covers. The intake decides everything else about consent.
    """

    later: model.View
    consent: Consent = NONE
    began: float = 0.0
    timeout_s: float = 60.0
    is_preview: bool = False


class Rule(msgspec.Struct, frozen=True, kw_only=True):
    """Applies to every plan that has the effect, and names no command.

    An exception other than Refused is logged, and stops the command too.
    """

    effect: type[Effect]
    summary: str
    """One sentence for docs/reference/command-hooks.md."""
    amend: Callable[[View, Any, Request, Plan], Plan] | None = None
    """Receives the view, the effect, the request and the plan. Returns the plan to run, or raises
    Refused. It is pure and runs on the leader, so it suits everything that the state shows. It
    reads nothing of the request but `accepts_loss`.
    """
    check: Callable[[FeatureContext, Any, Caller], Awaitable[Iterable[Concern]]] | None = None
    """Receives the context, the effect and the caller. Returns remarks and harms, or raises Refused.

    It runs before the command and in dry runs, on the peer that received the request, and may query
    other peers. It runs again if the volume changes before the leader has planned the command.
    """
