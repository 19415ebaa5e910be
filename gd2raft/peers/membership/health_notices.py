"""Produces the leader's notices about other peers for `gd2 health`.

The leader checks what answers at the address of each offline peer. A reinstalled machine runs a
healthy single-peer pool there until it replaces the old peer, and a peer that lost its key presents
a different one. The leader also reports a peer that lost acknowledged log entries, until that
peer's daemon is restarted.

If the offline peer itself answers, the leader calls it. That peer may be unable to dial the leader,
and the call shows it that the leader is running, and at which address.

The notices are soft state and are discarded when leadership changes. This module must not depend on
how a peer is replaced.
"""

import asyncio
import itertools
from collections.abc import Awaitable, Callable, Mapping
from typing import NamedTuple, Protocol

import structlog

from gd2raft.commands.join_advice import NEEDS_TOKEN, invite_line
from gd2raft.core import model
from gd2raft.core.monitoring.pool.codes import LOG_LOST, PEER_STRANGER
from gd2raft.membership import Membership
from gd2raft.peers.joining.probe import parse_address
from gd2raft.peers.membership.standing import other_key
from gd2raft.rpc import methods
from gd2raft.rpc.errors import HelloRefused, RpcError
from gd2raft.rpc.fields import NOTICES_MAX, cut
from gd2raft.rpc.hello import H_WRONG_KEY

EVERY_S = 5.0
ASK_S = 2.0
ASKED_MAX = 32
"""Maximum number of offline peers queried in one round. The rest are queried in later rounds."""

Ask = Callable[[str, int, float], Awaitable[tuple[methods.AskReply, str]]]

log = structlog.get_logger("health")


class LostLog(NamedTuple):
    """A voter acknowledged entries up to index `had` but later held them only up to `has`.

    `instance` identifies the voter's process at that time.
    """

    had: int
    has: int
    instance: str


class Member(Membership, Protocol):
    def members(self) -> frozenset[str]: ...

    def missing(self) -> Mapping[str, str]:
        """Map the ids of offline members to their addresses. Empty unless this peer leads."""


