"""The daemon's part in moving a glusterd peer into the pool.

The arriving peer presents a token to a peer that has already been taken over, and receives the
pool's keys over TLS. The token has the same format as that of `gd2 peer invite`. Its invitation is
a file on the peer that printed it, because at that time no daemon may be running or the pool may
have no quorum. It admits only peers of the cluster that have the same volumes, including their
passwords.

Once its daemon runs, the arriving peer records in the pool that it runs gd2raft, along with the
data that only it can see.
"""

import asyncio
import contextlib
import hmac
import os
import time
from collections.abc import Mapping
from pathlib import Path

import msgspec
import structlog

from gd2raft.core import model
from gd2raft.core.glusterd import glusterd_versions, takeover
from gd2raft.core.kv import Commit, Expect, Put
from gd2raft.core.security import invitations
from gd2raft.core.security.invitations import Invitation
from gd2raft.peers.membership.pool_membership import PoolMembership
from gd2raft.process.disk_calls import DISKS
from gd2raft.rpc import methods
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.errors import RpcRefusal
from gd2raft.store.interface import Store, StoreError

INVITATION = "takeover-invitation.json"
RECORDS = "takeover-records.json"
"""The file of encoded records that only this peer knows: quota limits, rebalance counts, versions.
"""
NEW_TOKEN = "run `gd2 takeover run` on a peer that has been taken over to print a new token"
RETRY_S, TELL_S = 1.0, 10.0

log = structlog.get_logger("takeover")


def invitation(state: Path) -> Invitation | None:
    """Return the invitation for the token that this peer printed last, if any."""
    try:
        return model.load(INVITATION, (state / INVITATION).read_bytes(), Invitation)
    except OSError, model.BadRecord:
        return None


class Arrivals:
    """Admits glusterd peers that present a takeover token."""

    def __init__(self, state: Path, pool: PoolMembership) -> None:
        self._state = state
        self._pool = pool

    def secret_of(self, key_id: bytes) -> bytes | None:
        found = self._invitation(key_id)
        return bytes.fromhex(found.secret) if found is not None else None

    def _invitation(self, key_id: bytes) -> Invitation | None:
        found = invitation(self._state)
        return found if found and invitations.id_of(bytes.fromhex(found.secret)) == key_id else None

    async def on_token(
        self, connection: Connection, shown: methods.TakeoverShown
    ) -> methods.Invitation:
        """Check a takeover token and return the pool's keys.

        This peer's own `gd2 takeover run` also calls this, to wait for `tell`. It receives no keys.
        """
        found = self._invitation(bytes.fromhex(connection.token))
        if found is None or not connection.link.tls:
            raise RpcRefusal("unknown-token", f"this is not a valid takeover token; {NEW_TOKEN}")
        if time.time() > found.until:
            raise RpcRefusal("token-ended", f"the token has expired; {NEW_TOKEN}")
        identity, secret = self._pool.identity, self._pool.secret
        peer_id = connection.peer.peer_id
        with contextlib.suppress(TimeoutError, StoreError):  # Without a quorum, this is done later.
            async with asyncio.timeout(TELL_S):
                # It may have just joined.
                await self._pool.store.wait_revision(1, timeout_s=TELL_S)
                if peer_id == identity.peer_id:
                    await tell(self._state, self._pool.store, peer_id)
        if peer_id == identity.peer_id:
            return methods.Invitation(identity.pool_id, b"", b"", [], "", peer_id)
        peer = self._admitted(peer_id, shown.digest)
        own = self._pool.view().peer(identity.peer_id)
        log.info("sending the pool's keys to a glusterd peer", peer=peer_id, at=connection.remote)
        return methods.Invitation(
            identity.pool_id,
            identity.key(),
            secret.encode(),
            [self._pool.address_of(identity.peer_id)],
            peer.addresses[0],
            peer_id,
            seed_keys=[own.tls_key] if own and own.tls_key else [],
        )

    def _admitted(self, peer_id: str, digest: str) -> model.Peer:
        view = self._pool.view()
        going, peer = takeover.of(view.reader), view.peer(peer_id)
        if going is None or peer is None:
            raise RpcRefusal(
                "no-peer",
                f"{peer_id} is not a peer of the cluster that is being taken over; check "
                "`gluster pool list` on that cluster",
            )
        # A peer that returned to glusterd while there was no quorum is not listed in `glusterds`.
        if peer_id not in going.glusterds and peer_id in self._pool.online():
            raise RpcRefusal(
                "token-used", f"peer {peer.name} already runs gd2raft, so it needs no takeover"
            )
        accepted = (takeover.digest(view), takeover.digest(view, takeover.NOT_IN_11))
        if not any(hmac.compare_digest(digest.encode(), each.encode()) for each in accepted):
            raise RpcRefusal(
                "differs",
                "the volumes, global options or peers of this glusterd differ from those of the "
                "peers that were taken over. Compare the output of `gluster volume info`, "
                "`volume get all all` and `pool list` on both sides. Then revert the change on "
                "this peer, or run `gd2 takeover undo` on the others",
            )
        return peer


async def tell(state: Path, store: Store, peer_id: str) -> None:
    """Record in the pool that this peer now runs gd2raft, retrying until that is committed."""
    while (found := takeover.of(store)) is not None and peer_id in found.glusterds:
        own = await asyncio.to_thread(_records, state)
        try:
            await store.commit(await _arrival(store, peer_id, own), timeout_s=TELL_S)
            log.info(
                "this peer was taken over from glusterd", glusterds_left=len(found.glusterds) - 1
            )
        except StoreError as error:
            log.info(
                "could not record this peer's takeover in the pool, trying again", why=str(error)
            )
            await asyncio.sleep(RETRY_S)


def _records(state: Path) -> dict[str, bytes]:
    path = state / RECORDS
    data = path.read_bytes() if path.exists() else b"{}"
    return msgspec.json.decode(data, type=dict[str, bytes])


async def _arrival(store: Store, peer_id: str, own: Mapping[str, bytes]) -> Commit:
    if (item := store.get(takeover.KEY)) is None:
        return Commit()
    found = model.load(takeover.KEY, item.value, takeover.Takeover)
    left = tuple(p for p in found.glusterds if p != peer_id)
    now = takeover.Takeover(glusterds=left, unchanged=found.unchanged and bool(left))
    expect = [Expect(takeover.KEY, item.modified)]
    puts = {takeover.KEY: model.dump(now, item.value)}
    for key, value in own.items():
        if key == glusterd_versions.KEY:
            versions = model.load(key, value, glusterd_versions.Versions)
            puts[key] = model.dump(glusterd_versions.newest(store, versions))
        elif found.unchanged and (not key.startswith(model.QUOTAS) or store.get(key) is None):
            puts[key] = value
    for key, claim in store.list(model.brick_prefix(peer_id)):
        old = model.load(key, claim.value, model.BrickClaim)
        path = key.removeprefix(model.brick_prefix(peer_id))
        if (seen := await DISKS.run(path, _seen, old, path)) != old:
            expect.append(Expect(key, claim.modified))
            puts[key] = model.dump(seen, claim.value)
    puts |= {guard: b"1" for key in puts if (guard := model.guard_of(key)) is not None}
    return Commit(tuple(expect), tuple(Put(key, value) for key, value in puts.items()))


def _seen(claim: model.BrickClaim, path: str) -> model.BrickClaim:
    """Add the brick's file system id and inode to the claim, if the brick is accessible."""
    try:
        return msgspec.structs.replace(
            claim, fsid=os.statvfs(path).f_fsid, inode=os.stat(path).st_ino
        )
    except OSError:
        return claim
