"""Findings that an administrator doesn't want to be told of for a while, as records. PURE."""

from __future__ import annotations

from gd2raft.core import model

MUTES = "health/mutes/"


class Mute(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """health/mutes/CODE. `until`: epoch seconds, 0: until it is unmuted."""

    code: str
    since: float
    until: float = 0.0


def key_of(code: str) -> str:
    return MUTES + code


def holding(view: model.View, now: float) -> list[Mute]:
    """Those that count now."""
    found = model.read_all(view.reader, MUTES, Mute)
    return [mute for mute in found if not mute.until or mute.until > now]
