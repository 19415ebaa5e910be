"""The offline commands on a full file system.

They print one line with the location, leave the directory unchanged, and work when repeated with
enough space.
"""

import asyncio
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from gd2raft.core import model
from gd2raft.core.kv import Commit, Frozen, KeyValueState, Operation, Put
from gd2raft.peers import identity as identities
from gd2raft.peers.identity import Identity
from gd2raft.recovery import cli, recover
from gd2raft.store.raft import offline_log, snapshot
from gd2raft.store.raft.log import Config
from gd2raft.store.raft.storage import SNAPSHOT, WAL

pytestmark = pytest.mark.real

PEER, POOL = "1" * 8 + "-1111-4111-8111-" + "1" * 12, "2" * 8 + "-2222-4222-8222-" + "2" * 12
ADDRESS = "127.18.0.1:24008"
PAGE = 4096
FILLER = "filler"
STATE_BYTES = 24 * 1024


@pytest.fixture
def state(tmp_path: Path) -> Iterator[Path]:
    """A one-megabyte tmpfs as the state directory."""
    directory = tmp_path / "state"
    directory.mkdir()
    (tmp_path / "config").write_text(f'localstatedir = "{directory}"\n')
    subprocess.run(
        ["mount", "-t", "tmpfs", "-o", "size=1m,mode=700", "tmpfs", directory], check=True
    )
    yield directory
    subprocess.run(["umount", "-l", directory], check=True)


def pool_state() -> Frozen:
    peer = model.Peer(
        id=PEER,
        name="one",
        hostname="one",
        addresses=(ADDRESS,),
        client_addresses=("127.18.0.1:24007",),
    )
    state = KeyValueState()
    records = {
        model.CLUSTER: model.dump(model.Cluster(id=POOL)),
        model.peer_key(PEER): model.dump(peer),
        "ballast": bytes(STATE_BYTES),
    }
    state.apply(
        Operation(commit=Commit(put=tuple(Put(key, value) for key, value in records.items())))
    )
    return state.freeze()


def exported(tmp_path: Path) -> Path:
    frozen = pool_state()
    file = tmp_path / "pool.export"
    file.write_bytes(
        b"".join(
            snapshot.encode(
                snapshot.make_meta(POOL, 7, 2, Config(0, (PEER, "b", "c")), frozen), frozen
            )
        )
    )
    return file


def peer_of_three(state: Path) -> None:
    """Create a stopped voter, one of three."""
    frozen, directory = pool_state(), identities.raft_folder(state, POOL)
    asyncio.run(offline_log.plant(directory, POOL, PEER, 7, 2, frozen))
    (directory / offline_log.UNFINISHED).unlink()
    meta = snapshot.make_meta(POOL, 7, 2, Config(0, (PEER, "b", "c")), frozen)
    (directory / SNAPSHOT).write_bytes(b"".join(snapshot.encode(meta, frozen)))
    identities.save_secret(state, "a" * 64)
    identities.save(
        state,
        Identity(
            peer_id=PEER,
            pool_id=POOL,
            pool_key="b" * 64,
            role="member",
            address=ADDRESS,
            joined_index=3,
        ),
    )


def leave(state: Path, pages: int) -> None:
    """Fill the file system, leaving this many pages free."""
    (state / FILLER).unlink(missing_ok=True)
    free = os.statvfs(state).f_bavail - pages
    (state / FILLER).write_bytes(bytes(free * PAGE))
    assert os.statvfs(state).f_bavail == pages


def content(state: Path) -> dict[str, bytes | None]:
    files = {
        str(p.relative_to(state)): None if p.is_dir() else p.read_bytes()
        for p in state.rglob("*")
        if p.name != FILLER
    }
    files.pop("lock", None)  # the directory's own lock file
    return files


def run(state: Path, *words: str | Path) -> int:
    return cli.main([*map(str, words), "--config", str(state.parent / "config"), "--yes"])


def check_every_shortage(
    state: Path, words: tuple[str | Path, ...], capfd: pytest.CaptureFixture[str]
) -> None:
    """Try with 0, 1, 2, ... free pages until it works. Each failed attempt must change nothing."""
    before = content(state)
    for pages in range(64):
        leave(state, pages)
        code = run(state, *words)
        captured = capfd.readouterr()
        if code == 0:
            break
        last_line = captured.err.splitlines()[-1]
        assert code == 1
        assert last_line.startswith(f"gd2raft: {words[0]}: {state}"), last_line
        assert "No space left" in last_line
        assert content(state) == before
    else:
        pytest.fail("it never worked")
    assert pages >= 8


def test_a_restore_without_space_names_the_location_leaves_nothing_and_can_be_repeated(
    state: Path, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    check_every_shortage(state, ("restore", exported(tmp_path), "--as", "one"), capfd)
    identity, found = recover.look(state)
    assert (identity.peer_id, found.voters, len(found.frozen.items["ballast"].value)) == (
        PEER,
        (PEER,),
        STATE_BYTES,
    )
    assert sorted(content(state)) == sorted(
        [
            *(f"raft{part}" for part in ("", f"/{identity.pool_id}")),
            *log_files(identity.pool_id),
            "auth",
            "peer.json",
            recover.INVITATION,
        ]
    )


def log_files(pool: str) -> list[str]:
    return [f"raft/{pool}/{name}" for name in ("lock", SNAPSHOT, WAL, offline_log.CREATED)]


def test_a_recovery_without_space_leaves_the_peer_invitation_and_log_unchanged(
    state: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    peer_of_three(state)
    (state / recover.INVITATION).write_text("of an earlier recovery, for who has not followed yet")
    check_every_shortage(state, ("begin",), capfd)
    identity, found = recover.look(state)
    assert identity.pool_id != POOL
    assert found.voters == (PEER,)
    assert recover.read_invitation(state / recover.INVITATION).pool_id == identity.pool_id


def test_the_remains_of_a_killed_restore_do_not_count_as_a_peer(
    state: Path, tmp_path: Path
) -> None:
    asyncio.run(
        offline_log.plant(identities.raft_folder(state, POOL), POOL, PEER, 7, 2, pool_state())
    )
    assert run(state, "restore", exported(tmp_path), "--as", "one") == 0
    assert [directory.name for directory in (state / "raft").iterdir()] == [
        recover.look(state)[0].pool_id
    ]


def test_a_log_without_its_peer_is_not_overwritten(state: Path, tmp_path: Path) -> None:
    peer_of_three(state)
    (state / identities.FILE).unlink()
    before = content(state)
    assert run(state, "restore", exported(tmp_path), "--as", "one") == 1
    assert content(state) == before


def test_repeating_begin_before_the_daemon_starts_changes_nothing_and_reports_the_first_time(
    state: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    peer_of_three(state)
    assert run(state, "begin") == 0
    first = capsys.readouterr()
    before = content(state)
    assert run(state, "begin") == 0
    second = capsys.readouterr()
    assert content(state) == before, "another pool was made"
    assert "already begun at 20" in second.out
    assert first.out in second.out
    assert "PERMANENTLY LOST" not in second.err
    (state / recover.INVITATION).unlink()
    assert run(state, "begin") == 0
    assert content(state) == before, "an invitation that was lost is there again"
