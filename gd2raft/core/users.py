"""The records of API users other than the pool's own, and their roles.

A viewer can read. An operator can also change volumes, but cannot delete them or detach peers. An
admin can do everything. A user who is restricted to one volume can see and change only that volume.

Each route declares whether it changes anything, its `role`, and its `scope` for restricted users
(plan.Command, rest.routes.Endpoint). By default, reading requires a viewer and changing requires an
admin. security/inputs.py limits what a restricted user may name in a request.

Keys:
    users/NAME      User
"""

from typing import Literal, NamedTuple, get_args

from gd2raft.core import model

USERS = "users/"
Role = Literal["viewer", "operator", "admin"]
ROLES: tuple[Role, ...] = get_args(Role)
"""The roles, from least to most privileged."""

Scope = Literal["", "volume", "process", "snapshot", "pool", "any"]
"""How a route treats a user who is restricted to one volume.

volume: The route concerns the volume in its path.
process: The route also concerns whole brick processes of that volume. It is refused while one of
    them serves another volume.
snapshot: The route concerns the snapshot in its path, which must be one of that volume.
pool: The route concerns more than one volume, so it is refused.
any: The route returns only what each user may see.
"": The same as `volume` if the path names a volume, and as `pool` otherwise.
"""


class User(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """An API user.

    `volume` is the id of the only volume that the user may see, or "" for all. `public_key` and
    `wrapped` verify the user's tokens (rest/user_keys.py). `salt` and the pool's secret together
    yield the user's session key. They also yield the secret of a user created by 0.2.0, who has no
    public key.
    """

    name: str
    role: Role
    salt: str
    volume: str = ""
    public_key: str = ""
    wrapped: str = ""


class Access(NamedTuple):
    """A caller's permissions. `volume` is the id of the only accessible volume, or "" for all."""

    role: Role | None = None
    volume: str = ""

    def includes(self, role: Role) -> bool:
        """
        >>> Access("operator").includes("viewer"), Access("operator").includes("admin")
        (True, False)
        """
        return self.role is not None and ROLES.index(self.role) >= ROLES.index(role)

    def sees(self, volume: str) -> bool:
        """Return whether the caller may see the volume with this id."""
        return self.volume in ("", volume)


EVERYTHING = Access("admin")
NOTHING = Access()


def key_of(name: str) -> str:
    return USERS + name


def find(view: model.View, name: str) -> User | None:
    return model.read(view.reader, key_of(name), User)


def all_users(view: model.View) -> list[User]:
    return model.read_all(view.reader, USERS, User)


def delegated_volumes(view: model.View) -> set[str]:
    """Return the ids of the volumes that a restricted user can change."""
    return {user.volume for user in all_users(view) if user.volume and user.role != "viewer"}


def volume_of(view: model.View, volume_id: str) -> model.Volume | None:
    return next((v for v in view.volumes() if v.id == volume_id), None)
