"""The numbers, names and messages of the peer RPC's methods.

Numbers are never reused, and fields are only ever appended. The first paragraph of a message's
docstring is copied into docs/wire.cddl.
"""

from typing import Annotated

import msgspec
from msgspec import Meta

from gd2raft.rpc.fields import (
    NOTICES_MAX,
    PEERS_MAX,
    Count,
    Index,
    Key,
    Label,
    Millis,
    Name,
    Names,
    Payload,
    PeerNames,
    Port,
    Secret,
    Text,
)
from gd2raft.rpc.service import Empty as Empty
from gd2raft.rpc.service import Method, notification


class Message(msgspec.Struct, frozen=True, array_like=True):
    pass


class RaftMessage(Message, frozen=True, array_like=True):
    payload: Payload


class Forwarded(Message, frozen=True, array_like=True):
    """Store operations for the leader. An empty payload requests a read index."""

    payload: Payload
    timeout_ms: Millis


class Answer(Message, frozen=True, array_like=True):
    payload: Payload


class FollowRequest(Message, frozen=True, array_like=True):
    """Asks to follow a peer's feed. `index` and `term` identify the last entry that the follower
    has applied. `frames` is true if it wants log entries. A voter wants only the soft state.

    `member_since` is the index of an entry after which the follower saw itself in the pool, or 0 if
    it has not yet. Only a peer whose state is at least that new, and does not list the follower,
    can know that it was removed. `runs` is true if the follower supports follow.run.

    `mark` and `checksum` identify the history to which the last applied entry belongs. 0 means
    unknown.
    """

    index: Index
    term: Index
    frames: bool
    member_since: Index
    runs: bool = False
    mark: Index = 0
    checksum: Count = 0


class FollowReply(Message, frozen=True, array_like=True):
    """Answers a follow request. `verdict` is ok, snapshot (the follower is too far behind and must
    fetch a log snapshot first), not-leader, removed, unknown, or history (the follower's last
    entry is not part of this peer's history).
    """

    verdict: Name
    leader: Name = ""
    leader_address: Name = ""


class FrameMessage(Message, frozen=True, array_like=True):
    """A committed log entry, as the store keeps it.

    Names on the wire say "frame" for a log entry. This is unrelated to the RPC's frames (wire.py).
    """

    command: Payload
    index: Index
    term: Index


class Frames(Message, frozen=True, array_like=True):
    """Committed log entries, in order.

    "Frames" is their name on the wire (see FrameMessage).
    """

    frames: Annotated[list[FrameMessage], Meta(max_length=65_536)]


class Run(Message, frozen=True, array_like=True):
    """Consecutive committed log entries of one term, in the format of a log file record. The
    payload holds the first entry's index and term (8 bytes each, little-endian), followed by a
    MessagePack array of the commands.
    """

    payload: Payload


class Missed(Message, frozen=True, array_like=True):
    """Requests the log entries after `index`, which is the last one that the caller has.

    The other fields identify that entry, as in follow.open. A `term` of 0 means unknown.
    """

    index: Index
    term: Index = 0
    mark: Index = 0
    checksum: Count = 0


class Stored(Message, frozen=True, array_like=True):
    """The learner of a pool of two has the entries up to `index` on its disk."""

    index: Index


class StoredReply(Message, frozen=True, array_like=True):
    """`complete` is true if the learner has every change that the voter has acknowledged."""

    complete: bool


class HistoryQuery(Message, frozen=True, array_like=True):
    """Exchanges summaries of two peers' histories, encoded as MessagePack.

    `address` is the caller's. `leads` is true if the caller leads or is about to. `proof` shows
    that the caller has the pool's REST secret. It matters only if the caller is not a known member.
    """

    history: Payload
    address: Name
    leads: bool
    proof: Secret = b""


class HistoryAnswer(Message, frozen=True, array_like=True):
    """`member` is true if the caller is a member in the answering peer's state."""

    history: Payload
    member: bool


class HistoryChoice(Message, frozen=True, array_like=True):
    """An administrator has chosen to keep the history of this peer. `proof` is as in history.compare."""

    peer_id: Name
    address: Name
    proof: Secret = b""


