"""The routes that list shares, users and groups, and show their status."""

import msgspec

from gd2raft.core import model
from gd2raft.features.share import health, records, report
from gd2raft.features.share.commands import groups, shares, users
from gd2raft.features.share.commands.step_kinds import serving_peers
from gd2raft.rest.backend import Done
from gd2raft.rest.call import Call
from gd2raft.rest.command_routes import ReplyKind
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import Routes
from gd2raft.rest.schemas import Shape

ROUTES = Routes()


class ShareInfo(Shape, frozen=True, kw_only=True):
    """The settings are those of the request that adds a share. Only the status fills in `problem`."""

    name: str
    volume: str
    path: str
    users: list[str]
    readers: list[str]
    writers: list[str]
    networks: list[str]
    read_only: bool
    guests: bool
    previous_versions: bool
    streams: bool
    comment: str
    problem: str = ""


class ShareUserInfo(Shape, frozen=True, kw_only=True):
    """A user has no password after the pool was restored from an export without secrets."""

    name: str
    uid: int
    has_password: bool


class ShareGroupInfo(Shape, frozen=True, kw_only=True):
    """`unix-name` is the group's name in the ACLs of files."""

    name: str
    gid: int
    unix_name: str
    members: list[str]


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
    for name in (*shares.USER_LISTS, "networks"):
        fields[name] = [*fields[name]]
    return ShareInfo(**fields, problem=problem)


def _user_info(user: records.User) -> ShareUserInfo:
    return ShareUserInfo(name=user.name, uid=user.uid, has_password=bool(user.nt_hash))


def _group_info(group: records.Group) -> ShareGroupInfo:
    return ShareGroupInfo(
        name=group.name, gid=group.gid, unix_name=group.unix_name, members=[*group.members]
    )


@ROUTES.read("GET /v1/smb/shares", "share-list", list[ShareInfo])
async def list_shares(call: Call) -> Reply:
    """List the SMB shares."""
    return Reply(body=[_share_info(share) for share in records.shares(call.view())])


@ROUTES.read("GET /v1/smb/users", "share-user-list", list[ShareUserInfo], role="admin")
async def list_users(call: Call) -> Reply:
    """List the users of SMB shares, without their passwords."""
    return Reply(body=[_user_info(user) for user in records.users(call.view())])


@ROUTES.read("GET /v1/smb/groups", "share-group-list", list[ShareGroupInfo], role="admin")
async def list_groups(call: Call) -> Reply:
    """List the groups of share users."""
    return Reply(body=[_group_info(group) for group in records.groups(call.view())])


@ROUTES.read("GET /v1/smb", "share-status", SmbStatus)
async def status(call: Call) -> Reply:
    """Show which peer has each SMB address, the state of the shares, and the connected clients."""
    view = call.view()
    setup = records.setup(view) or records.Setup(addresses=(), peers=())
    replies = await report.QUERY.send(
        call, None, report.ShareReportQuery(clients=True), peers=serving_peers(view)
    )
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


def _group(call: Call, view: model.View, done: Done) -> tuple[ShareGroupInfo, str, int]:
    return _group_info(groups.existing(view, done.result["name"])), "", 0


REPLIES = {
    "share": ReplyKind(ShareInfo, _share),
    "share-user": ReplyKind(ShareUserInfo, _user),
    "share-group": ReplyKind(ShareGroupInfo, _group),
}
