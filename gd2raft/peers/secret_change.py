"""Rotates the pool's REST secret after a peer has left, without making any command fail.

A peer accepts the new secret as soon as it learns of it. It writes the secret to the `auth` file
shortly afterwards, when the other peers have learned of it too, and accepts the old secret for a
few more seconds. See also core/security/secret_rotation.py.
"""

import asyncio
import secrets
from collections.abc import Callable, Coroutine, Sequence
from typing import Any

import structlog

from gd2raft.certificates.issuing import CannotIssue, issue
from gd2raft.certificates.orders import Order
from gd2raft.core.kv import ABSENT, Commit, Event, Expect, Put
from gd2raft.core.model import dump, load
from gd2raft.core.security import secret_rotation, volume_authority
from gd2raft.peers.identity import IdentityError
from gd2raft.peers.membership.pool_membership import PoolMembership
from gd2raft.store.interface import StoreError
from gd2raft.tasks import loop_time

SPREADS_S = 2.0
OLD_TAKEN_S = 5.0
RETRY_S = 1.0
POSTPONED_S = 60.0
"""How long a postponed rotation waits for the next peer of a zone to leave."""
COMMIT_TIMEOUT_S = 5.0

log = structlog.get_logger("secret")


class SecretChange:
    """Applies secret rotations. `changed` is called to regenerate what derives from the secret."""

    def __init__(
        self,
        pool: PoolMembership,
        changed: Callable[[], None],
        spawn: Callable[[Coroutine[Any, Any, None]], None],
    ) -> None:
        self._pool = pool
        self._changed = changed
        self._spawn = spawn
        self._leading = False

    def on_events(self, events: Sequence[Event] | None) -> None:
        """Handle changes to secret_rotation.CHANGES and DUE. None means any may have changed."""
        pool = self._pool
        new = secret_rotation.latest(pool.view(), pool.secret)
        if new != pool.secret and new not in pool.other_secrets:
            pool.other_secrets = (*pool.other_secrets, new)
            self._spawn(self._take(new, pool.pool_id))
        if not self._leading and pool.view().reader.get(secret_rotation.DUE) is not None:
            self._leading = True
            self._spawn(self._change())

    async def _take(self, new: str, pool_id: str) -> None:
        await asyncio.sleep(SPREADS_S)
        pool = self._pool
        old = pool.secret
        if pool.pool_id != pool_id or secret_rotation.latest(pool.view(), old) != new:
            pool.other_secrets = tuple(s for s in pool.other_secrets if s != new)
            return  # This peer has left the pool, or a newer secret has arrived.
        pool.change_secret(new)
        log.info("the pool's secret has changed")
        try:
            await pool.save_secret()
        except IdentityError as error:
            log.error(
                "cannot save the pool's new secret, trying again; check the state disk "
                "(localstatedir)",
                why=str(error),
            )
            self._spawn(self._save_later(new))
        self._changed()
        await asyncio.sleep(OLD_TAKEN_S)
        pool.other_secrets = tuple(s for s in pool.other_secrets if s not in (old, new))

    async def _save_later(self, new: str) -> None:
        """Retry saving the secret. A daemon that restarts meanwhile derives it from the old one."""
        while self._pool.secret == new:
            try:
                await self._pool.save_secret()
            except IdentityError:
                await asyncio.sleep(RETRY_S)
            else:
                self._changed()  # The certificates are on the same disk, so retry them too.
                return

    async def _change(self) -> None:
        """Commit a due rotation if this peer is the leader, or else wait until it is done."""
        seen_revision = 0
        seen_at = 0.0
        try:
            while (item := self._pool.store.get(secret_rotation.DUE)) is not None:
                if item.modified != seen_revision:
                    seen_revision = item.modified
                    seen_at = loop_time()
                due = load(secret_rotation.DUE, item.value, secret_rotation.Due)
                is_early = due.postponed and loop_time() < seen_at + POSTPONED_S
                if self._pool.leads() and not is_early:
                    try:
                        await self._commit(item.modified)
                    except StoreError as error:
                        log.info("could not rotate the pool's secret, trying again", why=str(error))
                await asyncio.sleep(RETRY_S)
        finally:
            self._leading = False

    async def _commit(self, due: int) -> None:
        current = secret_rotation.latest(self._pool.view(), self._pool.secret)
        salt = secrets.token_hex(32)
        vouched = await self._vouch(current, secret_rotation.following(current, salt))
        change = secret_rotation.Change(salt=salt, certificate=vouched)
        put = [Put(secret_rotation.key_of(current), dump(change))]
        item = self._pool.store.get(key := volume_authority.KEY)
        if item is not None:
            authority = load(key, item.value, volume_authority.Authority)
            put.append(Put(key, dump(authority.after_detach(secrets.token_hex(32)), item.value)))
        expect = Expect(secret_rotation.DUE, due), Expect(key, item.modified if item else ABSENT)
        commit = Commit(expect, tuple(put), (secret_rotation.DUE,))
        await self._pool.store.commit(commit, timeout_s=COMMIT_TIMEOUT_S)

    async def _vouch(self, old: str, new: str) -> str:
        """Sign the new authority with the old one, so that HTTPS clients continue to trust it.

        Return "" if signing fails. The secret is rotated in either case.
        """
        pool_id, key = self._pool.pool_id, self._pool.pool_key
        try:
            issued = await issue(
                Order(pool_id, "services", (key, old), "", successor=(key, new), https=True)
            )
        except CannotIssue as error:
            log.warning(
                "could not cross-sign the new certificate authority; replace all copies of "
                "tls/services/ca.pem now",
                why=str(error),
            )
            return ""
        return issued.certificate
