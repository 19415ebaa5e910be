"""Guarantees of the etcd store beyond the suite: exactly once, fencing, limits and clear errors.

The tests are in one file because they share one etcd.
"""

import asyncio
import shutil
import signal
from collections.abc import Iterator
from pathlib import Path

import msgspec
import pytest

from gd2raft.core.kv import ABSENT, Commit, Expect, Put, TooLarge
from gd2raft.store.etcd.commits import SEALED, Commits, StoreFull
from gd2raft.store.etcd.errors import of_answer
from gd2raft.store.etcd.gateway import RANGE, REVOKE, TXN, BadEndpoint, Gateway
from gd2raft.store.etcd.layout import Layout
from gd2raft.store.etcd.messages import LeaseAnswer, RangeAnswer, TxnAnswer, delete, prefix_end, put
from gd2raft.store.etcd.store import EtcdStore, Links, Settings, endpoints
from gd2raft.store.interface import NoLeader, NoQuorum, OutcomeUnknown, StoreError
from gd2raft.store.raft.disk import RealDisk
from tests.store.etcd_kit import T, awaited, new_pool, one, opened
from tests.store.etcd_servers import EtcdServers, LossyProxy, etcd_servers
from tests.waiting import until

pytestmark = pytest.mark.system


@pytest.fixture(scope="module")
def etcd(tmp_path_factory: pytest.TempPathFactory) -> Iterator[EtcdServers]:
    """An etcd server that all tests in this module share and leave running."""
    with etcd_servers(tmp_path_factory.mktemp("etcd"), 1) as servers:
        yield servers


class Written(msgspec.Struct, frozen=True):
    key: bytes = b""
    version: int = 0


class AllWritten(msgspec.Struct, frozen=True):
    kvs: tuple[Written, ...] = ()


async def versions(store: EtcdStore) -> dict[str, int]:
    """Return etcd's write count of each key, which reveals a commit that was applied twice."""
    layout = store._layout
    found = await store._gateway.call(
        RANGE,
        {"key": layout.all_data, "range_end": prefix_end(layout.all_data)},
        AllWritten,
        timeout_s=T,
    )
    return {layout.key_of(kv.key) or "": kv.version for kv in found.kvs}


# exactly once


@awaited
async def test_commits_with_lost_responses_are_applied_exactly_once(etcd: EtcdServers) -> None:
    proxy = LossyProxy(etcd.addresses[0])
    async with opened([await proxy.open()], new_pool()) as store:
        await until(store.leads)
        for number in range(20):
            proxy.lose_answers = number % 3
            result = await store.commit(one("counter", b"%d" % number), timeout_s=T)
            item = store.get("counter")
            assert (
                result.outcome == "done"
                and item is not None
                and (item.value, item.modified) == (b"%d" % number, result.revision)
            )
        assert proxy.lost == sum(n % 3 for n in range(20)), "answers were lost"
        assert await versions(store) == {"counter": 20}
        await proxy.close()


@awaited
async def test_concurrent_commits_with_lost_responses_are_applied_exactly_once(
    etcd: EtcdServers,
) -> None:
    proxy = LossyProxy(etcd.addresses[0])
    async with opened([await proxy.open()], new_pool()) as store:
        await store.commit(one("first"), timeout_s=T)
        proxy.lose_answers = 30

        async def revision_of(key: str) -> int:
            """The lease's answers are lost too. NoLeader promises that nothing was changed."""
            async with asyncio.timeout(3 * T):
                while True:
                    try:
                        return (await store.commit(one(key), timeout_s=T)).revision
                    except NoLeader:
                        await asyncio.sleep(0.05)

        assert len({*await asyncio.gather(*(revision_of(f"k{n}") for n in range(100)))}) == 100
        assert set((await versions(store)).values()) == {1} and len(store.list("k")) == 100
        await proxy.close()


