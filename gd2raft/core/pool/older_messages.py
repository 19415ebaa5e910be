"""Recognizes the messages of older daemons, which lack a field for what a caller must know.

This is the only place in the daemon that may search the text of our own messages. Callers branch on
codes and fields first, so do not add a pattern here for a new message.
"""

import re

from gd2raft.core.plan import CommandError


def unknown_field(error: CommandError) -> str:
    """Return the request field that a leader of the previous release does not know, or ""."""
    found = re.search(r" is malformed: .*unknown field `([^`]+)`", error.message)
    return found[1] if found else ""