class SnapshotRequest(Message, frozen=True, array_like=True):
    """Requests the next chunk of this connection's log snapshot. `number` counts from 0.

    `proof` is used only by history.state, as in history.compare.
    """

    number: Index
    proof: Secret = b""


class SnapshotChunk(Message, frozen=True, array_like=True):
    """A chunk of a log snapshot. `meta` is set in the first chunk, and `last` in the final one."""

    data: Payload
    last: bool
    meta: Annotated[bytes, Meta(max_length=65_536)] = b""


class PoolState(Message, frozen=True, array_like=True):
    """The soft state, sent down the feed's tree. In a connection's first message, `online` lists
    every online peer. Later it is null, and `came` and `went` list the changes. `depth` is the
    number of learners that the state has passed through. It grows without limit if learners follow
    each other in a cycle. In a large pool, `troubled` lists the voters that have a full disk or a
    notice to report. It is null if that is unknown.

    Only changes are sent because a thousand ids per second to a thousand peers would exceed all
    other traffic.
    """

    leader: Name
    term: Index
    quorum: bool
    voters: Names
    online: PeerNames | None
    came: PeerNames = []
    went: PeerNames = []
    depth: Count = 0
    troubled: Names | None = None


class Lease(Message, frozen=True, array_like=True):
    """A follower's lease renewal, sent up the feed's tree. `below` lists the peers downstream of
    the sender. Like `online` in the pool state, it is null when `came` and `went` list the changes.
    """

    index: Index
    below: PeerNames | None
    came: PeerNames = []
    went: PeerNames = []


class ExpectMessage(Message, frozen=True, array_like=True):
    """The condition that `key` was last modified at `revision`."""

    key: Key
    revision: Index


class HostMessage(Message, frozen=True, array_like=True):
    """A host name in a request, and its addresses as resolved on the peer that took the request."""

    host: Name
    addresses: Names


class CommandMessage(Message, frozen=True, array_like=True):
    """A command for the leader to run. `request` is JSON. `expect` holds the conditions under which
    it may run (If-Match).

    The leader runs only a plan whose effects have the digest `effects`, unless that is empty.
    `consent` lists the harms that the caller accepts, and `accepted` those that were found.
    `address` is where the user's request came from.
    """

    id: Label
    command: Name
    request: Payload
    initiator: Name
    request_id: Label
    user: Label
    timeout_ms: Millis
    digest: Name
    expect: Annotated[list[ExpectMessage], Meta(max_length=8192)] = []
    resolved: Annotated[list[HostMessage], Meta(max_length=1024)] = []
    effects: Name = ""
    consent: Names = []
    accepted: Names = []
    address: Name = ""


class DoneMessage(Message, frozen=True, array_like=True):
    """The outcome of a successful command. `result` is JSON."""

    revision: Index
    result: Payload
    warnings: Annotated[list[Text], Meta(max_length=PEERS_MAX)]


STEP_ENTRIES_MAX = 256


class StepMessage(Message, frozen=True, array_like=True):
    """A step to run or undo. `frames` holds the newest log entries, which the feed holds back while
    the transaction is running.
    """

    transaction: Label
    revision: Index
    kind: Name
    arguments: Payload
    undo: bool
    request_id: Label
    timeout_ms: Millis
    frames: Annotated[list[FrameMessage], Meta(max_length=STEP_ENTRIES_MAX)] = []


class StepReply(Message, frozen=True, array_like=True):
    """The outcome of a step. `facts` is JSON. `error` is empty on success. `away` is true if the
    work to undo is on a disk that is offline. `kind` is a symbol for the cause, and `path` is the
    directory at fault. Both may be empty. `refused` is true if a precondition does not hold.
    """

    facts: Payload
    error: Text
    hint: Text
    away: bool = False
    kind: Name = ""
    path: Text = ""
    refused: bool = False


class AskReply(Message, frozen=True, array_like=True):
    """Describes the probed peer. `refusal` says why it will not join a pool, or is empty.
    `refusal_kind` is a symbol for that reason: has-volumes, has-devices, in-pool, invited,
    needs-token or old-pool.
    """

    peer_id: Name
    pool_id: Name
    client_port: Port
    zone: Name
    op_version_min: Count
    op_version_max: Count
    steps: Names
    refusal: Text
    client_host: Name = ""
    peer_port: Port = 0
    store: Name = "raft"
    hooks: Names = []
    refusal_kind: Name = ""


