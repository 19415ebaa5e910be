"""Following the advice of the offline commands solves the problem."""

import asyncio
from pathlib import Path

import pytest

from gd2raft import config
from gd2raft.core import model
from gd2raft.core.kv import Commit, KeyValueState, Operation, Put
from gd2raft.peers import identity as identities
from gd2raft.recovery import cli, recover
from gd2raft.store.raft import snapshot
from gd2raft.store.raft.log import Config

pytestmark = pytest.mark.fast

POOL, ONE, TWO = (f"{n * 8}-{n * 4}-4{n * 3}-8{n * 3}-{n * 12}" for n in "912")


@pytest.fixture
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The state directory of this machine's service, so that no advice needs `config FILE`."""
    file = tmp_path / "gd2raft.toml"
    file.write_text(f'localstatedir = "{tmp_path}/state"\n')
    monkeypatch.setattr(config, "SERVICE_CONFIG", str(file))
    assert config.of_daemon("").state == tmp_path / "state"
    return tmp_path / "state"


@pytest.fixture
def export(tmp_path: Path) -> Path:
    puts = [Put(model.CLUSTER, model.dump(model.Cluster(id=POOL)))]
    for peer_id, name in ((ONE, "one"), (TWO, "two")):
        peer = model.Peer(
            id=peer_id, name=name, hostname=name, addresses=(f"{name}:24008",), client_addresses=()
        )
        puts.append(Put(model.peer_key(peer_id), model.dump(peer)))
    keys = KeyValueState()
    keys.apply(Operation(commit=Commit(put=tuple(puts))))
    frozen, file = keys.freeze(), tmp_path / "pool.export"
    meta = snapshot.make_meta(POOL, 7, 2, Config(0, (ONE,)), frozen)
    file.write_bytes(b"".join(snapshot.encode(meta, frozen)))
    return file


def test_a_pool_is_restored_into_the_services_state_directory(
    state: Path, export: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert cli.main(["restore", str(export), "--as", "one"]) == 0
    assert recover.look(state)[0].peer_id == ONE
    assert (
        "directory away, run `gd2 cluster recover follow FILE as PEER`" in capsys.readouterr().out
    )


def test_a_damaged_export_is_not_mistaken_for_a_damaged_state_directory(
    state: Path, export: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    export.write_bytes(export.read_bytes()[:-9])
    assert cli.main(["restore", str(export), "--as", "one"]) == 1
    stderr = capsys.readouterr().err
    assert "Use another copy" in stderr
    assert "peer replace" not in stderr
    assert not state.exists()


@pytest.mark.parametrize("words", [[], ["--as", "two"]])
@pytest.mark.parametrize("peer_id", [TWO, POOL], ids=["its old directory", "a fresh daemon's"])
def test_a_peer_that_cannot_follow_with_its_state_directory_can_start_without_it(
    state: Path, export: Path, capsys: pytest.CaptureFixture[str], peer_id: str, words: list[str]
) -> None:
    first = state.with_name("first")
    first.mkdir()
    invitation, _ = asyncio.run(recover.restore(first, export, "one", revoke=False))
    follow = ["follow", str(first / recover.INVITATION)]
    state.mkdir()
    held = identities.Identity(peer_id=peer_id, pool_id=POOL, pool_key="b" * 64, role="member")
    identities.save(state, held)
    assert cli.main([*follow, *words]) == 1
    assert (
        "move it away and run: gd2 cluster recover follow FILE as PEER" in capsys.readouterr().err
    )
    state.rename(state.with_name("away"))
    assert cli.main([*follow, "--as", "two"]) == 0
    followed = identities.load(state)
    assert followed is not None
    assert (followed.peer_id, followed.pool_id) == (TWO, invitation.pool_id)