@awaited
async def test_a_late_duplicate_of_a_commit_changes_nothing(etcd: EtcdServers) -> None:
    async with opened(etcd.endpoints, new_pool()) as store:
        await store.commit(one("k", b"1"), timeout_s=T)
        session = store._commits._session
        assert session is not None
        copy = store._commits.request(session, session.sequence, one("k", b"1"), 0, 0)
        assert not (await store._commits.send(copy, T)).succeeded, "its answer is there"
        for _ in range(3):
            await store.commit(one("k", b"2"), timeout_s=T)
        assert session.acknowledged >= 1, "its answer was forgotten meanwhile"
        assert not (await store._commits.send(copy, T)).succeeded
        item = store.get("k")
        assert item is not None and item.value == b"2"


@awaited
async def test_results_stored_in_etcd_are_deleted_when_no_longer_needed(
    etcd: EtcdServers,
) -> None:
    async with opened(etcd.endpoints, new_pool()) as store:
        for number in range(30):
            await store.commit(one(f"k{number}"), timeout_s=T)
        prefix = store._layout.pool + b"answer/"
        left = await store._gateway.call(
            RANGE, {"key": prefix, "range_end": prefix_end(prefix)}, RangeAnswer, timeout_s=T
        )
        assert 1 <= len(left.kvs) <= 2


@awaited
async def test_a_commit_refused_after_a_lost_response_cannot_apply_later(
    etcd: EtcdServers,
) -> None:
    proxy = LossyProxy(etcd.addresses[0])
    # so that the lost response is the commit's
    async with opened([await proxy.open()], new_pool(), may_lead=lambda store: False) as store:
        await store.commit(one("k", b"other's"), timeout_s=T)
        proxy.lose_answers = 1
        commit = one("k", b"mine", Expect("k", ABSENT))
        assert (await store.commit(commit, timeout_s=T)).moved == ("k",)
        session = store._commits._session
        assert session is not None and proxy.lost == 1
        answer = await store._gateway.call(
            RANGE,
            {"key": store._layout.answer(session.id, session.sequence)},
            RangeAnswer,
            timeout_s=T,
        )
        assert [kv.value for kv in answer.kvs] == [SEALED]
        copy = store._commits.request(session, session.sequence, commit, 0, 0)
        await store.commit(Commit(delete=("k",)), timeout_s=T)
        assert not (await store._commits.send(copy, T)).succeeded, (
            "the key is absent now, as the copy expects"
        )
        assert store.get("k") is None
        await proxy.close()


@awaited
async def test_a_commit_without_a_response_has_an_unknown_outcome_and_the_next_one_succeeds(
    etcd: EtcdServers,
) -> None:
    proxy = LossyProxy(etcd.addresses[0])
    async with opened([await proxy.open()], new_pool()) as store:
        await store.commit(one("k", b"1"), timeout_s=T)
        proxy.lose_answers = 1000
        with pytest.raises(OutcomeUnknown, match="may or may not"):
            await store.commit(one("k", b"2"), timeout_s=0.6)
        proxy.lose_answers = 0
        assert (await store.commit(one("after"), timeout_s=T)).outcome == "done"
        await proxy.close()


@awaited
async def test_a_session_whose_keys_are_gone_from_etcd_is_replaced(etcd: EtcdServers) -> None:
    async with opened(etcd.endpoints, new_pool()) as store:
        await store.commit(one("k", b"1"), timeout_s=T)
        session = store._commits._session
        assert session is not None
        await store._gateway.call(
            TXN, {"success": [delete(store._layout.session(session.id))]}, TxnAnswer, timeout_s=T
        )
        assert (await store.commit(one("k", b"2"), timeout_s=T)).outcome == "done"
        assert store._commits._session is not session


# leadership


