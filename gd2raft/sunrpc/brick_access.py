"""Describes a login to a brick and a lock on it. brick_locks.py has the client that uses them."""

from __future__ import annotations

import msgspec


class Login(msgspec.Struct, frozen=True, kw_only=True):
    """How to reach a brick. `tls` is empty, or names the certificate, key and authority files.

    `privileged` means that the brick accepts only source ports below 1024.
    """

    host: str
    port: int
    brick: str
    username: str
    password: str
    op_version: int
    privileged: bool = False
    tls: tuple[str, ...] = ()


class Lock(msgspec.Struct, frozen=True):
    """A lock on the whole file `gfid`, or on one `name` in the directory `gfid`.

    `domain` is the name of the client xlator whose operations are to be excluded.
    """

    domain: str
    gfid: str
    name: bytes = b""
