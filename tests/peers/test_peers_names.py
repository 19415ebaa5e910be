"""Name lookups have a timeout, and successful results are cached."""

from __future__ import annotations

import asyncio
import threading

import pytest

from gd2raft.peers import names as module
from gd2raft.peers.names import Names

pytestmark = pytest.mark.fast


def test_the_last_dns_result_is_used_while_dns_is_silent_or_finds_nothing(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def run() -> None:
        monkeypatch.setattr(module, "LOOKUP_S", 0.05)
        answers: dict[str, tuple[str, ...]] = {"files": ("10.0.0.1",)}
        silent = threading.Event()
        hangs = False

        def lookup(host: str) -> tuple[str, ...]:
            if hangs:
                silent.wait(10)
            return answers.get(host, ())

        names = Names(lookup)
        try:
            assert await names.addresses(["Files.", "outsider", "10.0.0.9"]) == {
                "files": ("10.0.0.1",)
            }
            answers.clear()
            assert await names.addresses(["files"]) == {"files": ("10.0.0.1",)}
            hangs = True
            assert await names.addresses(["files", "outsider"]) == {"files": ("10.0.0.1",)}
        finally:
            silent.set()
            await names.close()

    asyncio.run(run())


def test_a_machine_reports_its_host_name_and_no_address_that_others_share() -> None:
    async def run() -> None:
        names = Names()
        assert await names.look()
        assert not {"127.0.0.1", "::1", "localhost"} & set(names.own)
        assert not await names.look()
        await names.close()

    asyncio.run(run())