@awaited
async def test_when_the_leader_stops_another_peer_leads_at_once_in_a_later_term(
    etcd: EtcdServers,
) -> None:
    pool = new_pool()
    async with opened(etcd.endpoints, pool) as a:
        await until(a.leads)
        term = a.status().term
        async with opened(etcd.endpoints, pool, "b") as b:
            await a._election.close()
            await until(b.leads)
            assert b.status().term > term and not a.leads()
            await until(lambda: a.status().leader == "b")


@awaited
async def test_a_leader_whose_key_was_taken_commits_nothing(etcd: EtcdServers) -> None:
    async with opened(etcd.endpoints, new_pool()) as store:
        await until(store.leads)
        term = store.status().term
        stale = Commits(
            store._gateway,
            store._layout,
            fence=lambda: term,
            has_quorum=lambda: True,
            wait=store._wait_revision,
        )
        assert (await stale.commit(one("k", b"1"), T)).outcome == "done"
        await store._gateway.call(
            REVOKE, {"ID": store._mirror.leader.lease}, LeaseAnswer, timeout_s=T
        )
        with pytest.raises(NoLeader, match="is no longer the leader"):
            await stale.commit(one("k", b"2"), T)
        item = store.get("k")
        assert item is not None and item.value == b"1"
        await until(lambda: store.leads() and store.status().term > term)
        await stale.close()


@awaited
async def test_a_leader_that_cannot_renew_its_lease_steps_down_before_another_is_elected(
    etcd: EtcdServers,
) -> None:
    pool, proxy = new_pool(), LossyProxy(etcd.addresses[0])
    async with (
        opened([await proxy.open()], pool) as cut,
        opened(etcd.endpoints, pool, "b") as other,
    ):
        await until(lambda: cut.leads() or other.leads())
        if other.leads():
            await other._election.hand_over()
            await until(cut.leads)
            other._election._abstains_until = 0.0
        both = []
        await proxy.close()

        def led() -> bool:
            both.append(cut.leads() and other.leads())
            return other.leads()

        await until(led)
        assert not any(both) and not cut.leads()


@awaited
async def test_an_ineligible_peer_does_not_become_leader(etcd: EtcdServers) -> None:
    pool = new_pool()
    async with opened(
        etcd.endpoints, pool, may_lead=lambda store: store.get("peers/a") is not None
    ) as store:
        await store.commit(one("k"), timeout_s=T)
        await asyncio.sleep(1.0)
        assert not store.leads() and store.status().leader == ""
        await store.commit(one("peers/a"), timeout_s=T)
        await until(store.leads)


@awaited
async def test_a_leader_transfers_its_leadership(etcd: EtcdServers) -> None:
    pool = new_pool()
    async with opened(etcd.endpoints, pool) as a, opened(etcd.endpoints, pool, "b") as b:
        await until(lambda: a.leads() or b.leads())
        old, new = (a, b) if a.leads() else (b, a)
        await old.transfer_leadership(new._peer)
        await until(new.leads)
        assert not old.leads()


# the local copy on disk


@awaited
async def test_while_etcd_is_offline_a_store_starts_only_from_its_own_intact_local_copy(
    tmp_path: Path,
) -> None:
    pool, directory = new_pool(), tmp_path / "copy"
    with etcd_servers(tmp_path, 1) as etcd:
        settings = Settings(endpoints=endpoints(etcd.endpoints), open_timeout_s=1.0)
        store = await EtcdStore.open("a", pool, settings, create=True, disk=RealDisk(directory))
        done = await store.commit(one("k", b"1"), timeout_s=T)
        await store.close()
        etcd.kill(0)
        store = await EtcdStore.open("a", pool, settings, create=False, disk=RealDisk(directory))
        item = store.get("k")
        assert item is not None and (item.value, item.modified, store.revision) == (
            b"1",
            done.revision,
            done.revision,
        )
        assert not store.status().quorum and not store.leads()
        with pytest.raises(NoQuorum):
            await store.commit(one("k", b"2"), timeout_s=T)
        etcd.start(0)
        await until(lambda: store.status().quorum)
        watch = store.watch()
        last = await store.commit(one("k", b"3"), timeout_s=T)
        assert [event.revision for event in await asyncio.wait_for(anext(watch), T)] == [
            last.revision
        ], "it continues from the copy"
        await store.close()
        etcd.kill(0)
        with pytest.raises(StoreError, match="no usable answer"):
            await EtcdStore.open("a", new_pool(), settings, create=False, disk=RealDisk(directory))
        data = (directory / "copy").read_bytes()
        (directory / "copy").write_bytes(data[:-1] + bytes([data[-1] ^ 1]))
        with pytest.raises(StoreError, match="no usable answer"):
            await EtcdStore.open("a", pool, settings, create=False, disk=RealDisk(directory))


