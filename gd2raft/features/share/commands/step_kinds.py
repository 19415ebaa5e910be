"""The steps that the commands of shares run on peers."""

from collections.abc import Iterable

from gd2raft.core import model
from gd2raft.core.plan import Arguments, Barrier, StepKind
from gd2raft.features.share import records

LOCK = "share"


class CheckPeer(Arguments, frozen=True, kw_only=True):
    """`peers` holds the ids of all peers that will serve. `force` accepts an address in use."""

    addresses: tuple[str, ...]
    interface: str
    peers: tuple[str, ...]
    force: bool = False


class Account(Arguments, frozen=True, kw_only=True):
    name: str
    uid: int


class Directory(Arguments, frozen=True, kw_only=True):
    volume: str
    path: str


class Follow(Arguments, frozen=True, kw_only=True):
    """With `wait`, the step ends when the peer serves, and when `share` can be opened on it."""

    wait: bool = False
    share: str = ""


CHECK_PEER = StepKind("share.check-peer", CheckPeer, undoable=True, traceless=True)
CHECK_ACCOUNT = StepKind("share.check-account", Account, undoable=True, traceless=True)
MAKE_DIRECTORY = StepKind(
    "share.make-directory", Directory, undoable=True, left="the directory {path} stays in {volume}"
)
HAND_OVER = StepKind(
    "share.hand-over", Arguments, undoable=True, left="this peer serves shares again in a moment"
)
FOLLOW = StepKind(
    "share.follow",
    Follow,
    timeout_s=60.0,
    missed="it will apply the change to its shares as soon as it can. See `gd2 share status`",
)
REMOUNT_LOCK = StepKind(
    "share.remount-lock",
    Arguments,
    missed="it mounts CTDB's lock again once the bricks have refused its old password",
)


def serving_peers(view: model.View) -> tuple[str, ...]:
    """Return the ids of the peers that are set up to serve and are still in the pool."""
    setup = records.setup(view)
    return tuple(filter(view.peer, setup.peers)) if setup else ()


def follow(peers: Iterable[str], arguments: Follow) -> tuple[Barrier, ...]:
    """Return the steps that apply the state. An offline peer applies it when it returns."""
    steps = tuple(FOLLOW.at(peer_id, arguments, must=False) for peer_id in dict.fromkeys(peers))
    return (steps,) if steps else ()
