"""Shared helpers for the tests of the etcd store: an open store, a commit and a deadline."""

import asyncio
import functools
import uuid
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import asynccontextmanager
from typing import Any

from gd2raft.core.kv import Commit, Expect, Put
from gd2raft.store.etcd.store import EtcdStore, Links, Settings, endpoints

T = 20.0


def awaited(test: Callable[..., Coroutine[Any, Any, None]]) -> Callable[..., None]:
    @functools.wraps(test)
    def run(**fixtures: Any) -> None:
        asyncio.run(test(**fixtures))

    return run


@asynccontextmanager
async def opened(
    urls: list[str], pool: str, peer: str = "a", **links: Callable[..., object]
) -> AsyncIterator[EtcdStore]:
    settings = Settings(endpoints=endpoints(urls))
    store = await EtcdStore.open(peer, pool, settings, Links(**links), create=peer == "a")  # type: ignore[arg-type]
    try:
        yield store
    finally:
        await store.close()


def one(key: str, value: bytes = b"v", *expect: Expect) -> Commit:
    return Commit(expect, (Put(key, value),))


def new_pool() -> str:
    return str(uuid.uuid4())
