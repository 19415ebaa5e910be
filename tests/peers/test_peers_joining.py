"""Which daemons a probe finds, and which invitations and dismissals a daemon accepts."""

import asyncio
import uuid
from typing import Any

import msgspec
import pytest
from pool_kit import Pool
from site_kit import Peer, Site, agree, until, virtual

from gd2raft.core import model
from gd2raft.core.plan import CommandError, Refused
from gd2raft.core.storage import devices
from gd2raft.peers.joining.probe import parse_address
from gd2raft.rpc import methods
from gd2raft.steps.step import StepFailed, StepRefused

pytestmark = pytest.mark.fast


async def invite(inviter: Peer, guest: Peer, **changed: Any) -> None:
    """Send an invitation without adding the guest to the pool, as an interrupted probe does."""
    invitation = methods.Invitation(
        pool_id=inviter.pool.pool_id,
        pool_key=inviter.pool.identity.key(),
        secret=inviter.pool.secret.encode(),
        seeds=[inviter.address],
        address=guest.address,
        peer_id=guest.id,
    )
    invitation = msgspec.structs.replace(invitation, **changed)
    await inviter.do(inviter.parts.link.prober.invite(guest.address, invitation))
    await guest.pool.switched()


async def add_volume(peer: Peer) -> None:
    await peer.put(model.volume_key("v"), Pool(1).volume("v", "node1:/b/v"))


async def add_device(peer: Peer) -> None:
    device = devices.Device(id="d", peer_id=peer.id, path="/dev/x", provisioner="lvm")
    await peer.put(f"{model.DEVICES}{peer.id}/d", device)


@virtual
async def test_a_probed_peer_joins_under_its_own_id_with_the_pools_keys(site: Site) -> None:
    founder, newcomer = await site.peer(), await site.peer(zone="rack")
    own_id = newcomer.id
    site.names["second"] = (newcomer.host,)
    await founder.change("before")
    await founder.probe("second")
    assert newcomer.changes() == {"before"} and newcomer.id == own_id
    assert newcomer.pool.secret == founder.pool.secret
    record = founder.pool.view().peer(own_id)
    assert (record.hostname, record.zone) == ("second", "rack")
    assert record.addresses == ("second:24008", newcomer.address)
    assert record.tls_key == newcomer.pool.tls.key
    assert newcomer.pool.identity.seed_keys == (founder.pool.tls.key,)


@pytest.mark.parametrize(
    "kind", ["has-volumes", "has-devices", "in-pool", "invited", "needs-token"]
)
@virtual
async def test_a_peer_that_is_in_use_refuses_probes_and_invitations(site: Site, kind: str) -> None:
    settings = {"joinsecretfile": ""} if kind == "needs-token" else {}
    founder, used = await site.peer(**settings), await site.peer(**settings)
    if kind == "has-volumes":
        await add_volume(used)
    elif kind == "has-devices":
        await add_device(used)
    elif kind == "in-pool":
        await used.probe(await site.peer())
    elif kind == "invited":
        await invite(await site.peer(), used)
    before = used.pool.identity
    with pytest.raises(CommandError) as refused:
        await founder.probe(used)
    assert (refused.value.code, refused.value.fields["kind"]) == ("peer-refuses", kind)
    with pytest.raises(StepRefused):
        await invite(founder, used)
    assert used.pool.identity == before and founder.member.members() == {founder.id}


@pytest.mark.parametrize("credulous", ["probe", "probed"])
@virtual
async def test_each_side_of_a_probe_refuses_a_stranger_by_itself(
    site: Site, monkeypatch: pytest.MonkeyPatch, credulous: str
) -> None:
    """The other side behaves like release 1.4, which trusted on first use."""
    monkeypatch.setattr(f"gd2raft.peers.joining.{credulous}.is_trusted", lambda _: True)
    founder, fresh = await site.peer(joinsecretfile=""), await site.peer(joinsecretfile="")
    with pytest.raises(CommandError, match="share no join secret"):
        await founder.probe(fresh)
    with pytest.raises(StepRefused, match="share no join secret"):
        await invite(founder, fresh)
    assert fresh.pool.pool_id != founder.pool.pool_id


