"""Which machines get the pool's keys for a join token or for a takeover token."""

import asyncio
import os
import time
from typing import Any

import msgspec
import pytest
from pool_kit import Pool, peer_record
from site_kit import Peer, Site, agree, until, virtual

from gd2raft.core import model
from gd2raft.core.glusterd import glusterd_versions, takeover
from gd2raft.core.plan import CommandError
from gd2raft.core.security import invitations
from gd2raft.core.security.invitations import Invitation, Token
from gd2raft.peers.joining import takeover_arrival
from gd2raft.rpc import methods
from gd2raft.rpc.errors import HelloRefused, RemoteError

pytestmark = pytest.mark.fast


async def token_of(member: Peer, *, valid_s: float = 60.0, **fields: Any) -> Token:
    secret = os.urandom(invitations.SECRET_BYTES)
    invitation = Invitation(secret=secret.hex(), until=time.time() + valid_s, **fields)
    await member.put(invitations.key_of(invitations.id_of(secret).hex()), invitation)
    return Token(secret, bytes.fromhex(member.pool.tls.authority), (member.address,))


async def join(peer: Peer, token: Token, **changed: Any) -> None:
    await peer.do(peer.parts.link.tokens.join(msgspec.structs.replace(token, **changed).word()))


async def assert_refused(peer: Peer, token: Token, why: str, **changed: Any) -> None:
    before = peer.pool.identity
    with pytest.raises(CommandError, match=why):
        await join(peer, token, **changed)
    assert peer.pool.identity == before


@virtual
async def test_a_token_admits_one_machine_where_a_probe_would_be_refused(site: Site) -> None:
    member, first, second = [await site.peer(joinsecretfile="") for _ in range(3)]
    site.names["first"] = (first.host,)
    token = await token_of(member, host="first")
    await join(first, token, addresses=("192.0.2.99:24008", member.address))
    assert first.pool.own_record().hostname == "first"
    await assert_refused(first, token, "already in the pool")
    await assert_refused(second, token, "already been used")


@virtual
async def test_a_token_that_is_expired_unknown_or_of_another_pool_admits_nobody(site: Site) -> None:
    member, stranger, guest = await site.peer(), await site.peer(), await site.peer()
    await assert_refused(guest, await token_of(member, valid_s=-1), "has expired")
    token = await token_of(member)
    await assert_refused(guest, token, "does not know this token", secret=bytes(20))
    await assert_refused(guest, token, "does not know this token", addresses=(stranger.address,))
    await assert_refused(guest, token, "192.0.2.99:24008: ", addresses=("192.0.2.99:24008",))
    authority = bytes.fromhex(stranger.pool.tls.authority)
    await assert_refused(guest, token, "does not come from the pool", authority=authority)
    assert member.member.members() == {member.id}
    await join(guest, token)


@virtual
async def test_a_token_does_not_send_the_keys_to_a_machine_that_lacks_it(site: Site) -> None:
    member, guest, bystander = await site.peer(), await site.peer(), await site.peer()
    await assert_refused(guest, await token_of(member, host=bystander.host), "could not connect")
    assert bystander.pool.pool_id != member.pool.pool_id
    await member.probe(bystander)


@virtual
async def test_a_peer_that_is_in_a_pool_or_is_joining_one_uses_no_token(site: Site) -> None:
    one, other, guest = await site.peer(), await site.peer(), await site.peer()
    tokens = [await token_of(one), await token_of(other)]
    joining = asyncio.create_task(join(guest, tokens[0]))
    await asyncio.sleep(0)
    await assert_refused(guest, tokens[1], "already joining")
    await joining
    await assert_refused(guest, tokens[1], "this peer cannot join: it is in another pool")


@virtual
async def test_a_token_can_give_a_machine_the_place_of_a_lost_peer(site: Site) -> None:
    member, lost = await site.pool(2)
    await lost.stop()
    await until(lambda: lost.id not in member.member.online())
    successor = await site.peer()
    await join(successor, await token_of(member, replaces=lost.id))
    await agree(member, successor)
    assert member.member.members() == {member.id, successor.id}


