"""Describes a login to a brick and a lock on it. brick_locks.py has the client that uses them."""

from typing import NamedTuple

import msgspec

ALL_NAMES = b"/"
"""As the name of a Lock, it stands for every name in the directory."""


class Login(msgspec.Struct, frozen=True, kw_only=True):
    """How to reach a brick. `tls` is empty, or names the certificate, key and authority files.

    `privileged` means that the brick accepts only source ports below 1024. `marker` is the
    name of the brick's marker xlator, and `subvolume` that of the clients' replicate or disperse
    xlator, if they have one. Both are domains of locks.
    """

    host: str
    port: int
    brick: str
    username: str
    password: str
    op_version: int
    privileged: bool = False
    tls: tuple[str, ...] = ()
    marker: str = ""
    subvolume: str = ""
    dispersed: bool = False

    def names_lock(self, gfid: str) -> Lock | None:
        """Return the lock that keeps clients from changing a directory's names, if there is one."""
        name = b"" if self.dispersed else ALL_NAMES
        return Lock(self.subvolume, gfid, name) if self.subvolume else None


class Lock(msgspec.Struct, frozen=True):
    """A lock on the whole file `gfid`, or on one `name` in the directory `gfid`.

    `domain` is the name of the client xlator whose operations are to be excluded.
    """

    domain: str
    gfid: str
    name: bytes = b""


class ProgramLocks(msgspec.Struct, frozen=True):
    """The locks of programs on one file. `starts` has the first byte of each that is held."""

    starts: tuple[int, ...]
    is_awaited: bool


class Times(NamedTuple):
    """The times that clients record on a file, each in seconds and nanoseconds."""

    changed: tuple[int, int]
    modified: tuple[int, int]
    accessed: tuple[int, int]
