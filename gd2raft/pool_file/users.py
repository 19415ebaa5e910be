"""The `users` section. The file holds roles, and the pool generates each user's secret."""

from collections.abc import Iterator
from typing import Annotated, Literal

from gd2raft.commands import lookup
from gd2raft.commands.user_add import UserAdd
from gd2raft.commands.user_edit import UserEdit
from gd2raft.commands.user_remove import UserRemove
from gd2raft.core import users
from gd2raft.core.plan import View
from gd2raft.core.pool_file import Action, Entry, Invalid, PoolSection, described, located

ALL = "all"


class UserEntry(Entry, frozen=True, kw_only=True):
    role: Annotated[users.Role | None, described("A new user needs a role.")] = None
    volume: Annotated[str | None, described("The only volume that the user may see, or all.")] = (
        None
    )
    state: Annotated[Literal["present", "absent"], described("absent removes the user.")] = (
        "present"
    )


def _actions(view: View, wanted: dict[str, UserEntry]) -> Iterator[Action]:
    for name, entry in wanted.items():
        user = users.find(view, name)
        with located(name):
            if entry.state == "present":
                yield from _edit(view, user, entry) if user else [_addition(name, entry)]
            elif user:
                request, what = UserRemove(name=name), f"removes user {name}"
                yield Action(request, ("user", "remove", name), (name, "state"), destructive=what)


def _addition(name: str, entry: UserEntry) -> Action:
    if entry.role is None:
        raise Invalid("a new user needs a role", hint="add role: viewer, operator or admin")
    volume = "" if entry.volume in (None, ALL) else entry.volume or ""
    return Action(
        UserAdd(name=name, role=entry.role, volume=volume),
        ("user", "add", name, "role", entry.role, *(("volume", volume) if volume else ())),
        (name,),
        note="prints the user's secret once",
    )


def _edit(view: View, user: users.User, entry: UserEntry) -> Iterator[Action]:
    role = entry.role if entry.role != user.role else None
    volume = None
    if entry.volume and entry.volume != user.volume:  # The export names a deleted volume by id.
        with located("volume"):
            wanted_id = "" if entry.volume == ALL else lookup.volume(view, entry.volume).id
        volume = entry.volume if wanted_id != user.volume else None
    if role or volume:
        arguments = (*(("role", role) if role else ()), *(("volume", volume) if volume else ()))
        request = UserEdit(name=user.name, role=role, volume="" if volume == ALL else volume)
        yield Action(request, ("user", "set", user.name, *arguments), (user.name,))


def _export(view: View) -> dict[str, UserEntry]:
    names = {volume.id: volume.name for volume in view.volumes()}
    return {
        user.name: UserEntry(role=user.role, volume=names.get(user.volume, user.volume) or None)
        for user in users.all_users(view.glance)
    }


SECTION = PoolSection(
    key="users",
    type=dict[str, UserEntry],
    summary="The users and their roles, by name.",
    export=_export,
    actions=_actions,
    role="admin",
)
