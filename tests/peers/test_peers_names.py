"""Name lookups have a timeout, and successful results are cached."""

import asyncio
import threading
from unittest.mock import Mock

import pytest
from waiting import until

from gd2raft.peers import names as module
from gd2raft.peers.names import Names
from gd2raft.rpc.errors import DialFailed
from gd2raft.rpc.pool import ConnectionPool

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


def test_a_name_may_mean_its_addresses_or_any_while_dns_has_never_answered(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    answers = {"app": ("10.0.0.1",), "self": ("127.0.1.1",)}
    hanging = {"slow"}
    released = threading.Event()

    def lookup(host: str) -> tuple[str, ...]:
        if host in hanging:
            released.wait(60)
        return answers.get(host, ())

    async def run() -> None:
        names = Names(lookup)
        try:
            assert await names.may_mean(["gone", "App"], ["10.0.0.1"])
            assert await names.may_mean(["self"], ["127.0.0.1"])
            assert not await names.may_mean(["gone", "app", "self"], ["10.0.0.2"])
            hanging.add("app")
            async with asyncio.timeout(module.LOOKUP_S / 2):
                assert await names.may_mean(["slow", "app"], ["10.0.0.1"])
            monkeypatch.setattr(module, "LOOKUP_S", 0.05)
            assert not await names.may_mean(["app"], ["10.0.0.2"])
            assert await names.may_mean(["slow"], ["10.0.0.2"])
        finally:
            released.set()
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


def test_abandoned_dials_share_one_lookup_for_which_the_exit_does_not_wait() -> None:
    released = threading.Event()
    threads: list[threading.Thread] = []

    def lookup(host: str) -> tuple[str, ...]:
        threads.append(threading.current_thread())
        released.wait(60)
        return ()

    async def run() -> None:
        names = Names(lookup)
        connections = ConnectionPool(Mock(), {}, resolve=names.for_dial)
        for _ in range(5):
            with pytest.raises(DialFailed):
                await connections.dial("node2:24008", timeout_s=0.01)
        await until(lambda: threads)
        await names.close()

    try:
        asyncio.run(run())
        assert [thread.daemon for thread in threads] == [True]
    finally:
        released.set()
