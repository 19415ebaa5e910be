"""Who has sent a command, and on which conditions it may run."""

import msgspec

from gd2raft.core.guards.consent import NONE, Consent
from gd2raft.core.kv import Expect


class RequestContext(msgspec.Struct, frozen=True, kw_only=True):
    """The user and the request parameters with which a command runs.

    `received` is the event loop time at which the request arrived. `timeout_s` is how long the
    client waits for the response, measured from `received`.

    `expect` comes from If-Match. It lists keys that must still have the given revisions each time
    the command is planned. Otherwise the engine raises plan.Moved.

    If `shows_warnings` is False, the response does not wait for checks that can only add a warning.
    """

    request_id: str
    user: str
    timeout_s: float
    received: float
    idempotency_key: str = ""
    expect: tuple[Expect, ...] = ()
    shows_warnings: bool = True
    consent: Consent = NONE
    shows_progress: bool = False
    """The client repeats its request while the command walks a brick, so it is answered early."""
    address: str = ""
    """Where the request came from, for the audit trail."""
