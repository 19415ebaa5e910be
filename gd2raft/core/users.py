"""Users of REST beside the pool's own: their roles, and what each role may. PURE.

A viewer reads. An operator changes volumes, but doesn't delete or detach. An admin does everything.
Each role may do what those before it may. A user of one volume sees and changes that one only.

What a route takes stands with the route (plan.Command, rest.routes.Endpoint): `role`, and `scope`
for a user of one volume. A route that says nothing takes a viewer to read and an admin to change.

Keys:
    users/NAME      User
"""

from __future__ import annotations

from typing import Literal, NamedTuple, get_args

from gd2raft.core import model

USERS = "users/"
Role = Literal["viewer", "operator", "admin"]
ROLES: tuple[Role, ...] = get_args(Role)
"""The one that may least is first."""

Scope = Literal["", "volume", "pool", "any"]
"""What a route is about, for a user of one volume. `volume`: the one in its path; `pool`: more than
a volume, so it is refused; `any`: it gives everybody what is theirs. "": `volume` if its path names
one, else `pool`."""


class User(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """`volume`: id of the only one that it may see, "" for all. `public_key`, `wrapped`: what
    checks its tokens (rest/user_keys.py). `salt`: with the pool's secret it gives the key of its
    sessions, and the secret of a user of 0.2.0, which has no public key."""

    name: str
    role: Role
    salt: str
    volume: str = ""
    public_key: str = ""
    wrapped: str = ""


class Access(NamedTuple):
    """What somebody may. `volume`: id of the only volume, "" for all."""

    role: Role | None = None
    volume: str = ""

    def includes(self, role: Role) -> bool:
        """
        >>> Access("operator").includes("viewer"), Access("operator").includes("admin")
        (True, False)
        """
        return self.role is not None and ROLES.index(self.role) >= ROLES.index(role)

    def sees(self, volume: str) -> bool:
        """`volume`: an id."""
        return self.volume in ("", volume)


EVERYTHING = Access("admin")
NOTHING = Access()


def key_of(name: str) -> str:
    return USERS + name


def find(view: model.View, name: str) -> User | None:
    return model.read(view.reader, key_of(name), User)


def all_users(view: model.View) -> list[User]:
    return model.read_all(view.reader, USERS, User)


def volume_of(view: model.View, volume_id: str) -> model.Volume | None:
    return next((v for v in view.volumes() if v.id == volume_id), None)
