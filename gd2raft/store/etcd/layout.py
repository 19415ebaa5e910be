"""The layout of a pool's keys in etcd. Any change to it requires a new FORMAT.

    <prefix>/<pool>/state/data/<key>         One key of the Store.
    <prefix>/<pool>/state/head               Written by every commit. Its mod_revision is the
                                             Store's revision.
    <prefix>/<pool>/state/leader             The leader's peer id, held by a lease. Its
                                             create_revision is the term.
    <prefix>/<pool>/session/<id>             An open session. Its value is the sequence number up to
                                             which the session's answers were deleted.
    <prefix>/<pool>/answer/<id>/<sequence>   Records that this commit was applied, at the key's
                                             mod_revision.

Every peer watches the keys under state/. Sessions and answers concern only the peer that wrote
them, and they expire with its lease.
"""

from gd2raft.store.etcd.messages import prefix_end

FORMAT = b"1"
"""The value of `head`. A daemon refuses to use a pool whose format it does not know."""

PREFIX = "/gd2raft"


class Layout:
    """Builds the etcd keys of one pool.

    >>> Layout("p1").data("volumes/v")
    b'/gd2raft/p1/state/data/volumes/v'
    """

    def __init__(self, pool: str, prefix: str = PREFIX) -> None:
        self.pool = f"{prefix.rstrip('/')}/{pool}/".encode()
        self.state = self.pool + b"state/"
        self.all_data = self.state + b"data/"
        self.head = self.state + b"head"
        self.leader = self.state + b"leader"
        self.state_end = prefix_end(self.state)

    def data(self, key: str) -> bytes:
        return self.all_data + key.encode()

    def key_of(self, data: bytes) -> str | None:
        """Return the Store's key for an etcd key, or None if it is not a data key.

        Raises UnicodeDecodeError for an invalid key, which gd2raft cannot have written.
        """
        return data[len(self.all_data) :].decode() if data.startswith(self.all_data) else None

    def session(self, session: str) -> bytes:
        return self.pool + b"session/" + session.encode()

    def answer(self, session: str, sequence: int) -> bytes:
        return self.pool + b"answer/" + session.encode() + b"/" + number(sequence)


def number(value: int) -> bytes:
    """Encode a number with a fixed width, so that byte order equals numeric order.

    >>> number(9) < number(10)
    True
    """
    return b"%020d" % value
