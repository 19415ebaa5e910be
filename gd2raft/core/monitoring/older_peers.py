"""Recognizes the messages of older daemons, which lack the fields that today's daemons send.

This is the only place in the daemon that may search the text of our own messages. Each pattern
names the last release that needs it. Released texts never change, so neither do the patterns.
"""

from __future__ import annotations

from gd2raft.core.monitoring.conditions import Reason


def offline_reason(why: str) -> str:
    """Return `Condition.reason` for an offline process of a daemon up to 0.8.0."""
    if why.startswith("it was stopped with a signal"):
        return Reason.STOPPED
    return Reason.NO_DISK if why.endswith("its disk is not mounted or was replaced") else ""


def percent_used(why: str) -> int:
    """Return `Condition.percent` for a full brick that a daemon up to 0.8.0 recorded."""
    number = why.partition(" ")[0]
    return int(number) if number.isdigit() else 0
