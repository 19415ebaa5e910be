"""The certificates of this peer's bricks and services, for volumes that use the pool's TLS.

There are three files in the directory `tls/volumes/AUTHORITY` of the state directory, with the
names that GlusterFS expects. The certificates never expire. They are rewritten in place when the
authority changes (see core/security/volume_authority.py).
"""

import asyncio
import hashlib
import secrets
from pathlib import Path
from typing import Protocol

from gd2raft.certificates.issuing import CannotIssue, issue
from gd2raft.certificates.orders import Issued, Order
from gd2raft.core.security import volume_authority
from gd2raft.core.security.volume_authority import Authority
from gd2raft.durable_files import write_durably
from gd2raft.membership import Membership
from gd2raft.process.disk_calls import DISKS, Budget

DIRECTORY = Path("tls") / "volumes"
WRITES = Budget("writes of certificates", 1)
"""A write whose caller was cancelled must end before the next begins, or the files would differ."""
MADE_FOR = "made-for"


def directory_of(state: Path, authority: str) -> Path:
    return state / DIRECTORY / authority


class Member(Membership, Protocol):
    @property
    def pool_id(self) -> str: ...

    @property
    def pool_key(self) -> str: ...


class VolumeTls:
    def __init__(self, state: Path, member: Member) -> None:
        self._state = state
        self._member = member
        self._lock = asyncio.Lock()

    async def for_client(self, name: str, authority: Authority) -> tuple[Issued, str]:
        """Return a client's three files, and its issuer for the pool to record.

        Raises CannotIssue.
        """
        issuer = self._order(authority, secrets.token_hex(32))
        own = await issue(issuer._replace(name=name))
        above = self._order(authority, authority.for_clients[0])
        link = await issue(above._replace(successor=issuer.secrets))
        return Issued(own.key, own.certificate + link.certificate, link.authority), own.authority

    def has(self, name: str) -> bool:
        return directory_of(self._state, name).exists()

    async def ready(self, name: str) -> None:
        """Update this authority's files to match the state. Raises CannotIssue or OSError."""
        place = directory_of(self._state, name)
        async with self._lock:
            authority = volume_authority.find(view := self._member.view())
            if authority is None or authority.name != name:
                authority = Authority(name=name)
            issuers = ""
            if authority.signer != authority.root:
                known = volume_authority.clients(view, authority, authority.generation)
                issuers = "".join(client.issuer for client in known.values())
            wanted = f"{authority.root} {authority.signer} {issuers}"
            digest = hashlib.sha256(wanted.encode()).hexdigest()
            never_changed = not authority.signer and (place / "glusterfs.ca").exists()
            if not never_changed and _text(place / MADE_FOR) != digest:
                await self._write(place, authority, issuers)
                await DISKS.run(
                    place, write_durably, place / MADE_FOR, digest.encode(), budget=WRITES
                )

    async def _write(self, place: Path, authority: Authority, issuers: str) -> None:
        """Write the three files. The key is kept, so that it always matches the certificate."""
        signer = self._order(authority, authority.signer)
        own = await issue(signer._replace(key=_text(place / "glusterfs.key")))
        shown, trusted = own.certificate, own.authority + issuers
        if authority.signer != authority.root:
            root = self._order(authority, authority.root)
            link = await issue(root._replace(successor=signer.secrets))
            shown += link.certificate
            if not authority.root:
                _check_same_root(place, link.authority)
                trusted += link.authority
        await DISKS.run(place, _save, place, own.key, shown, trusted, budget=WRITES)

    def _order(self, authority: Authority, secret: str) -> Order:
        member = self._member
        keys = (secret,) if secret else (member.pool_key, f"volumes {authority.name}")
        return Order(authority.pool or member.pool_id, "services", keys, member.peer_id)


def _check_same_root(place: Path, root: str) -> None:
    if (trusted := _text(place / "glusterfs.ca")) and root not in trusted:
        raise CannotIssue(
            f"the files in {place} date from before the pool was recovered and are kept until you "
            "run `gd2 client rekey commit`; the clients' new files work only after that"
        )


def _save(place: Path, key: str, shown: str, trusted: str) -> None:
    place.mkdir(mode=0o700, parents=True, exist_ok=True)
    write_durably(place / "glusterfs.key", key.encode())
    write_durably(place / "glusterfs.pem", shown.encode(), 0o644)
    write_durably(place / "glusterfs.ca", trusted.encode(), 0o644)


def _text(path: Path) -> str:
    return path.read_text() if path.exists() else ""
