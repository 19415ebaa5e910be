"""The routes that list shares and users and show their status, and the warnings of commands."""

from __future__ import annotations

import asyncio
import os
import shlex
import stat
from collections.abc import Iterator

import msgspec

from gd2raft.core import model
from gd2raft.extension.admission import Admission
from gd2raft.feature_context import FeatureContext
from gd2raft.features.share import checks, files, health, records, report
from gd2raft.features.share.commands import shares, users
from gd2raft.rest.backend import Done
from gd2raft.rest.call import Call
from gd2raft.rest.command_routes import ReplyKind
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import Routes
from gd2raft.rest.schemas import Shape

ROUTES = Routes()


class ShareInfo(Shape, frozen=True, kw_only=True):
    """Empty `users` or `networks` admit all. Only the status fills in `problem`."""

    name: str
    volume: str
    path: str
    users: list[str]
    networks: list[str]
    read_only: bool
    guests: bool
    previous_versions: bool
    comment: str
    problem: str = ""


class ShareUserInfo(Shape, frozen=True, kw_only=True):
    """A user has no password after the pool was restored from an export without secrets."""

    name: str
    uid: int
    has_password: bool


class SmbAddressInfo(Shape, frozen=True, kw_only=True):
    """`peer` names the peer that has the address, and is "" if none has."""

    address: str
    peer: str


class SmbPeerInfo(Shape, frozen=True, kw_only=True):
    """`state` is `unknown` if the peer's daemon does not answer. The peer may still serve."""

    name: str
    state: report.State
    problem: str


class SmbClientInfo(Shape, frozen=True, kw_only=True):
    share: str
    user: str
    address: str
    peer: str


class SmbStatus(Shape, frozen=True, kw_only=True):
    """All lists are empty in a pool that is not set up for shares."""

    addresses: list[SmbAddressInfo]
    peers: list[SmbPeerInfo]
    shares: list[ShareInfo]
    clients: list[SmbClientInfo]


def _share_info(share: records.Share, problem: str = "") -> ShareInfo:
    fields = msgspec.structs.asdict(share)
    lists = {"users": [*share.users], "networks": [*share.networks]}
    return ShareInfo(**fields | lists, problem=problem)


def _user_info(user: records.User) -> ShareUserInfo:
    return ShareUserInfo(name=user.name, uid=user.uid, has_password=bool(user.nt_hash))


@ROUTES.read("GET /v1/smb/shares", "share-list", list[ShareInfo])
async def list_shares(call: Call) -> Reply:
    """List the SMB shares."""
    return Reply(body=[_share_info(share) for share in records.shares(call.view())])


@ROUTES.read("GET /v1/smb/users", "share-user-list", list[ShareUserInfo], role="admin")
async def list_users(call: Call) -> Reply:
    """List the users of SMB shares, without their passwords."""
    return Reply(body=[_user_info(user) for user in records.users(call.view())])


@ROUTES.read("GET /v1/smb", "share-status", SmbStatus)
async def status(call: Call) -> Reply:
    """Show which peer has each SMB address, the state of the shares, and the connected clients."""
    view = call.view()
    setup = records.setup(view) or records.Setup(addresses=(), peers=())
    replies = await report.QUERY.send(call, None, report.Wanted(clients=True), peers=setup.peers)
    silent = {peer: report.Report(state="unknown", why=why) for peer, why in replies.errors.items()}
    names = {peer_id: peer.name for peer_id in setup.peers if (peer := view.peer(peer_id))}
    named = sorted(
        ((names.get(peer, peer), each) for peer, each in (replies.values | silent).items()),
        key=lambda pair: pair[0],
    )
    held = {ip: names.get(peer, peer) for ip, peer in health.holders(replies.values).items()}
    broken = {p.name: p.why for p in health.problems(view, replies.values) if p.kind == "share"}
    if not any(each.state == "serving" for each in replies.values.values()):
        broken = {share.name: "because no peer serves" for share in records.shares(view)}
    return Reply(
        body=SmbStatus(
            addresses=[
                SmbAddressInfo(address=each, peer=held.get(each.partition("/")[0], ""))
                for each in setup.addresses
            ],
            peers=[SmbPeerInfo(name=name, state=r.state, problem=r.why) for name, r in named],
            shares=[
                _share_info(
                    each, f"cannot be opened {broken[each.name]}" if each.name in broken else ""
                )
                for each in records.shares(view)
            ],
            clients=[
                SmbClientInfo(share=c.share, user=c.user, address=c.address, peer=name)
                for name, each in named
                for c in each.clients
            ],
        )
    )


def _share(call: Call, view: model.View, done: Done) -> tuple[ShareInfo, str, int]:
    return _share_info(shares.existing(view, done.result["name"])), "", 0


def _user(call: Call, view: model.View, done: Done) -> tuple[ShareUserInfo, str, int]:
    return _user_info(users.existing(view, done.result["name"])), "", 0


def _cautions(view: model.View, request: shares.ShareAdd) -> Iterator[str]:
    volume = view.volume(request.volume)
    if volume and any(len({b.peer_id for b in each.bricks}) < 3 for each in volume.subvols):
        yield (
            f"volume {volume.name} has a set of bricks on fewer than three peers, so the share "
            "may not survive the loss of a server or a split of the network"
        )


async def _unwritable(context: FeatureContext, request: shares.ShareAdd) -> list[str]:
    """Warn of an existing directory in which share users cannot write, such as a volume's root."""
    share = shares.existing(context.view(), request.name)
    volume = context.view().volume(share.volume)
    if share.read_only or volume is None:
        return []
    async with context.mounts.shared(volume, client_pid=0, timeout_s=checks.MOUNT_S) as root:
        found = await asyncio.to_thread(os.lstat, f"{root}{share.path}")
    if found.st_mode & (stat.S_IWGRP if found.st_gid == records.GROUP_ID else stat.S_IWOTH):
        return []
    directory = shlex.quote(files.directory_of(share))
    return [
        f"{share.path} keeps its permissions, so share users may be unable to write in it. To let "
        f"them, run on a serving peer: chgrp -R {records.GROUP} {directory} && "
        f"chmod -R g+rwX {directory}"
    ]


REPLIES = {"share": ReplyKind(ShareInfo, _share), "share-user": ReplyKind(ShareUserInfo, _user)}
ADMISSION = Admission(requests=(shares.ShareAdd,), cautions=_cautions, warnings=_unwritable)
