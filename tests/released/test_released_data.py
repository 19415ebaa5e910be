"""What a release has stored opens whole, and what a newer one has stored is left alone."""

import asyncio
import hashlib
import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from releases import HERE, RELEASES, Release

from gd2raft.conversions import stored_state
from gd2raft.core import events, kv, model, users
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.report import mutes
from gd2raft.core.pool.feature_levels import FEATURE_LEVEL, OLDEST_LEVEL
from gd2raft.core.security import former_peers, invitations, secret_rotation, volume_authority
from gd2raft.core.storage import devices
from gd2raft.core.transactions import phases, transaction
from gd2raft.core.volumes import jobs
from gd2raft.features.check import records as checks
from gd2raft.features.quota import records as quotas
from gd2raft.peers import identity
from gd2raft.store.raft import wal
from gd2raft.store.raft.disk import RealDisk
from gd2raft.store.raft.errors import StorageError
from gd2raft.store.raft.log import Config, HardState, Log
from gd2raft.store.raft.offline_log import Salvaged, read_file, read_folder
from gd2raft.store.raft.raft_store import Links, RaftStore
from gd2raft.store.raft.storage import WAL

sys.path.insert(0, str(HERE.parent / "rest"))
from rest_kit import Rest

pytestmark = pytest.mark.fast

RECORDS: dict[str, type[model.Record]] = {
    model.CLUSTER: model.Cluster,
    model.PEERS: model.Peer,
    model.VOLUMES: model.Volume,
    model.BRICKS: model.BrickClaim,
    model.GLOBAL_OPTIONS: model.GlobalOptions,
    model.OPTION_GROUPS: model.OptionGroup,
    model.LOCKS: model.Lock,
    model.TRANSACTIONS: transaction.Transaction,
    model.RESULTS: transaction.Remembered,
    model.LEFTOVERS: phases.Leftover,
    model.QUOTAS: quotas.QuotaLimits,
    model.DEVICES: devices.Device,
    model.SPACES: devices.Space,
    model.EVENTS: events.Event,
    users.USERS: users.User,
    invitations.INVITATIONS: invitations.Invitation,
    secret_rotation.CHANGES: secret_rotation.Change,
    volume_authority.KEY: volume_authority.Authority,
    mutes.MUTES: mutes.Mute,
    former_peers.FORMER_PEERS: former_peers.FormerPeer,
    conditions.key_of(""): conditions.Conditions,
    checks.SCHEDULES: checks.Schedule,
    "jobs/": jobs.Job,
    "job-results/": jobs.Progress,
}
GUARD = b"1"
SOFT = {"online", "pid"}
"""Fields that tell of the moment."""
CORRECTED = {
    "cluster.granular-entry-heal",
    "performance.lazy-open",
    "performance.least-prio-threads",
}
"""Options whose default earlier releases reported wrongly. Their set values must stay."""


def opened(release: Release, folder: Path) -> Iterator[tuple[identity.Identity, Salvaged]]:
    """The log of each peer, read as by `gd2 cluster recover`."""
    for state in sorted(release.unpack_state(folder).glob("*/state")):
        found = identity.load(state)
        assert found is not None, f"{state} has no identity"
        assert len(identity.load_secret(state, first_start=False)) == identity.SECRET_DIGITS
        yield found, read_folder(identity.raft_folder(state, found.pool_id), found.peer_id)


@pytest.mark.parametrize("release", RELEASES, ids=str)
def test_every_record_of_a_release_is_read_and_written_again_as_it_was(
    release: Release, tmp_path: Path
) -> None:
    for who, log in opened(release, tmp_path):
        assert log.pool == who.pool_id and who.peer_id in log.voters
        assert log.index >= log.committed, "entries are missing"
        for key, item in log.frozen.items.items():
            if item.value == GUARD:
                continue
            type_ = next((t for prefix, t in RECORDS.items() if key.startswith(prefix)), None)
            assert type_ is not None, f"nothing reads {key} any more"
            record = model.load(key, item.value, type_)
            assert json.loads(model.dump(record, item.value)) == json.loads(item.value), key