@virtual
async def test_a_clone_of_the_only_member_joins_with_a_token_under_a_new_id(site: Site) -> None:
    member, clone = await site.peer(joinsecretfile=""), site.machine(joinsecretfile="")
    await clone.restore(member.backup())
    await clone.start()
    token = await token_of(member)
    await assert_refused(member, token, "already in the pool")
    await join(clone, token)
    await agree(member, clone)
    assert len(member.member.members()) == 2


@virtual
async def test_a_member_that_has_not_seen_an_invitation_is_no_clone(site: Site) -> None:
    first, second = await site.pool(2)
    second.isolate()
    await assert_refused(second, await token_of(first), "already in the pool")


@virtual
async def test_a_join_is_not_reported_as_complete_without_the_pools_state(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    member, guest = await site.peer(), await site.peer()

    async def never(*_: object) -> bool:
        return False

    monkeypatch.setattr(type(guest.member.member_list), "arrives", never)
    with pytest.raises(CommandError, match="has not yet received the pool's state"):
        await join(guest, await token_of(member))


@virtual
async def test_a_member_that_stops_during_a_join_leaves_the_guest_free_to_try_again(
    site: Site,
) -> None:
    member, guest = await site.peer(), await site.peer()
    token, reached = await token_of(member), asyncio.Event()

    async def hang(*_: object) -> None:
        reached.set()
        await asyncio.Event().wait()

    member.parts.link.tokens._add = hang
    refused = asyncio.create_task(assert_refused(guest, token, "did not answer"))
    await reached.wait()
    await member.restart()
    await refused
    await join(guest, token)
    assert guest.id in member.member.members()


# Takeover tokens

SECRET = bytes(range(20))


def print_token(peer: Peer, valid_s: float = 60.0) -> None:
    invitation = Invitation(secret=SECRET.hex(), until=time.time() + valid_s)
    (peer.state / takeover_arrival.INVITATION).write_bytes(model.dump(invitation))


async def present(guest: Peer, member: Peer, digest: str = "", secret: bytes = SECRET) -> Any:
    async def call() -> methods.Invitation:
        connection = await guest.parts.link.prober.dial_with(member.address, secret, 5)
        try:
            shown = methods.TakeoverShown(digest or takeover.digest(member.pool.view()))
            return await connection.call(methods.JOIN_TAKEOVER, shown, timeout_s=30)
        finally:
            connection.drop("asked")

    return await guest.do(call())


@virtual
async def test_only_a_glusterd_peer_with_the_token_and_the_same_volumes_gets_the_keys(
    site: Site,
) -> None:
    member, guest = await site.peer(), await site.peer()
    print_token(member)
    await member.put(takeover.KEY, takeover.Takeover(glusterds=(guest.id,)))
    with pytest.raises(RemoteError, match="no-peer"):
        await present(guest, member)
    record = peer_record(2, id=guest.id, addresses=(guest.address,))
    await member.put(model.peer_key(guest.id), record)
    with pytest.raises(RemoteError, match="differs"):
        await present(guest, member, digest="0" * 64)
    with pytest.raises(HelloRefused):
        await present(guest, member, secret=bytes(20))

    invitation = await present(guest, member)
    assert invitation.pool_key == member.pool.identity.key()
    assert (invitation.seeds, invitation.seed_keys) == ([member.address], [member.pool.tls.key])
    print_token(member, valid_s=-1)
    with pytest.raises(RemoteError, match="token-ended"):
        await present(guest, member)


@virtual
async def test_a_takeover_token_gives_nothing_to_a_peer_that_runs_gd2raft(site: Site) -> None:
    member, other = await site.pool(2)
    print_token(member)
    with pytest.raises(RemoteError, match="no-peer"):
        await present(other, member)
    await member.put(takeover.KEY, takeover.Takeover(glusterds=(member.id,)))
    with pytest.raises(RemoteError, match="token-used"):
        await present(other, member)
    own = await present(member, member)
    assert not own.pool_key and not own.secret
    assert not takeover.of(member.pool.store).glusterds


@virtual
async def test_a_join_token_is_no_takeover_token(site: Site) -> None:
    member, guest = await site.peer(), await site.peer()
    print_token(member)
    with pytest.raises(RemoteError, match="unknown-token"):
        await present(guest, member, secret=(await token_of(member)).secret)


@pytest.mark.parametrize("is_unchanged", [True, False])
@pytest.mark.parametrize("others", [(), ("other",)])
@virtual
async def test_an_arriving_peer_adds_its_records_only_while_glusterds_files_are_current(
    site: Site, is_unchanged: bool, others: tuple[str, ...]
) -> None:
    def versions(number: int) -> glusterd_versions.Versions:
        return glusterd_versions.Versions(options=glusterd_versions.Version(number))

    peer = await site.peer()
    store = peer.pool.store
    known_quota, new_quota = f"{model.QUOTAS}known", f"{model.QUOTAS}new"
    await peer.put(known_quota, b'{"of": "the pool"}')
    await peer.put(glusterd_versions.KEY, versions(5))
    (brick := site.directory / "brick").mkdir()
    for path in (brick, site.directory / "missing"):
        claim = model.BrickClaim(volume="v", brick="b")
        await peer.put(model.brick_key(peer.id, str(path)), claim)
    own = {known_quota: b"{}", new_quota: b"{}", glusterd_versions.KEY: model.dump(versions(3))}
    (peer.state / takeover_arrival.RECORDS).write_bytes(msgspec.json.encode(own))
    going = takeover.Takeover(glusterds=(peer.id, *others), unchanged=is_unchanged)
    await peer.put(takeover.KEY, going)

    peer.member.renew()
    await until(lambda: takeover.of(store).glusterds == others)
    assert takeover.of(store).unchanged == (is_unchanged and bool(others))
    assert store.get(known_quota).value == b'{"of": "the pool"}'
    assert (store.get(new_quota) is not None) == is_unchanged
    assert model.read(store, glusterd_versions.KEY, glusterd_versions.Versions) == versions(5)
    claims = model.read_all(store, model.brick_prefix(peer.id), model.BrickClaim)
    assert [claim.inode for claim in claims] == [brick.stat().st_ino, 0]


@virtual
async def test_peers_that_arrive_at_the_same_time_are_both_recorded(site: Site) -> None:
    peer = await site.peer()
    await peer.put(takeover.KEY, takeover.Takeover(glusterds=("one", "other")))
    arrivals = (takeover_arrival.tell(peer.state, peer.pool.store, id) for id in ("one", "other"))
    await asyncio.gather(*arrivals)
    assert not takeover.of(peer.pool.store).glusterds


@pytest.mark.parametrize("returned", ["offline and unlisted", "listed and still online"])
@virtual
async def test_a_peer_that_returned_to_glusterd_can_arrive_again(site: Site, returned: str) -> None:
    member, other = await site.pool(2)
    print_token(member)
    volume = Pool(1).volume("v", "node1:/b/v")
    await member.put(model.volume_key("v"), msgspec.structs.replace(volume, options={"nfs.a": "b"}))
    is_listed = returned == "listed and still online"
    await member.put(takeover.KEY, takeover.Takeover(glusterds=(other.id,) if is_listed else ()))
    if not is_listed:
        await other.member.follower.close()
        await until(lambda: other.id not in member.member.online())
    as_glusterd_11_sees_it = takeover.digest(member.pool.view(), takeover.NOT_IN_11)
    assert (await present(other, member, as_glusterd_11_sees_it)).pool_key


@virtual
async def test_an_arrival_is_recorded_once_there_is_a_quorum_again(site: Site) -> None:
    voter, arriving = await site.pool(2)
    await voter.put(takeover.KEY, takeover.Takeover(glusterds=(arriving.id,)))
    await voter.stop()
    telling = arriving.do(takeover_arrival.tell(arriving.state, arriving.pool.store, arriving.id))
    await asyncio.sleep(2 * takeover_arrival.TELL_S)
    await voter.start()
    await telling
    assert not takeover.of(voter.pool.store).glusterds
