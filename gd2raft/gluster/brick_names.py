"""Translates between the paths of this peer's bricks and the names under which they are served.

The supervisor knows a brick by its path. The brick's process signs in with, and obeys operations
for, the name of its top xlator. The two differ if the brick has an alias (commands/brick_aliases.py).
"""

from typing import NamedTuple

from gd2raft.core.volumes.peer_bricks import BrickIndex
from gd2raft.membership import Membership


class _SignIn(NamedTuple):
    path: str
    connection: int


class BrickNames:
    """Sign-ins under an alias are remembered, because a process can outlive its brick's claim."""

    def __init__(self, membership: Membership) -> None:
        self._membership = membership
        self._sign_ins: dict[str, _SignIn] = {}

    def path_of(self, name: str) -> str:
        return self._index().aliases.get(name, name)

    def name_of(self, path: str) -> str:
        if (claim := self._index().bricks.claims.get(path)) is not None:
            return claim.alias or path
        return next((name for name, known in self._sign_ins.items() if known.path == path), path)

    def signs_in(self, name: str, connection: int) -> str:
        """Note a sign-in, and return the path of its brick."""
        self._sign_ins.pop(name, None)
        if (path := self.path_of(name)) != name:
            self._sign_ins[name] = _SignIn(path, connection)
        return path

    def signs_out(self, name: str, connection: int) -> str:
        """Return the path of a brick that signs out.

        A process that exits gives its path, which may be the alias of another process's brick.
        """
        known = self._sign_ins.get(name)
        return known.path if known is not None and known.connection == connection else name

    def _index(self) -> BrickIndex:
        return self._membership.view().brick_index(self._membership.peer_id)
