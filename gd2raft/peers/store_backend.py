"""Handles the configured store backend: opens a pool in etcd and checks whether this peer can join
a pool.

peers/pool_switch.py opens the Raft store, because it has the network transport. The etcd modules
are imported only when they are used.
"""

import asyncio
import contextlib
import shlex
import ssl
from collections.abc import Callable
from pathlib import Path
from typing import Protocol

import structlog

from gd2raft import tls_clients
from gd2raft.config import Config
from gd2raft.core import model
from gd2raft.core.monitoring.pool.codes import ETCD_FULL, ETCD_NOT_COMPACTED
from gd2raft.peers.identity import Identity
from gd2raft.rpc import methods
from gd2raft.store.interface import Store, StoreError
from gd2raft.store.raft.disk import RealDisk
lazy from gd2raft.store.etcd.gateway import BadEndpoint
lazy from gd2raft.store.etcd.store import EtcdStore, Links, Settings, endpoints, holds


class PoolStore(Store, Protocol):
    """The store interface that a member needs, for either backend."""

    @property
    def last_applied(self) -> tuple[int, int]:
        """Return (position, term). The position grows with every change that this peer sees."""
        ...

    async def transfer_leadership(self, to: str) -> None: ...

    async def close(self) -> None: ...


MARK = "in-etcd"
"""A marker file in a pool's log directory which shows that the pool is in etcd and has no log."""
OURS = (MARK, "lock", "copy", "copy.tmp")
"""The files that a pool in etcd keeps in that directory."""
NO_MOVE = (
    "A pool cannot be moved between stores. Restore the previous `store` setting, or give this "
    "peer a new localstatedir and add it to a pool again"
)

log = structlog.get_logger("stores")


def check_directory(directory: Path, store: str) -> None:
    """Raise StoreError if the pool in this log directory uses a backend other than `store`."""
    in_etcd = (directory / MARK).exists()
    if store == "raft" and in_etcd:
        raise StoreError(
            f'{directory}: this peer\'s pool is kept in etcd, and the configuration says store = "raft". {NO_MOVE}'
        )
    if (
        store == "etcd"
        and not in_etcd
        and any(path.name not in OURS for path in directory.glob("*"))
    ):
        raise StoreError(
            f'{directory}: this peer\'s pool is kept in a Raft log, and the configuration says store = "etcd". {NO_MOVE}'
        )


async def open_etcd(
    config: Config,
    identity: Identity,
    directory: Path,
    *,
    on_change: Callable[[], None],
    on_fatal: Callable[[Exception], None],
) -> EtcdStore:
    """Open this identity's pool in etcd, creating it on the founder's first start.

    Raises StoreError.
    """
    key, mark = model.peer_key(identity.peer_id), directory / MARK
    links = Links(
        may_lead=lambda store: store.get(key) is not None, on_change=on_change, on_fatal=on_fatal
    )
    create = identity.role == "founder" and not mark.exists()
    store = await EtcdStore.open(
        identity.peer_id,
        identity.pool_id,
        settings(config),
        links,
        create=create,
        tls=await asyncio.to_thread(tls, config),
        disk=RealDisk(directory),
    )
    mark.touch()
    return store


def settings(config: Config) -> Settings:
    """Return the etcd settings from the configuration. Raises StoreError."""
    try:
        found = endpoints(
            [text.strip() for text in config.etcdendpoints.split(",") if text.strip()]
        )
    except BadEndpoint as error:
        raise StoreError(f"the setting etcdendpoints is not valid: {error}") from error
    return Settings(endpoints=found, prefix=config.etcdprefix)


def tls(config: Config) -> ssl.SSLContext | None:
    """Return the TLS context for etcd, or None if no endpoint uses HTTPS. Raises StoreError."""
    if "https://" not in config.etcdendpoints:
        return None
    try:
        context = tls_clients.verifying_context(cafile=config.etcdcafile or None)
        if config.etcdcertfile:
            context.load_cert_chain(config.etcdcertfile, config.etcdkeyfile)
    except OSError as error:  # This includes SSLError.
        names = " ".join(
            name for name in (config.etcdcafile, config.etcdcertfile, config.etcdkeyfile) if name
        )
        raise StoreError(
            f"cannot load the certificates for etcd ({names}): {error.strerror or error}; check "
            "etcdcafile, etcdcertfile and etcdkeyfile in the configuration"
        ) from error
    return context


async def unfit(config: Config, invitation: methods.Invitation) -> str:
    """Return why this peer's store prevents it from joining the inviting pool, or ""."""
    if invitation.store != config.store:
        return (
            f"it is configured with store = {config.store}, but the pool uses store = "
            f"{invitation.store}; they must be the same"
        )
    if config.store != "etcd":
        return ""
    try:
        there = await holds(invitation.pool_id, settings(config), tls(config))
    except StoreError as error:
        return str(error)
    return (
        ""
        if there
        else f"its etcd ({config.etcdendpoints}) does not hold that pool; check that etcdendpoints "
        "and etcdprefix match those of the pool"
    )


async def etcd_notices(store: PoolStore) -> list[methods.Notice]:
    """Return health notices about the etcd cluster behind this store."""
    if not isinstance(store, EtcdStore):
        return []
    if await store.is_full():
        return [methods.Notice(ETCD_FULL.name, "", "etcd's database is full")]
    if await store.lacks_compaction():
        what = "etcd's history is not being compacted, so its database will fill up"
        return [methods.Notice(ETCD_NOT_COMPACTED.name, "", what)]
    return []


async def forget(store: PoolStore, directory: Path) -> None:
    """Delete a pool from etcd after its only peer has left. The store must be closed."""
    if not (directory / MARK).exists():
        return
    assert isinstance(store, EtcdStore)
    with contextlib.suppress(StoreError):
        await store.destroy()
        log.info("removed the pool from etcd because its last peer left", pool=store.pool)


def snapshot_command(config: Config) -> str:
    """Return the etcdctl command that backs up this pool's etcd. It allows only one endpoint."""
    options = {
        "endpoints": config.etcdendpoints.strip(", ").partition(",")[0].strip(),
        "cacert": config.etcdcafile,
        "cert": config.etcdcertfile,
        "key": config.etcdkeyfile,
    }
    given = (f"--{name}={value}" for name, value in options.items() if value)
    return shlex.join(("etcdctl", *given, "snapshot", "save", "FILE"))