@virtual
async def test_the_default_join_secret_needs_no_setting_and_no_restart(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    file = site.directory / "join-secret"
    monkeypatch.setattr("gd2raft.config.JOIN_SECRET", str(file))
    founder, fresh = await site.peer(joinsecretfile=""), await site.peer(joinsecretfile="")
    file.write_text("copied to both machines")
    await founder.probe(fresh)
    await agree(founder, fresh)


@virtual
async def test_the_last_member_of_a_pool_may_join_another(site: Site) -> None:
    founder, last = await site.pool(2)
    await last.detach(founder)
    await until(lambda: founder.pool.pool_id != last.pool.pool_id and founder.is_settled)
    await founder.probe(last)
    await agree(founder, last)


@virtual
async def test_a_join_secret_must_be_the_same_on_both_sides(site: Site) -> None:
    def secret_file(name: str) -> str:
        (site.directory / name).write_text(name * 40)
        (site.directory / name).chmod(0o600)
        return str(site.directory / name)

    guarded = await site.peer(joinsecretfile=secret_file("a"))
    for file in ("", secret_file("b")):
        with pytest.raises(CommandError, match="its join secret differs") as refused:
            await (await site.peer(joinsecretfile=file)).probe(guarded)
        assert refused.value.hint.endswith(f"| ssh {guarded.host} gd2 peer join -")
    await (await site.peer(joinsecretfile=secret_file("a"))).probe(guarded)
    assert len(guarded.member.members()) == 2


@pytest.mark.parametrize(
    ("changed", "why"),
    [
        ({"peer_id": str(uuid.UUID(int=1))}, "check the address"),
        ({"pool_key": b"short"}, "lacks required fields"),
        ({"secret": b"short"}, "lacks required fields"),
        ({"seeds": []}, "lacks required fields"),
        ({"store": "etcd"}, "they must be the same"),
        ({"seeds": ["192.0.2.99:24008"]}, "cannot reach the pool"),
    ],
)
@virtual
async def test_an_unusable_invitation_changes_nothing(
    site: Site, changed: dict[str, Any], why: str
) -> None:
    founder, guest = await site.peer(), await site.peer()
    before = guest.pool.identity
    with pytest.raises(StepRefused, match=why):
        await invite(founder, guest, **changed)
    assert guest.pool.identity == before


@virtual
async def test_a_repeated_invitation_is_accepted_without_starting_again(site: Site) -> None:
    founder, guest = await site.peer(), await site.peer()
    await invite(founder, guest)
    member = guest.member
    await invite(founder, guest)
    assert guest.member is member and guest.pool.identity.role == "invited"
    assert "has not received the pool's state" in (await guest.recover("assess")).refusal


@virtual
async def test_of_two_simultaneous_invitations_only_one_is_accepted(site: Site) -> None:
    one, other, guest = await site.peer(), await site.peer(), await site.peer()
    outcomes = await asyncio.gather(
        invite(one, guest), invite(other, guest), return_exceptions=True
    )
    assert sorted(type(each).__name__ for each in outcomes) == ["NoneType", "StepRefused"]
    assert guest.pool.pool_id == (other if outcomes[0] else one).pool.pool_id


@virtual
async def test_the_pools_keys_go_only_to_the_daemon_that_was_probed(site: Site) -> None:
    founder, guest = await site.peer(), await site.peer()
    await founder.do(founder.parts.link.prober.find([guest.address]))
    await guest.restore({})
    with pytest.raises(StepFailed, match="failed while it was joining"):
        await invite(founder, guest)
    await guest.start()
    with pytest.raises(StepFailed, match="a different key"):
        await invite(founder, guest)
    assert guest.pool.identity.role == "founder"


@virtual
async def test_a_revocation_applies_only_to_the_invitation_that_it_names(site: Site) -> None:
    founder, guest = await site.peer(), await site.peer()
    await invite(founder, guest)
    invited = guest.pool.identity
    prober = founder.parts.link.prober
    await founder.do(prober.revoke(guest.address, guest.id, "another pool"))
    for method in (methods.JOIN_REVOKE, methods.PEER_DISMISS):
        revocation = methods.Revocation(founder.pool.pool_id, "another peer")
        await founder.do(founder.parts.link.connections.call(guest.address, method, revocation, 5))
    assert guest.pool.identity == invited
    await founder.do(prober.revoke(guest.address, guest.id, founder.pool.pool_id))
    assert guest.pool.identity.role == "founder" and guest.pool.pool_key != founder.pool.pool_key


@virtual
async def test_a_member_ignores_a_late_revocation_and_obeys_a_dismissal(site: Site) -> None:
    founder, member = await site.pool(2)
    joined = member.pool.identity
    prober = founder.parts.link.prober
    await founder.do(prober.revoke(member.address, member.id, founder.pool.pool_id))
    await founder.do(prober.dismiss(member.address, member.id, "another pool"))
    assert member.pool.identity == joined
    await founder.do(prober.dismiss(member.address, member.id, founder.pool.pool_id))
    assert member.id != joined.peer_id


@virtual
async def test_a_peer_that_does_not_catch_up_is_reported(site: Site) -> None:
    founder, member = await site.pool(2)
    wait_for = founder.parts.link.prober.wait_for
    revision = founder.pool.store.revision
    await founder.do(wait_for(member.address, member.id, revision, 3))
    with pytest.raises(StepFailed, match=f"it has revision {revision} of"):
        await founder.do(wait_for(member.address, member.id, revision + 1, 3))
    await member.stop()
    with pytest.raises(StepFailed, match="did not catch up"):
        await founder.do(wait_for(member.address, member.id, revision, 3))


@pytest.mark.parametrize("has_volume", [False, True])
@virtual
async def test_a_cloned_machine_takes_a_new_id_unless_it_has_volumes(
    site: Site, has_volume: bool
) -> None:
    original, clone = await site.peer(), site.machine()
    if has_volume:
        await add_volume(original)
    await clone.restore(original.backup())
    await clone.start()
    if has_volume:
        with pytest.raises(CommandError, match="cannot take a new id"):
            await original.probe(clone)
        assert clone.id == original.id
    else:
        await original.probe(clone)
        assert clone.id != original.id and original.member.members() == {original.id, clone.id}


@virtual
async def test_a_daemon_that_changes_its_id_during_a_probe_is_asked_again(site: Site) -> None:
    founder, guest = await site.peer(), await site.peer()
    prober = founder.parts.link.prober
    dial = prober._dial

    async def dial_before_the_change(address: str, timeout_s: float) -> Any:
        prober._dial = dial
        connection = await dial(address, timeout_s)
        await guest.do(guest.parts.probed.reset_id())
        return connection

    prober._dial = dial_before_the_change
    found = await founder.do(prober.find([guest.address]))
    assert (found.id, found.tls_key) == (guest.id, guest.pool.tls.key)
    reply, key = await founder.do(prober.ask(guest.host, guest.config.peer_port, 5))
    assert (reply.peer_id, key) == (found.id, found.tls_key)

    await founder.do(prober.renew(msgspec.structs.replace(found, id="another peer")))
    assert guest.id == found.id
    await asyncio.sleep(1)
    assert not guest.parts.link.rpc.connections


@virtual
async def test_a_peer_with_another_kind_of_store_is_refused(site: Site) -> None:
    founder, guest = await site.peer(), await site.peer()
    founder.parts.link.prober._store = "etcd"
    with pytest.raises(CommandError, match="keeps its state in raft"):
        await founder.probe(guest)


@virtual
async def test_an_id_is_reset_only_on_an_unused_peer(site: Site) -> None:
    peer = await site.peer()
    first_id = peer.id
    assert await peer.do(peer.parts.probed.reset_id()) == ""
    second_id = peer.id
    await add_volume(peer)
    assert "it has volumes" in await peer.do(peer.parts.probed.reset_id())
    assert first_id != second_id == peer.id


@virtual
async def test_a_probe_tries_each_address_and_says_why_none_answers(site: Site) -> None:
    founder, guest, silent = await site.peer(), await site.peer(), await site.peer()
    silent.isolate()
    find = founder.parts.link.prober.find
    failing = ["unknown", "192.0.2.99", silent.host]
    with pytest.raises(CommandError, match=r"cannot be resolved.*refused.*no connection within"):
        await founder.do(find(failing))
    assert (await founder.do(find([*failing, guest.host]))).id == guest.id
    with pytest.raises(CommandError) as failed:
        await founder.do(find([f"{guest.host}:24007"]))
    assert "that is the client port" in failed.value.hint
    with pytest.raises(Refused):
        await founder.do(find([guest.host, "no address"]))


@pytest.mark.parametrize(
    "text", ["", ":24008", "a b", "a:0", "a:65536", "a:x", "a:", "[::1]:-1", "a" * 256, "1.2.3"]
)
def test_a_malformed_address_is_refused(text: str) -> None:
    with pytest.raises(Refused) as refused:
        parse_address(text)
    assert refused.value.code == "bad-address"


@virtual
async def test_a_pool_of_an_unsupported_release_gets_no_new_peer(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    founder, guest = await site.peer(), await site.peer()
    monkeypatch.setattr("gd2raft.peers.joining.probed.OLDEST_LEVEL", 1_000_000)
    with pytest.raises(CommandError, match="Upgrade the pool first"):
        await founder.probe(guest)
    with pytest.raises(StepRefused, match="Upgrade the pool first"):
        await invite(founder, guest)
    assert guest.pool.identity.role == "founder"


@virtual
async def test_a_stranger_cannot_make_a_clone_take_a_new_id(site: Site) -> None:
    original, clone = await site.peer(joinsecretfile=""), site.machine(joinsecretfile="")
    await clone.restore(original.backup())
    await clone.start()
    with pytest.raises(CommandError, match="share no join secret"):
        await original.probe(clone)
    prober = original.parts.link.prober
    found = await original.do(prober.find([clone.address]))
    with pytest.raises(CommandError, match="cannot take a new id"):
        await original.do(prober.renew(msgspec.structs.replace(found, refusal_kind="")))
    assert clone.id == original.id
