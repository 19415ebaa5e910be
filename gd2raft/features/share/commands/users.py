"""The commands for the users of shares. No refusal, result or event contains a password."""

from typing import Any

from msgspec.structs import replace

from gd2raft.core import model, plan
from gd2raft.core.plan import Command, Conflict, Ids, NotFound, Plan, Refused, Request, Route, View
from gd2raft.core.wording import listed
from gd2raft.features.share import records
from gd2raft.features.share.commands import inputs
from gd2raft.features.share.commands.nt_hash import nt_hash
from gd2raft.features.share.commands.step_kinds import (
    CHECK_ACCOUNT,
    LOCK,
    Account,
    Follow,
    follow,
    serving_peers,
)
from gd2raft.features.share.records import User

UID_MIN, UID_MAX, UID_OF_NOBODY, USERS_MAX = 1000, 2**31 - 1, 65534, 2000


class ShareUserAdd(Request, frozen=True, kw_only=True):
    """`uid` is the Unix id on every peer. It defaults to the first unused one above 70000."""

    name: str
    password: str
    uid: int = 0

    def check_body(self) -> None:
        inputs.check_user_name(self.name)
        inputs.check_password(self.password)
        if self.uid and (not UID_MIN <= self.uid <= UID_MAX or self.uid == UID_OF_NOBODY):
            raise Refused(
                f"{self.uid} is not the id of an ordinary user",
                hint=f"give an id from {UID_MIN}, or omit it",
                code="bad-uid",
            )


class ShareUserPassword(Request, frozen=True, kw_only=True):
    name: str
    password: str


class ShareUserRemove(Request, frozen=True, kw_only=True):
    name: str


def existing(view: model.View, name: str) -> User:
    inputs.check_user_name(name)
    found = model.read(view.reader, records.USERS + name, User)
    if found is None or found.removed:
        raise NotFound(
            f"there is no share user named {name}",
            hint=f"add the user with `gd2 share user add {name}`",
            code="no-such-share-user",
        )
    return found


def plan_add(view: View, request: ShareUserAdd, ids: Ids) -> Plan:
    request.check_body()
    known = {user.name: user for user in records.all_users(view)}
    former = known.pop(request.name, None)
    if former and not former.removed:
        raise Conflict(
            f"share user {request.name} already exists",
            hint=f"change the password with `gd2 share user password {request.name}`",
            code="share-user-exists",
        )
    if len(known) >= USERS_MAX:
        raise Refused(f"the pool has the maximum of {USERS_MAX} share users", code="too-many")
    owners = {user.uid: user.name for user in known.values()}
    unused = (uid for uid in range(records.GROUP_ID + 1, UID_MAX) if uid not in owners)
    uid = request.uid or (former.uid if former else next(unused))
    if uid in owners:
        raise Conflict(
            f"the id {uid} belongs to share user {owners[uid]}, who may own files",
            hint="give another id, or omit it",
            code="uid-taken",
        )
    account = Account(name=request.name, uid=uid)
    checks = tuple(CHECK_ACCOUNT.at(peer, account, must=False) for peer in serving_peers(view))
    user = User(name=request.name, uid=uid, nt_hash=nt_hash(request.password))
    return replace(_stored(view, user), before=(checks,) if checks else ())


def plan_password(view: View, request: ShareUserPassword, ids: Ids) -> Plan:
    inputs.check_password(request.password)
    return _stored(view, replace(existing(view, request.name), nt_hash=nt_hash(request.password)))


def plan_remove(view: View, request: ShareUserRemove, ids: Ids) -> Plan:
    user = existing(view, request.name)
    check_unlisted(view, user.name, "user")
    planned = _stored(view, replace(user, nt_hash="", removed=True))
    groups = (
        replace(group, members=tuple(name for name in group.members if name != user.name))
        for group in records.groups(view)
        if user.name in group.members
    )
    left = (plan.put(view, records.GROUPS + group.name, group) for group in groups)
    return replace(planned, changes=(*planned.changes, *left))


def check_unlisted(view: View, name: str, kind: str) -> None:
    """Refuse to remove a user or @group that a share lists, because an empty list admits all."""
    if names := [share.name for share in records.shares(view) if name in share.admitted]:
        raise Conflict(
            f"share {kind} {name} is among the users of {listed(names, 5)}",
            hint="first change their `users`, `readers` or `writers` with `gd2 share set`",
            code="shared",
        )


def _stored(view: View, user: User) -> Plan:
    return Plan(
        locks=(LOCK,),
        changes=(plan.put(view, records.USERS + user.name, user),),
        after=follow(serving_peers(view), Follow()),
        result={"name": user.name},
    )


COMMANDS: tuple[Command[Any], ...] = (
    Command(
        name="share-user-add",
        request=ShareUserAdd,
        role="admin",
        plan=plan_add,
        route=Route("POST", "/v1/smb/users", 200, "share-user"),
        audited=("name", "uid"),
        summary="Add a user of SMB shares, with the same password and Unix id on every peer.",
    ),
    Command(
        name="share-user-password",
        request=ShareUserPassword,
        role="admin",
        plan=plan_password,
        route=Route("POST", "/v1/smb/users/{name}/password", 204),
        audited=("name",),
        summary="Change the password of a share user.",
    ),
    Command(
        name="share-user-remove",
        request=ShareUserRemove,
        role="admin",
        plan=plan_remove,
        route=Route("DELETE", "/v1/smb/users/{name}", 204),
        audited=("name",),
        summary="Remove and disconnect a share user. The files and the Unix account stay.",
    ),
)
