"""The `smb` section of the pool file."""

from collections.abc import Iterator
from typing import Annotated, Literal

from gd2raft.core.plan import View
from gd2raft.core.pool_file import Action, Entry, Invalid, PoolSection, described, located
from gd2raft.core.security.secret_options import HIDDEN
from gd2raft.features.share import records
from gd2raft.features.share.commands import groups, inputs, setup, shares, users
from gd2raft.features.share.commands.nt_hash import nt_hash
from gd2raft.features.share.commands.step_kinds import serving_peers

State = Annotated[Literal["present", "absent"], described("absent removes it. No file is deleted.")]
Switch = bool | None
_SETTINGS = (
    *shares.USER_LISTS,
    "networks",
    "read_only",
    "guests",
    "previous_versions",
    "streams",
    "comment",
)


class ShareUserEntry(Entry, frozen=True, kw_only=True):
    password: Annotated[str | None, described("Use !file or !env. If omitted, it is kept.")] = None
    uid: Annotated[int | None, described("The Unix id on every peer.")] = None
    state: State = "present"


class ShareGroupEntry(Entry, frozen=True, kw_only=True):
    members: Annotated[list[str] | None, described("The share users in the group.")] = None
    gid: Annotated[int | None, described("The Unix id on every peer.")] = None
    state: State = "present"


class ShareEntry(Entry, frozen=True, kw_only=True):
    volume: Annotated[str | None, described("A started volume.")] = None
    path: Annotated[str | None, described("A directory of the volume. The default is /.")] = None
    users: Annotated[list[str] | None, described("Admit these users and @groups.")] = None
    readers: Annotated[list[str] | None, described("Admit these, but only to read.")] = None
    writers: Annotated[list[str] | None, described("Admit these to write, even if readers.")] = None
    networks: Annotated[list[str] | None, described("Admit only these networks.")] = None
    read_only: Annotated[Switch, described("Refuse all changes.")] = None
    guests: Annotated[Switch, described("Admit anyone without a password.")] = None
    previous_versions: Annotated[Switch, described("Show activated snapshots in Windows.")] = None
    streams: Annotated[Switch, described("Store the streams of Windows and macOS.")] = None
    comment: Annotated[str | None, described("Shown in the list of shares.")] = None
    state: State = "present"


class SmbEntry(Entry, frozen=True, kw_only=True):
    addresses: Annotated[list[str] | None, described("Floating, as ADDRESS/PREFIX.")] = None
    peers: Annotated[list[str] | None, described("The peers that serve. The default is all.")] = (
        None
    )
    interface: Annotated[str | None, described("The interface for the addresses.")] = None
    force: Annotated[
        bool, described("Accept an address in use, or a cluster lock with under three copies.")
    ] = False
    users: Annotated[dict[str, ShareUserEntry], described("The users, by name.")] = {}
    groups: Annotated[dict[str, ShareGroupEntry], described("The groups, by name.")] = {}
    shares: Annotated[dict[str, ShareEntry], described("The shares, by name.")] = {}
    state: State = "present"


def _export(view: View) -> SmbEntry | None:
    if (found := records.setup(view)) is None:
        return None
    return SmbEntry(
        addresses=[*found.addresses],
        peers=sorted(map(view.host, serving_peers(view))),
        interface=found.interface or None,
        users={u.name: ShareUserEntry(password=HIDDEN, uid=u.uid) for u in records.users(view)},
        groups={
            g.name: ShareGroupEntry(members=[*g.members], gid=g.gid) for g in records.groups(view)
        },
        shares={share.name: _exported(share) for share in records.shares(view)},
    )


def _exported(share: records.Share) -> ShareEntry:
    return ShareEntry(
        volume=share.volume,
        path=share.path,
        users=[*share.users] or None,
        readers=[*share.readers] or None,
        writers=[*share.writers] or None,
        streams=share.streams,
        networks=[*share.networks] or None,
        read_only=share.read_only or None,
        guests=share.guests or None,
        previous_versions=share.previous_versions or None,
        comment=share.comment or None,
    )


def _of_setup(view: View, entry: SmbEntry) -> Iterator[Action]:
    old = records.setup(view)
    kept = old or records.Setup(addresses=(), peers=())
    request = setup.ShareSetup(
        addresses=[*kept.addresses] if entry.addresses is None else entry.addresses,
        peers=[*map(view.host, serving_peers(view))] if entry.peers is None else entry.peers,
        interface=kept.interface if entry.interface is None else entry.interface,
        force=entry.force,
    )
    if setup.wanted(view, request) != old:
        arguments = ["share", "setup", ",".join(request.addresses)]
        arguments += ["peers", ",".join(request.peers)] if request.peers else []
        arguments += ["interface", request.interface] if request.interface else []
        restarts = "restarts the SMB servers, which disconnects all clients" if old else ""
        if entry.force:
            arguments.append("force")
        yield Action(request, tuple(arguments), (), restarts)


