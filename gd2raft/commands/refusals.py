"""Refusals shared by several commands, so that each always has the same code and hint.

This module performs no I/O.
"""

import contextlib
from collections.abc import Iterator

from gd2raft.core.monitoring.pool import recovery_advice
from gd2raft.core.options import options
from gd2raft.core.plan import Refused, View

OPTIONS_HELP = "`gd2 volume set help` lists the options"


def already_so(message: str) -> Refused:
    return Refused(message, hint="there is nothing to do", code="already-so")


def check_online(view: View, peer_id: str, who: str, hint: str = "start its daemon first") -> None:
    """Raise Refused if the peer is offline. `who` describes the peer and starts the message."""
    if peer_id not in view.online:
        hint = f"{hint}. {recovery_advice.lost_peer_hint(view.glance, peer_id)}"
        raise Refused(f"{who} is not online", hint=hint, code="peer-offline")


@contextlib.contextmanager
def of_options(hint: str = "") -> Iterator[None]:
    """Convert errors that the option table raises within the block into command refusals."""
    try:
        yield
    except options.OptionRefused as error:
        raise Refused(str(error), code="bad-option", hint=hint) from error
