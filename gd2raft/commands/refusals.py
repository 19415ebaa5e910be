"""Refusals that several commands have in common, so that each has one code and one hint. PURE."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from gd2raft.core.plan import Refused, View
from gd2raft.core.volumes import options

OPTIONS_HELP = "`gd2 volume set help` lists the options"


def already_so(message: str) -> Refused:
    return Refused(message, hint="there is nothing to do", code="already-so")


def check_online(view: View, peer_id: str, who: str, hint: str = "start its daemon first") -> None:
    """`who`: the peer, as the message begins."""
    if peer_id not in view.online:
        raise Refused(f"{who} is not online", hint=hint, code="peer-offline", http=500)


@contextlib.contextmanager
def of_options(hint: str = "") -> Iterator[None]:
    """What the option table refuses in here, the command does."""
    try:
        yield
    except options.OptionRefused as error:
        raise Refused(str(error), code="bad-option", hint=hint) from error