def _of_user(view: View, name: str, entry: ShareUserEntry) -> Iterator[Action]:
    old = next((user for user in records.users(view) if user.name == name), None)
    password, at = None if entry.password == HIDDEN else entry.password, ("users", name)
    if old is None:
        if password is None:
            raise Invalid("the password is missing or hidden", hint="give it with !file or !env")
        request = users.ShareUserAdd(name=name, password=password, uid=entry.uid or 0)
        uid = ("uid", str(entry.uid)) if entry.uid else ()
        yield Action(request, ("share", "user", "add", name, *uid), at)
    elif entry.uid not in (None, old.uid):
        raise Invalid(f"the user has the id {old.uid}, which cannot be changed", at=("uid",))
    elif password is not None:
        inputs.check_password(password)
        if nt_hash(password) != old.nt_hash:
            change = users.ShareUserPassword(name=name, password=password)
            yield Action(change, ("share", "user", "password", name), at)


def _of_group(view: View, name: str, entry: ShareGroupEntry) -> Iterator[Action]:
    old = next((group for group in records.groups(view) if group.name == name), None)
    members, at = sorted({*(entry.members or ())}), ("groups", name)
    arguments = (name, ",".join(members) or "none")
    if old is None:
        request = groups.ShareGroupAdd(name=name, members=members, gid=entry.gid or 0)
        gid = ("gid", str(entry.gid)) if entry.gid else ()
        yield Action(request, ("share", "group", "add", *arguments, *gid), at)
    elif entry.gid not in (None, old.gid):
        raise Invalid(f"the group has the id {old.gid}, which cannot be changed", at=("gid",))
    elif entry.members is not None and members != [*old.members]:
        change = groups.ShareGroupSet(name=name, members=members)
        yield Action(change, ("share", "group", "set", *arguments), at)


def _of_share(view: View, name: str, entry: ShareEntry) -> Iterator[Action]:
    inputs.check_share_name(name)
    old, at = records.share(view, name), ("shares", name)
    given = {field: value for field in _SETTINGS if (value := getattr(entry, field)) is not None}
    if old is None:
        if entry.volume is None:
            raise Invalid("a new share needs a `volume`")
        request = shares.ShareAdd(name=name, volume=entry.volume, path=entry.path or "/", **given)
        chosen = {field: value for field, value in given.items() if value or field == "streams"}
        words = _arguments(chosen, on=())
        yield Action(request, ("share", "add", name, entry.volume, request.path, *words), at)
    elif (entry.volume or old.volume, inputs.directory(entry.path or old.path)) != (
        old.volume,
        old.path,
    ):
        raise Invalid("the directory of a share cannot be changed", hint="remove the share first")
    elif shares.changed(view, old, change := shares.ShareSet(name=name, **given)) != old:
        yield Action(change, ("share", "set", name, *_arguments(given, on=("on",))), at)


def _arguments(settings: dict[str, bool | str | list[str]], on: tuple[str, ...]) -> Iterator[str]:
    """Spell settings as `gd2` does. `on` follows a switch that is on."""
    for field, value in settings.items():
        yield field.replace("_", "-")
        if isinstance(value, bool):
            yield from (("on",) if field == "streams" else on) if value else ("off",)
        else:
            empty = "all" if field in ("users", "networks") else "none"
            yield (",".join(value) if isinstance(value, list) else value) or empty


def _removed_shares(view: View, wanted: SmbEntry) -> Iterator[Action]:
    absent = {name.lower() for name, entry in wanted.shares.items() if entry.state == "absent"}
    for name in (share.name for share in records.shares(view)):
        if wanted.state == "absent" or name.lower() in absent:
            removal = shares.ShareRemove(name=name)
            yield Action(removal, ("share", "remove", name), (), f"stops sharing {name}")


def _actions(view: View, wanted: SmbEntry) -> Iterator[Action]:
    yield from _removed_shares(view, wanted)
    if wanted.state == "absent":
        if records.setup(view):
            yield Action(setup.ShareTeardown(), ("share", "teardown"), (), "stops serving SMB")
        return
    yield from _of_setup(view, wanted)
    for name, user in wanted.users.items():
        with located("users", name):
            yield from _of_user(view, name, user) if user.state == "present" else ()
    for name, group in wanted.groups.items():
        with located("groups", name):
            yield from _of_group(view, name, group) if group.state == "present" else ()
    for name, share in wanted.shares.items():
        with located("shares", name):
            yield from _of_share(view, name, share) if share.state == "present" else ()
    yield from _removed_accounts(view, wanted)


def _removed_accounts(view: View, wanted: SmbEntry) -> Iterator[Action]:
    for name in (group.name for group in records.groups(view)):
        if name in wanted.groups and wanted.groups[name].state == "absent":
            request, arguments = (
                groups.ShareGroupRemove(name=name),
                ("share", "group", "remove", name),
            )
            yield Action(request, arguments, ("groups", name), f"removes share group {name}")
    for name in (user.name for user in records.users(view)):
        if name in wanted.users and wanted.users[name].state == "absent":
            removal, arguments = users.ShareUserRemove(name=name), ("share", "user", "remove", name)
            yield Action(removal, arguments, ("users", name), f"removes share user {name}")


SECTION = PoolSection(
    key="smb",
    type=SmbEntry,
    summary="The addresses, users, groups and shares of the SMB servers.",
    export=_export,
    actions=_actions,
    role="admin",
)