class HealthNotices:
    """Collects the leader's notices about other peers.

    `ask` queries an address for its identity and key. `ours` returns whether a pool id belongs to
    this pool or to one that it was recovered from. `instance_of` returns the process of a voter
    that was heard from last. `greet` calls a peer as a member, and returns None if that fails.
    """

    def __init__(
        self,
        member: Member,
        ask: Ask,
        ours: Callable[[str], bool],
        instance_of: Callable[[str], str],
        greet: Callable[[str], Awaitable[object]],
    ) -> None:
        self._member = member
        self._ask = ask
        self._ours = ours
        self._instance_of = instance_of
        self._greet = greet
        self._other_services: dict[str, str] = {}
        self._lost: dict[str, LostLog] = {}
        self._turn = 0
        self._wake = asyncio.Event()

    async def run(self) -> None:
        """Check offline peers periodically while this peer leads a pool with other members."""
        while True:
            if self._member.leads() and len(self._member.members()) > 1:
                await self.look()
                await asyncio.sleep(EVERY_S)
            else:
                self._wake.clear()
                await self._wake.wait()

    def wake(self) -> None:
        """Check again, because the leader or the membership may have changed."""
        self._wake.set()

    async def look(self) -> None:
        """Check the addresses of offline peers once.

        A finding is logged once, and again only if it changes or the peer was online in between.
        """
        missing = self._member.missing()
        for peer_id in self._other_services.keys() - missing.keys():
            del self._other_services[peer_id]
        asked = dict(
            itertools.islice(
                itertools.cycle(sorted(missing.items())),
                self._turn,
                self._turn + min(len(missing), ASKED_MAX),
            )
        )
        self._turn = (self._turn + len(asked)) % max(1, len(missing))
        await asyncio.gather(
            *(self._look_at(peer_id, address) for peer_id, address in asked.items())
        )

    def lost_log(self, peer_id: str, had: int, has: int) -> None:
        """Record that the Raft log proves that the peer lost acknowledged entries."""
        self._lost[peer_id] = LostLog(had, has, self._instance_of(peer_id))

    def forget(self) -> None:
        """Discard all notices, because this peer has lost or gained leadership."""
        self._other_services.clear()
        self._lost.clear()
        self._wake.set()

    def notices(self) -> list[methods.Notice]:
        for peer_id, lost in list(self._lost.items()):
            if self._instance_of(peer_id) != lost.instance or not self._name_of(peer_id):
                del self._lost[peer_id]
        found = [
            methods.Notice(LOG_LOST.name, peer_id, cut(self._lost_text(peer_id, lost)))
            for peer_id, lost in sorted(self._lost.items())
        ]
        missing = self._member.missing()  # A peer may have been replaced since the last check.
        found += [
            methods.Notice(PEER_STRANGER.name, peer_id, cut(text))
            for peer_id, text in sorted(self._other_services.items())
            if peer_id in missing
        ]
        return found[:NOTICES_MAX]

    def _name_of(self, peer_id: str) -> str:
        return record.name if (record := self._member.view().peer(peer_id)) else ""

    def _lost_text(self, peer_id: str, lost: LostLog) -> str:
        return (
            f"peer {self._name_of(peer_id)} ({peer_id}) lost log entries {lost.has + 1} to "
            f"{lost.had} after acknowledging them. Either an old copy of its state was restored, "
            "or its disk loses fsynced data. The peer has received the entries again"
        )

    async def _look_at(self, peer_id: str, address: str) -> None:
        record = self._member.view().peer(peer_id)
        found_there = await self._found_at(record, address) if record else ""
        if not found_there or peer_id not in self._member.missing():
            self._other_services.pop(peer_id, None)
            return
        if self._other_services.get(peer_id) != found_there:
            log.warning(
                "another service answers at the address of an offline peer; `gd2 health` "
                "explains what to do",
                peer=peer_id,
                what=found_there,
            )
        self._other_services[peer_id] = found_there

    async def _found_at(self, peer: model.Peer, address: str) -> str:
        """Describe what answers in place of the peer, and how to fix it.

        Return "" if the peer itself answers or nothing does.
        """
        try:
            reply, key = await self._ask(*parse_address(address), ASK_S)
        except HelloRefused as error:
            # A member that has joined with a token may have another join secret.
            if error.code != H_WRONG_KEY or await self._greet(peer.id):
                return ""
            return in_place_of(peer, address, OTHER_SECRET, needs_token=True)
        except RpcError, OSError, TimeoutError:
            return ""
        if not self._ours(reply.pool_id):
            needs_token = reply.refusal_kind == NEEDS_TOKEN
            return in_place_of(peer, address, foreign_service(reply), needs_token=needs_token)
        if reply.peer_id == peer.id and key and peer.tls_key not in ("", key):
            return other_key(peer, key)
        if reply.peer_id == peer.id:
            await self._greet(peer.id)
        return ""


def in_place_of(peer: model.Peer, address: str, who: str, *, needs_token: bool) -> str:
    command = f"gd2 peer replace {peer.name} {address}"
    force = "add `force`"
    if needs_token:
        command = invite_line(address, peer.name)
        force = "add `force` before the `|`"
    return (
        f"{address}, the address of peer {peer.name} ({peer.id}), answers as "
        f"{who}{'' if who.endswith('?') else '.'} To let it replace that peer ({force} if the "
        f"bricks are lost too), run: {command}"
    )


OTHER_SECRET = "a daemon of another pool with a different join secret. Its disk may have been wiped"


def foreign_service(reply: methods.AskReply) -> str:
    """Describe a daemon of another pool that answers in place of a member."""
    who = f"(peer {reply.peer_id}, pool {reply.pool_id})"
    if reply.refusal and reply.refusal_kind != NEEDS_TOKEN:
        return f"a daemon of another pool {who}, which cannot join: {reply.refusal}"
    return f"a fresh daemon of another pool {who}. Its disk may have been wiped"