class Invitation(Message, frozen=True, array_like=True):
    """Invites a peer into a pool. `seeds` holds the addresses of the members to follow first.

    `address` is the address by which the pool knows the invited peer. `seed_keys` holds the public
    key digests of those members and of the voters. If it is empty, any peer with the pool key is
    accepted as a member.
    """

    pool_id: Name
    pool_key: Secret
    secret: Secret
    seeds: PeerNames
    address: Name
    peer_id: Name
    store: Name = "raft"
    seed_keys: PeerNames = []


class Revocation(Message, frozen=True, array_like=True):
    pool_id: Name
    peer_id: Name


class TakeoverShown(Message, frozen=True, array_like=True):
    """A glusterd peer's request for the pool's keys. `digest` is the digest of its volumes (see
    core.takeover).
    """

    digest: Name


class TokenShown(Message, frozen=True, array_like=True):
    """Asks to join with this connection's token. The sender's peer RPC listens on `peer_port`."""

    peer_port: Port


class Recovered(Message, frozen=True, array_like=True):
    """Announces that the peer `by` recovered the pool `former` after it lost its quorum. The pool
    continues as `pool_id`.

    `detached` is true if the receiver has since been detached. Otherwise the remaining fields, if
    they are given, let it rejoin at `address`. `history` summarizes the log that was recovered.
    """

    former: Name
    pool_id: Name
    by: Name
    detached: bool = False
    history: Payload = b""
    pool_key: Secret = b""
    secret: Secret = b""
    address: Name = ""


class Moved(Message, frozen=True, array_like=True):
    """Announces that the sender listens at `address` (HOST:PORT), not at its recorded address."""

    address: Name


NOTICE_PATHS_MAX = 64


class Notice(Message, frozen=True, array_like=True):
    """The leader's notice to the administrator about a peer. `code` is a `gd2 health` code.
    `read_only` holds the paths of the bricks that the notice reports as read-only.
    """

    code: Name
    peer_id: Name
    what: Text
    read_only: Annotated[list[Text], Meta(max_length=NOTICE_PATHS_MAX)] = []


class Undecided(Message, frozen=True, array_like=True):
    """A command whose entry is in a peer's log, and which that peer has not applied yet."""

    transaction: Name
    command: Name


class PeerState(Message, frozen=True, array_like=True):
    """The status of a peer's store. `disk_full` is true while the disk that holds its log is full.
    Until there is space again, the peer neither leads nor acknowledges entries.

    On the leader, `notices` holds its notices about other peers, and `flapping` the ids of those
    whose link keeps failing.
    """

    role: Name
    index: Index
    term: Index
    revision: Index
    disk_full: bool = False
    notices: Annotated[list[Notice], Meta(max_length=NOTICES_MAX)] = []
    undecided: Annotated[list[Undecided], Meta(max_length=NOTICES_MAX)] = []
    flapping: Annotated[list[Name], Meta(max_length=NOTICES_MAX)] = []


class VolumeQuery(Message, frozen=True, array_like=True):
    volume: Name


class VolumeAsk(Message, frozen=True, array_like=True):
    """A query about a volume on this peer (gd2raft/gluster/diagnostics). `arguments` is JSON."""

    volume: Name
    ask: Name
    arguments: Payload


class VolumeAnswer(Message, frozen=True, array_like=True):
    """The answer to a query about a volume. `payload` is JSON. `error` is empty on success."""

    payload: Payload
    error: Text


class VolfileQuery(Message, frozen=True, array_like=True):
    """Requests a volume's client volfile. If `known` is the digest of the current volfile, the
    reply waits up to `wait_ms` for it to change.
    """

    volume: Name
    known: Name = ""
    wait_ms: Annotated[int, Meta(ge=0, le=60_000)] = 0


class Volfile(Message, frozen=True, array_like=True):
    """The volfile for a client on another machine. `digest` is its SHA-256 in hex. `volfile` is
    empty if the caller already has this version.

    `revision` is the revision of the state from which it was generated.
    """

    digest: Name
    revision: Index
    volfile: Payload