@awaited
async def test_restoring_etcd_from_an_older_backup_stops_the_store(etcd: EtcdServers) -> None:
    errors: list[Exception] = []
    async with opened(etcd.endpoints, new_pool(), on_fatal=errors.append) as store:
        await store.commit(one("k"), timeout_s=T)
        store._mirror.head += 1000  # as if this peer had seen more than the backup holds
        await until(lambda: bool(errors))
        assert "older backup" in str(errors[0]) and not store.status().quorum


@pytest.mark.parametrize("later_commits", [0, 10])
@awaited
async def test_a_store_starts_on_a_restored_etcd_only_after_its_copy_is_removed(
    tmp_path: Path, later_commits: int
) -> None:
    pool, directory = new_pool(), tmp_path / "copy"
    with etcd_servers(tmp_path, 1) as etcd:
        settings = Settings(endpoints=endpoints(etcd.endpoints))
        (data,) = tmp_path.glob("etcd*/e0")

        async def start(on_fatal=lambda _error: None) -> EtcdStore:
            links, disk = Links(on_fatal=on_fatal), RealDisk(directory)
            return await EtcdStore.open("a", pool, settings, links, create=True, disk=disk)

        def copy_while_stopped(source: Path, target: Path) -> None:
            etcd.kill(0, signal.SIGTERM)
            shutil.rmtree(target, ignore_errors=True)
            shutil.copytree(source, target)
            etcd.start_all()

        await (await start()).close()
        copy_while_stopped(data, tmp_path / "backup")
        errors: list[Exception] = []
        store = await start(errors.append)
        await store.commit(one("volume"), timeout_s=T)
        copy_while_stopped(tmp_path / "backup", data)
        await until(lambda: bool(errors))
        await store.close()
        async with opened(etcd.endpoints, pool, "b") as other:
            for number in range(later_commits):
                await other.commit(one(f"k{number}"), timeout_s=T)
        for _ in range(2):
            with pytest.raises(StoreError, match=f"older backup.*remove {directory}/copy"):
                await start()
        (directory / "copy").unlink()
        store = await start()
        assert store.get("volume") is None
        await store.close()


@pytest.mark.parametrize("compacted", [False, True])
@awaited
async def test_a_store_with_an_old_copy_starts_on_an_etcd_that_has_moved_on(
    tmp_path: Path, compacted: bool
) -> None:
    with etcd_servers(tmp_path, 1) as etcd:
        pool, settings = new_pool(), Settings(endpoints=endpoints(etcd.endpoints))
        directory = tmp_path / "copy"
        store = await EtcdStore.open("a", pool, settings, create=True, disk=RealDisk(directory))
        for key in ("kept", "changed", "deleted"):
            await store.commit(one(key), timeout_s=T)
        await store.close()
        async with opened(etcd.endpoints, pool, "b") as other:
            change = Commit(put=(Put("changed", b"2"), Put("new", b"2")), delete=("deleted",))
            done = await other.commit(change, timeout_s=T)
            if compacted:
                body = {"revision": done.revision}
                await other._gateway.call("/v3/kv/compaction", body, AllWritten, timeout_s=T)
        store = await EtcdStore.open("a", pool, settings, create=False, disk=RealDisk(directory))
        assert [key for key, _ in store.list("")] == ["changed", "kept", "new"]
        await store.close()


