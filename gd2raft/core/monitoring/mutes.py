"""Mutes: records of the health codes that an administrator has silenced."""

from __future__ import annotations

from gd2raft.core import model

MUTES = "health/mutes/"


class Mute(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """The record under health/mutes/CODE. `until` is in epoch seconds, or 0 for no expiry."""

    code: str
    since: float
    until: float = 0.0


def key_of(code: str) -> str:
    return MUTES + code


def holding(view: model.View, now: float) -> list[Mute]:
    """Return the mutes that have not expired."""
    found = model.read_all(view.reader, MUTES, Mute)
    return [mute for mute in found if not mute.until or mute.until > now]