class ReachCheck(Message, frozen=True, array_like=True):
    """One connectivity check. `kind` is peer (connect to the daemon of peer `target` at one of
    `addresses`), name (resolve that peer's name), brick (connect to brick `target` of `volume`) or
    thin-arbiter (connect to the thin arbiter of `volume`).
    """

    kind: Name
    target: Name
    volume: Name
    addresses: Annotated[list[Name], Meta(max_length=32)]


class ReachQuery(Message, frozen=True, array_like=True):
    checks: Annotated[list[ReachCheck], Meta(max_length=1024)]


class ReachAnswer(Message, frozen=True, array_like=True):
    """The results of connectivity checks. `problems` holds each check's error, which is empty if it
    passed. `time_s` is the peer's Unix time, or 0 if it is not reported. `states` has a symbol for
    each check of the kind peer: works, port-blocked, loses-large-packets, stalled, stranger or
    silent. It is empty for the other kinds, and older daemons omit the list.
    """

    problems: Annotated[list[Text], Meta(max_length=1024)]
    time_s: Index = 0
    states: Annotated[list[Name], Meta(max_length=1024)] = []


class JobQuery(Message, frozen=True, array_like=True):
    job: Name


RAFT_MESSAGE = notification(1, "raft.message", RaftMessage)
STORE_FORWARD = Method(2, "store.forward", Forwarded, Answer)
STORE_READ = Method(3, "store.read", Forwarded, Answer)
FOLLOW_OPEN = Method(10, "follow.open", FollowRequest, FollowReply, guest=True)
FOLLOW_FRAMES = notification(11, "follow.frames", Frames)
FOLLOW_SNAPSHOT = Method(12, "follow.snapshot", SnapshotRequest, SnapshotChunk)
FOLLOW_STATE = notification(13, "follow.state", PoolState)
FOLLOW_LEASE = notification(14, "follow.lease", Lease)
FOLLOW_MISSED = Method(16, "follow.missed", Missed, Frames)
FOLLOW_RUN = notification(17, "follow.run", Run)
FOLLOW_STORED = Method(18, "follow.stored", Stored, StoredReply)
COMMAND_RUN = Method(20, "command.run", CommandMessage, DoneMessage)
STEP_RUN = Method(21, "step.run", StepMessage, StepReply, long=True)
JOIN_ASK = Method(30, "join.ask", Empty, AskReply, join=True, guest=True)
JOIN_INVITE = Method(31, "join.invite", Invitation, Empty, join=True)
JOIN_REVOKE = Method(32, "join.revoke", Revocation, Empty)
PEER_DISMISS = Method(33, "peer.dismiss", Revocation, Empty)
PEER_STATE = Method(34, "peer.state", Empty, PeerState, guest=True)
PEER_RECOVERED = Method(35, "peer.recovered", Recovered, Empty)
PEER_MOVED = Method(36, "peer.moved", Moved, Empty)
JOIN_RENEW = Method(37, "join.renew", Revocation, Empty, join=True)
JOIN_TOKEN = Method(38, "join.token", TokenShown, Empty, join=True)
JOIN_TAKEOVER = Method(29, "join.takeover", TakeoverShown, Invitation, join=True)
BRICKS_STATUS = Method(40, "bricks.status", VolumeQuery, Answer, guest=True)
VOLUME_ASK = Method(41, "volume.ask", VolumeAsk, VolumeAnswer, guest=True)
VOLUME_VOLFILE = Method(42, "volume.volfile", VolfileQuery, Volfile, guest=True)
BRICK_GENERATIONS = Method(43, "brick.generations", VolumeAsk, VolumeAnswer)
JOB_PROGRESS = Method(50, "job.progress", JobQuery, Answer, guest=True)
PEER_REACH = Method(60, "peer.reach", ReachQuery, ReachAnswer)
VOLUME_CLIENTS = Method(61, "volume.clients", VolumeQuery, Answer)
HISTORY_COMPARE = Method(
    70, "history.compare", HistoryQuery, HistoryAnswer, guest=True, any_release=True
)
"""A daemon that is too old would recover the pool on its own if nobody answered this."""
HISTORY_STATE = Method(71, "history.state", SnapshotRequest, SnapshotChunk, guest=True)
HISTORY_KEEP = Method(72, "history.keep", HistoryChoice, Empty, guest=True)
PartMethod = Method[Revocation, Empty]
