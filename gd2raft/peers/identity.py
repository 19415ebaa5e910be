"""Stores this peer's identity and the pool that it belongs to.

`peer.json` (mode 0600) holds the identity, and `auth` holds the REST secret. A peer changes pools
only by replacing `peer.json` atomically. Each pool's log is in raft/POOL-ID, so a crash while
joining or leaving leaves the peer in one pool or the other, never in a mixture of both.
"""

import contextlib
import hashlib
import os
import secrets
import shutil
import stat
import time
import uuid
from collections.abc import Iterable
from pathlib import Path

import msgspec
import structlog

from gd2raft.core.pool.lost_state import BEGIN_ANEW
from gd2raft.durable_files import write_durably

FILE = "peer.json"
AUTH = "auth"
ARCHIVE = "left"
SECRET_DIGITS = 64
OTHERS = stat.S_IROTH | stat.S_IWOTH

log = structlog.get_logger("identity")


class IdentityError(Exception):
    """The identity cannot be read or written. The message names the file and the remedy."""


class Former(msgspec.Struct, frozen=True, kw_only=True):
    """A pool that this pool was recovered from. Its key is used to notify its remaining peers."""

    pool_id: str
    pool_key: str  # hex


class Identity(msgspec.Struct, frozen=True, kw_only=True):
    """The contents of `peer.json`.

    `role` is "founder" (created this pool), "invited" (asked to join, but has not yet seen its own
    record) or "member".
    """

    peer_id: str
    pool_id: str
    pool_key: str  # hex
    role: str
    seeds: tuple[str, ...] = ()  # HOST:PORT of the members to contact first.
    address: str = ""  # This peer's address as recorded in the pool.
    # The log index at which this peer first saw its own record, or 0 if it has not yet.
    joined_index: int = 0
    # Omitted from the file if empty.
    former: tuple[Former, ...] | msgspec.UnsetType = msgspec.UNSET
    # Public key digests of the members to contact first.
    seed_keys: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    checksum: str = ""  # Checksum of the other fields.

    def key(self) -> bytes:
        return bytes.fromhex(self.pool_key)

    def is_ours(self, pool_id: str) -> bool:
        """Return whether `pool_id` is this pool or one that this pool was recovered from."""
        former = () if self.former is msgspec.UNSET else self.former
        return pool_id == self.pool_id or any(pool.pool_id == pool_id for pool in former)


def new_identity() -> Identity:
    return Identity(
        peer_id=str(uuid.uuid4()),
        pool_id=str(uuid.uuid4()),
        pool_key=secrets.token_hex(32),
        role="founder",
    )


def load(directory: Path) -> Identity | None:
    """Return the identity stored in `directory`, or None if there is none. Raises IdentityError."""
    path = directory / FILE
    try:
        data = path.read_bytes()
    except FileNotFoundError:
        return None
    except OSError as error:
        raise IdentityError(
            f"cannot read {path}: {error.strerror}; check the file's permissions and its disk"
        ) from error
    try:
        identity = msgspec.json.decode(data, type=Identity)
        uuid.UUID(identity.peer_id)
        uuid.UUID(identity.pool_id)
        identity.key()
    except (msgspec.MsgspecError, ValueError) as error:
        raise IdentityError(damaged(path, str(error))) from error
    if identity.checksum != _checksum(identity):
        raise IdentityError(damaged(path, "its checksum is wrong"))
    return identity


def damaged(path: Path, why: str) -> str:
    return f"{path} is damaged ({why}). Restore the file from a backup, or {BEGIN_ANEW}"


def _checksum(identity: Identity) -> str:
    text = msgspec.json.encode(
        msgspec.structs.replace(identity, checksum=""), order="deterministic"
    )
    return hashlib.sha256(text).hexdigest()[:16]


def save(directory: Path, identity: Identity) -> Identity:
    """Write the identity durably and return it with its checksum. Raises IdentityError."""
    sealed = msgspec.structs.replace(identity, checksum=_checksum(identity))
    _write_line(directory / FILE, msgspec.json.format(msgspec.json.encode(sealed), indent=1))
    return sealed


def load_secret(directory: Path, *, first_start: bool) -> str:
    """Return the REST secret, creating it on the first start. Raises IdentityError."""
    path = directory / AUTH
    try:
        text = path.read_text(errors="replace").strip()
    except FileNotFoundError:
        if first_start:
            return new_secret(directory)
        raise IdentityError(
            f"{path} is missing. All peers of a pool share this secret, so copy the file from "
            "another peer. In a single-peer pool, write any 64 hexadecimal digits to it (openssl "
            f"rand -hex 32). If {FILE} is lost too: {BEGIN_ANEW}"
        ) from None
    except OSError as error:
        raise IdentityError(
            f"cannot read {path}: {error.strerror}; check the file's permissions and its disk"
        ) from error
    if len(text) != SECRET_DIGITS or not all(c in "0123456789abcdef" for c in text):
        raise IdentityError(
            f"{path} is damaged: it should hold a secret of {SECRET_DIGITS} hexadecimal digits. "
            "Copy the file from another peer of the pool. In a single-peer pool, generate a new "
            "secret (openssl rand -hex 32)"
        )
    return text


def warn_if_open(paths: Iterable[Path]) -> None:
    """Log a warning for each secret file that every local user can read or write."""
    for path in paths:
        with contextlib.suppress(OSError):
            mode = stat.S_IMODE(path.stat().st_mode)
            if mode & OTHERS:
                log.warning(
                    f"{path} holds a secret and is open to every user of this machine (mode "
                    f"{mode:o}). Anyone who has read it can control the pool. Run: chmod 600 "
                    f"{path}"
                )


def new_secret(directory: Path) -> str:
    secret = secrets.token_hex(32)
    save_secret(directory, secret)
    return secret


def save_secret(directory: Path, secret: str) -> None:
    _write_line(directory / AUTH, secret.encode())


def _write_line(path: Path, data: bytes) -> None:
    try:
        write_durably(path, data + b"\n")
    except OSError as error:
        raise IdentityError(
            f"cannot write {path}: {error.strerror}; check whether the disk is full"
        ) from error


def raft_folder(directory: Path, pool_id: str) -> Path:
    return directory / "raft" / pool_id


def archive_log(state: Path, pool_id: str, made: list[Path]) -> None:
    """Archive a pool's log as hard links, and add the new directory to `made`.

    The next start removes the logs of all pools that this peer has left.
    """
    source = raft_folder(state, pool_id)
    if not source.is_dir():
        return
    target = state / ARCHIVE / f"{pool_id}-{time.strftime('%Y%m%d-%H%M%S')}"
    if not target.exists():
        made.append(target)
    target.mkdir(parents=True, exist_ok=True, mode=0o700)
    for entry in source.iterdir():
        if entry.is_file():
            with contextlib.suppress(FileExistsError):
                os.link(entry, target / entry.name)


def forget_other_pools(directory: Path, pool_id: str) -> None:
    """Remove the logs of pools that this peer left."""
    with contextlib.suppress(FileNotFoundError):
        for entry in os.scandir(directory / "raft"):
            if entry.is_dir(follow_symlinks=False) and entry.name != pool_id:
                log.info("removing the stored log of a pool that this peer left", pool=entry.name)
                shutil.rmtree(entry.path, ignore_errors=True)
