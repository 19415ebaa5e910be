"""A connection counts as a member's only if the state knows the key that it presents."""

import asyncio
from dataclasses import dataclass
from types import SimpleNamespace

import msgspec
import pytest

from bench.simulation.memberships import KnownPool
from gd2raft.core import model
from gd2raft.core.kv import Commit, KeyValueState, Operation, Put
from gd2raft.peers.identity import new_identity
from gd2raft.peers.membership.member_list import MemberList
from gd2raft.peers.membership.standing import CLEAR_TEXT, OTHER_KEY, Standing
from gd2raft.rpc import methods
from gd2raft.rpc.hello import HelloInfo, Refusal
from gd2raft.rpc.link import CLEAR, Link

pytestmark = pytest.mark.fast

OURS, THEIRS = Link(True, "ours"), Link(True, "theirs")


@dataclass
class Known:
    """A peer's state with one other peer, and the verdict when that peer connects over `link`."""

    key: str = "ours"
    joined_index: int = 1
    seed_keys: tuple[str, ...] = ()

    def standing(self) -> Standing:
        state = KeyValueState()
        peer = model.Peer(
            id="p", name="p", hostname="p", addresses=(), client_addresses=(), tls_key=self.key
        )
        cluster = model.Cluster(id="c")
        puts = (Put("cluster", model.dump(cluster)), Put("peers/p", model.dump(peer)))
        state.apply(Operation(commit=Commit(put=(*puts, Put("peers", b"1")))))
        own = KnownPool("own", state)
        own.identity = msgspec.structs.replace(
            new_identity(), joined_index=self.joined_index, seed_keys=self.seed_keys
        )
        return Standing(own, MemberList(state))

    def verdict(self, link: Link, peer_id: str = "p") -> tuple[str, bool]:
        """Return the handshake's refusal code, and whether the peer counts as a member."""
        standing, info = self.standing(), HelloInfo(peer_id, "c")
        refusal = standing.fits(info, link)

        @dataclass
        class Connection:
            peer: HelloInfo
            link: Link

        code = refusal.code if isinstance(refusal, Refusal) else ""
        return code, standing.is_member(Connection(info, link))  # type: ignore[arg-type]


def test_a_member_is_known_by_its_key() -> None:
    assert Known().verdict(OURS) == ("", True)
    assert Known().verdict(THEIRS) == (OTHER_KEY, False)
    assert Known().verdict(CLEAR) == (CLEAR_TEXT, False)


def test_a_member_without_a_recorded_key_is_accepted_with_the_first_key_it_presents() -> None:
    assert Known(key="").verdict(THEIRS) == ("", True)
    assert Known(key="").verdict(CLEAR) == (CLEAR_TEXT, False)


def test_a_peer_with_only_the_pool_key_is_a_guest_until_a_member_names_it() -> None:
    async def main() -> None:
        assert Known().verdict(THEIRS, "outsider") == ("", False)
        assert Known(joined_index=0).verdict(THEIRS, "outsider") == ("", True)

    asyncio.run(main())


def test_a_newcomer_accepts_only_the_members_that_its_invitation_names() -> None:
    newcomer = Known(joined_index=0, seed_keys=("ours",))
    assert newcomer.verdict(OURS, "seed") == ("", True)
    assert newcomer.verdict(THEIRS, "seed")[0] == newcomer.verdict(CLEAR, "seed")[0] == OTHER_KEY


def test_a_connection_made_under_an_id_before_its_owner_joined_gets_no_feed() -> None:
    early = SimpleNamespace(peer=HelloInfo("p", "c"), link=THEIRS)
    assert not Known().standing().admits_guest(early, methods.FOLLOW_OPEN, b"k")  # type: ignore[arg-type]