@pytest.mark.parametrize("release", RELEASES, ids=str)
def test_the_log_of_a_release_holds_the_same_state_after_its_format_is_raised(
    release: Release, tmp_path: Path
) -> None:
    async def raise_format(folder: Path, peer_id: str) -> None:
        async def unreachable(peer: str, request: bytes, timeout_s: float) -> bytes:
            raise ConnectionRefusedError(peer)

        links = Links(lambda peer, message: None, unreachable, unreachable)
        store = await RaftStore.open(peer_id, RealDisk(folder), links, expect=True)
        store.raise_format(FEATURE_LEVEL)
        await store.close()

    for who, before in opened(release, tmp_path):
        (folder,) = (
            path.parent
            for path in tmp_path.glob(f"*/state/raft/{who.pool_id}/{WAL}")
            if (found := identity.load(path.parents[2])) and found.peer_id == who.peer_id
        )
        asyncio.run(raise_format(folder, who.peer_id))
        header = wal.recover(WAL, (folder / WAL).read_bytes(), who.peer_id)[1]
        assert header.format == FEATURE_LEVEL
        assert read_folder(folder, who.peer_id) == before


@pytest.mark.parametrize("release", RELEASES, ids=str)
def test_a_pool_of_a_release_answers_as_it_did(release: Release, tmp_path: Path) -> None:
    """From its peers' folders, and from what it exported."""
    exported = read_file(release.folder / "export.snapshot")
    assert list(differences(release, exported)) == []
    _, log = next(opened(release, tmp_path))
    # its volumes were stopped before the folders were copied
    assert [
        line for line in differences(release, log) if " state: it was 'Started'" not in line
    ] == []


def converted(log: Salvaged) -> kv.KeyValueState:
    """Return the state after the commits that the first leader of this release makes."""
    state = kv.KeyValueState.thaw(log.frozen)
    while commit := stored_state.next_commit(state):
        assert state.apply(kv.Operation(commit=commit))[0].outcome == "done"
    assert model.View(state).cluster().feature_level >= OLDEST_LEVEL
    return state


def differences(release: Release, log: Salvaged) -> Iterator[str]:
    rest = Rest(auth_required=False)
    try:
        rest.api.state = converted(log)
        status = {**rest.api.cluster_status(), "voters": list(log.voters)}
        rest.api.cluster_status = lambda: status  # type: ignore[method-assign]
        for route, before in release.answers().items():
            answer = rest.ask("GET", route)
            assert answer.status == 200, (route, answer.body)
            now = json.loads(answer.body)
            if route.endswith("/options"):  # The list also has the options that have come since.
                listed = {each.get("name", each.get("key")) for each in before}
                now = [each for each in now if each.get("name", each.get("key")) in listed]
            yield from lacks(before, now, route)
    finally:
        rest.close()


def lacks(before: Any, now: Any, where: str) -> Iterator[str]:
    """What was answered before and isn't now; fields may have come."""
    if isinstance(before, dict) and isinstance(now, dict):
        wrong = set()
        if before.get("name") in CORRECTED and "default-value" in before:
            wrong = {"default-value"} if before.get("modified") else {"default-value", "value"}
        for name, value in before.items():
            if name not in SOFT | wrong:
                yield from lacks(value, now.get(name, "(nothing)"), f"{where} {name}")
    elif isinstance(before, list) and isinstance(now, list) and len(before) == len(now):
        for place, (one, other) in enumerate(zip(before, now, strict=True)):
            yield from lacks(one, other, f"{where}[{place}]")
    elif before != now:
        yield f"{where}: it was {before!r}, it is {now!r}"


def test_the_log_of_a_newer_daemon_is_left_alone_with_a_word_on_what_to_do(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(wal, "FEATURE_LEVEL", 99)
    log = Log(0, 0, Config(0, ("a",)), HardState(0, ""))
    (tmp_path / WAL).write_bytes(
        wal.encode_file(wal.Identity("pool", "a", 99), b"12345678", log)[0]
    )
    before = hashlib.sha256((tmp_path / WAL).read_bytes()).digest()
    assert read_folder(tmp_path, "a").pool == "pool"
    monkeypatch.undo()
    with pytest.raises(StorageError, match=r"format 99.*formats up to \d.*Upgrade this daemon"):
        read_folder(tmp_path, "a")
    assert hashlib.sha256((tmp_path / WAL).read_bytes()).digest() == before