@awaited
async def test_a_store_that_started_from_its_copy_learns_who_leads(
    etcd: EtcdServers, tmp_path: Path
) -> None:
    pool, proxy = new_pool(), LossyProxy(etcd.addresses[0])
    settings = Settings(endpoints=endpoints([await proxy.open()]), open_timeout_s=1.0)
    async with opened(etcd.endpoints, pool) as leader:
        await until(leader.leads)
        await leader.commit(one("k"), timeout_s=T)
        direct = Settings(endpoints=endpoints(etcd.endpoints))
        store = await EtcdStore.open("b", pool, direct, create=False, disk=RealDisk(tmp_path))
        await store.close()
        proxy.is_down = True
        store = await EtcdStore.open("b", pool, settings, create=False, disk=RealDisk(tmp_path))
        assert store.get("k") is not None and not store.status().leader
        proxy.is_down = False
        await until(lambda: store.status().leader == "a")
        await store.close()
    await proxy.close()


@pytest.mark.parametrize("applied", [True, False])
@pytest.mark.parametrize(
    ("code", "text"),
    [(14, "etcdserver: server stopped"), (8, "etcdserver: mvcc: database space exceeded")],
)
@awaited
async def test_an_error_that_etcd_can_send_after_applying_a_commit_is_not_taken_for_a_refusal(
    etcd: EtcdServers, monkeypatch: pytest.MonkeyPatch, code: int, text: str, applied: bool
) -> None:
    send = Commits.send

    async def failing(self: Commits, request: dict[str, object], timeout_s: float) -> TxnAnswer:
        if applied:
            await send(self, request, timeout_s)
        raise of_answer(code, text)

    async with opened(etcd.endpoints, new_pool()) as store:
        await store.commit(one("first"), timeout_s=T)
        monkeypatch.setattr(Commits, "send", failing)
        if code == 8 and applied:
            assert (await store.commit(one("k"), timeout_s=T)).outcome == "done"
        else:
            with pytest.raises(StoreFull if code == 8 else OutcomeUnknown):
                await store.commit(one("k"), timeout_s=1.0)
        await store.linearizable(timeout_s=T)
        assert (store.get("k") is not None) == applied


# limits and configuration


@awaited
async def test_a_commit_with_too_many_keys_is_refused_and_names_the_etcd_flag_to_raise(
    etcd: EtcdServers,
) -> None:
    async with opened(etcd.endpoints, new_pool()) as store:
        assert (
            await store.commit(
                Commit(put=tuple(Put(f"k{n}", b"") for n in range(120))), timeout_s=T
            )
        ).outcome == "done"
        assert (
            await store.commit(
                Commit(tuple(Expect(f"a{n}", ABSENT) for n in range(120))), timeout_s=T
            )
        ).outcome == "done"
        for commit in (
            Commit(
                tuple(Expect(f"j{n}", ABSENT) for n in range(100)),
                tuple(Put(f"j{n}", b"") for n in range(200)),
            ),
            Commit(tuple(Expect(f"j{n}", ABSENT) for n in range(200))),
        ):
            with pytest.raises(TooLarge, match="--max-txn-ops"):
                await store.commit(commit, timeout_s=T)
        assert store.list("j") == []
        assert (await store.commit(one("j"), timeout_s=T)).outcome == "done", (
            "the store keeps working"
        )


@awaited
async def test_a_higher_etcd_limit_allows_larger_commits(tmp_path: Path) -> None:
    options = {"max-txn-ops": "10000", "max-request-bytes": "600000"}
    with etcd_servers(tmp_path, 1, **options) as servers:
        async with opened(servers.endpoints, new_pool()) as store:
            assert (
                await store.commit(
                    Commit(put=tuple(Put(f"k{n}", b"") for n in range(3000))), timeout_s=T
                )
            ).outcome == "done"
            with pytest.raises(TooLarge, match="--max-request-bytes"):
                await store.commit(
                    Commit(put=tuple(Put(f"k{n}", bytes(250_000)) for n in range(3))), timeout_s=T
                )


