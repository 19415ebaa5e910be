"""The dashboard sessions that were ended before they expired. This module performs no I/O.

A session is a signed cookie that no peer stores, so the pool must remember each logout until that
cookie expires. Each user has a record, so that nobody's logouts can end another user's sessions.

Keys:
    logouts/USER    Logouts
"""

from gd2raft.core import model

LOGOUTS = "logouts/"
FEATURE = "logouts"
REMEMBERED_MAX = 100
KEPT_S = 86_400
"""How long an entry outlasts its session, because the clock of another peer may be slow."""


class Logouts(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """The ended sessions of one user, each as (expiry in epoch seconds, id).

    Every session that expires by `all_until` has ended too. It stands for the entries that did
    not fit.
    """

    sessions: tuple[tuple[int, str], ...] = ()
    all_until: int = 0

    def has_ended(self, expires: int, session_id: str) -> bool:
        return expires <= self.all_until or (expires, session_id) in self.sessions

    def including(self, expires: int, session_id: str, now: float) -> Logouts:
        """Return the record after one more logout."""
        kept = sorted(each for each in self.sessions if each[0] + KEPT_S > now)
        all_until = self.all_until
        if len(kept) >= REMEMBERED_MAX:
            all_until = max(all_until, kept.pop(0)[0])
        return Logouts(sessions=(*kept, (expires, session_id)), all_until=all_until)


def key_of(user: str) -> str:
    return LOGOUTS + user


def of_user(view: model.View, user: str) -> Logouts:
    return model.read(view.reader, key_of(user), Logouts) or Logouts()
