"""Mutes: records of the health codes that an administrator has silenced."""

import hashlib
from collections.abc import Iterable

from gd2raft.core import model
from gd2raft.core.findings import Finding

MUTES = "health/mutes/"


class Mute(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """The record under health/mutes/CODE. `until` is in epoch seconds, or 0 for no expiry.

    With `notices`, the code is not muted, and only the notices with these digests are acknowledged.
    A daemon of 1.0.0 ignores that field, and so mutes all notices with the code.
    """

    code: str
    since: float
    until: float = 0.0
    notices: tuple[str, ...] = ()


def key_of(code: str) -> str:
    return MUTES + code


def digest_of(what: str) -> str:
    return hashlib.sha256(ascii(what).encode()).hexdigest()[:12]


def holding(view: model.View, now: float) -> list[Mute]:
    """Return the mutes of whole codes that have not expired."""
    return [mute for mute in _unexpired(view, now) if not mute.notices]


def acknowledged(view: model.View, found: Iterable[Finding], now: float) -> set[Finding]:
    """Return the notices that still read as they did when they were acknowledged."""
    known = {mute.code: set(mute.notices) for mute in _unexpired(view, now)}
    named = (f for f in found if f.code.name in known)
    notices = (f for f in named if not f.raised_to or f.code.is_past)
    return {f for f in notices if digest_of(f.what) in known[f.code.name]}


def _unexpired(view: model.View, now: float) -> list[Mute]:
    found = model.read_all(view.reader, MUTES, Mute)
    return [mute for mute in found if not mute.until or mute.until > now]