@awaited
async def test_other_users_of_the_same_etcd_are_neither_seen_nor_disturbed(
    etcd: EtcdServers,
) -> None:
    async with (
        opened(etcd.endpoints, new_pool()) as one_pool,
        opened(etcd.endpoints, new_pool()) as another,
    ):
        await one_pool.commit(one("k", b"1"), timeout_s=T)
        revision = one_pool.revision
        await another.commit(one("k", b"2"), timeout_s=T)
        await another._gateway.call(
            TXN, {"success": [put(b"/of-somebody-else", b"x")]}, TxnAnswer, timeout_s=T
        )
        assert await one_pool.linearizable(timeout_s=T) == revision
        item = one_pool.get("k")
        assert item is not None and item.value == b"1"


@awaited
async def test_a_pool_that_is_missing_from_etcd_is_not_created(etcd: EtcdServers) -> None:
    with pytest.raises(StoreError, match="holds no pool"):
        async with opened(etcd.endpoints, new_pool(), "b"):
            pass


@awaited
async def test_the_error_names_an_unresponsive_etcd() -> None:
    settings = Settings(endpoints=endpoints(["http://127.20.0.1:1"]), open_timeout_s=0.5)
    with pytest.raises(StoreError, match=r"127\.20\.0\.1:1.*etcdendpoints"):
        await EtcdStore.open("a", new_pool(), settings, create=True)


@awaited
async def test_a_server_that_is_not_etcd_is_refused_within_the_open_timeout(
    etcd: EtcdServers,
) -> None:
    async def talk(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b"220 a mail server\r\n\r\n")
        await writer.drain()
        writer.close()

    server = await asyncio.start_server(talk, etcd.addresses[0], 0)
    host, port = server.sockets[0].getsockname()
    with pytest.raises(StoreError, match=f"{host}:{port}"):
        await EtcdStore.open(
            "a",
            new_pool(),
            Settings(endpoints=endpoints([f"{host}:{port}"]), open_timeout_s=0.5),
            create=True,
        )
    server.close()


@awaited
async def test_deleting_a_pool_from_etcd_stops_its_peers_with_an_error_that_names_it(
    etcd: EtcdServers,
) -> None:
    errors: list[Exception] = []
    pool = new_pool()
    async with opened(etcd.endpoints, pool, on_fatal=errors.append) as store:
        await store.commit(one("k"), timeout_s=T)
        prefix = Layout(pool).pool
        await store._gateway.call(
            TXN, {"success": [delete(prefix, prefix_end(prefix))]}, TxnAnswer, timeout_s=T
        )
        await until(lambda: bool(errors))
        assert pool in str(errors[0]) and "backup" in str(errors[0])
        with pytest.raises(NoQuorum):
            await store.commit(one("k"), timeout_s=T)


@awaited
async def test_keys_of_a_newer_format_are_left_alone(etcd: EtcdServers) -> None:
    pool = new_pool()
    gateway = Gateway(endpoints(etcd.endpoints))
    await gateway.call(TXN, {"success": [put(Layout(pool).head, b"2")]}, TxnAnswer, timeout_s=T)
    await gateway.close()
    with pytest.raises(StoreError, match="upgrade this daemon"):
        async with opened(etcd.endpoints, pool):
            pass


@pytest.mark.parametrize(
    "text",
    ["", "ftp://a:1", "http://", "http://a:99999", "http://a:1/path", "http://user:word@a:1"],
)
def test_an_endpoint_that_is_not_an_etcd_url_is_refused(text: str) -> None:
    with pytest.raises(BadEndpoint, match="endpoint"):
        endpoints([text])
