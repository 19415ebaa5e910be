"""The stored addresses, users and shares, and what the leader last saw of them."""

from collections.abc import Iterable
from typing import Literal

from gd2raft.core import model
from gd2raft.core.keyspace import KeySpace
from gd2raft.core.volumes.open_files import SHARE_SETUP

CONFIGURATION = f"{model.FEATURES}share/config/"
SETUP = SHARE_SETUP
NODES = f"{CONFIGURATION}nodes/"
USERS = f"{CONFIGURATION}users/"
GROUPS = f"{CONFIGURATION}groups/"
SHARES = f"{CONFIGURATION}shares/"
STATUS = f"{model.FEATURES}share/status"
SESSIONS_QUERY = "share-sessions"
"""The query that lists the sessions of one peer, for other features."""

GROUP, GROUP_ID = "gd2share", 70000
"""The group of all shared files. Our ids lie above those from which `useradd` chooses."""
EVERYONE = "@all"
"""The built-in group of all share users."""


class Session(model.Record, frozen=True, kw_only=True):
    """A user's connection to a share, and the smbd process that serves it. It is never stored."""

    share: str
    user: str
    address: str
    pid: int


class Setup(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """`addresses` are floating, as ADDRESS/PREFIX. A peer's index in `peers` is its CTDB number."""

    addresses: tuple[str, ...]
    peers: tuple[str, ...]
    interface: str = ""


class Node(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """A serving peer's own IP address, and its interface for each floating address."""

    address: str = ""
    interfaces: dict[str, str] = {}


class User(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """A `removed` user's record stays, so that nobody else inherits the id and its files."""

    name: str
    uid: int
    nt_hash: model.Secret = ""
    removed: bool = False


class Group(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """A `removed` group's record stays, because the ACLs of files may still name its id."""

    name: str
    gid: int
    members: tuple[str, ...] = ()
    removed: bool = False

    @property
    def unix_name(self) -> str:
        """The name in ACLs. It has a prefix, because systems already have `staff` and `users`."""
        return f"smb-{self.name}"


class Share(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """`path` is a directory of the volume. Empty `networks` admit all.

    `users`, `readers` and `writers` hold users and @groups. If all three are empty, every user is
    admitted. Someone among the `readers` can write only if also among the `writers`.
    """

    name: str
    volume: str
    path: str
    users: tuple[str, ...] = ()
    networks: tuple[str, ...] = ()
    read_only: bool = False
    guests: bool = False
    previous_versions: bool = False
    comment: str = ""
    readers: tuple[str, ...] = ()
    writers: tuple[str, ...] = ()
    streams: bool = False

    @property
    def admitted(self) -> tuple[str, ...]:
        return (*self.users, *self.readers, *self.writers)


class Problem(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """`name` is the address, the peer's id or the share's name. `since` is in epoch seconds."""

    kind: Literal["address", "peer", "share"]
    name: str
    why: str
    since: float = 0.0


class Status(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """The ids of the peers that could take an address, and the problems that have lasted."""

    serving: tuple[str, ...] = ()
    problems: tuple[Problem, ...] = ()


KEY_SPACES = (
    KeySpace(SETUP, Setup),
    KeySpace(NODES, Node),
    KeySpace(USERS, User),
    KeySpace(GROUPS, Group),
    KeySpace(SHARES, Share),
    KeySpace(STATUS, Status),
)


def setup(view: model.View) -> Setup | None:
    return model.read(view.reader, SETUP, Setup)


def node(view: model.View, peer_id: str) -> Node:
    return model.read(view.reader, NODES + peer_id, Node) or Node()


def all_users(view: model.View) -> list[User]:
    """Return the users, including the removed ones."""
    return model.read_all(view.reader, USERS, User)


def users(view: model.View) -> list[User]:
    return [user for user in all_users(view) if not user.removed]


def all_groups(view: model.View) -> list[Group]:
    """Return the groups, including the removed ones."""
    return model.read_all(view.reader, GROUPS, Group)


def groups(view: model.View) -> list[Group]:
    return [group for group in all_groups(view) if not group.removed]


def members(view: model.View, names: Iterable[str]) -> set[str]:
    """Return the names of the users in a list of users and @groups."""
    found = set[str]()
    for name in names:
        if name == EVERYONE:
            found.update(user.name for user in users(view))
        elif not name.startswith("@"):
            found.add(name)
        elif group := model.read(view.reader, GROUPS + name[1:], Group):
            found.update(group.members)
    return found


def shares(view: model.View) -> list[Share]:
    return model.read_all(view.reader, SHARES, Share)


def is_served(view: model.View, share: Share) -> bool:
    """Return whether the share's volume is started. Otherwise the share is paused."""
    volume = view.volume(share.volume)
    return volume is not None and volume.state is model.VolumeState.STARTED


def shared_volumes(view: model.View) -> set[str]:
    return {each.volume for each in shares(view)} if setup(view) else set()


def share_key(name: str) -> str:
    """SMB ignores the case of a share's name."""
    return SHARES + name.lower()


def share(view: model.View, name: str) -> Share | None:
    return model.read(view.reader, share_key(name), Share)


def status(view: model.View) -> Status:
    return model.read(view.reader, STATUS, Status) or Status()


def hand_over_lock(peer_id: str) -> str:
    """Name the lock that keeps a peer from serving while it enters maintenance."""
    return f"share/hand-over/{peer_id}"


def is_paused(view: model.View, peer_id: str) -> bool:
    peer = view.peer(peer_id)
    return bool(peer and peer.bricks_suspended) or view.lock(hand_over_lock(peer_id)) is not None
