"""The guard against glusterd names only commands and files that exist on the server."""

import asyncio
import contextlib
from pathlib import Path

import pytest
from memory_store import MemoryStore
from waiting import until

from bench.simulation.memberships import KnownPool
from gd2raft.config import Config
from gd2raft.core import model
from gd2raft.core.glusterd import takeover
from gd2raft.core.kv import Commit, Put
from gd2raft.gluster import glusterd_guard, glusterd_volfile
from gd2raft.takeover import in_place, removal, services

pytestmark = pytest.mark.fast


@pytest.fixture
def config(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Config:
    """Return the configuration of a server without systemd."""
    monkeypatch.setattr(services, "glusterd_runs", lambda: False)
    monkeypatch.setattr(services, "has_systemd", lambda: False)
    monkeypatch.setattr(glusterd_volfile, "VOLFILE", str(tmp_path / "glusterd.vol"))
    for name in ("SYSTEMD", "UNIT", "DROP_IN", "OLD_ALIAS"):
        monkeypatch.setattr(glusterd_guard, name, tmp_path / name)
    return Config(localstatedir=str(tmp_path / "state"), glusterdworkdir=str(tmp_path / "glusterd"))


def marker(config: Config) -> str:
    return Path(config.glusterdworkdir, glusterd_guard.MARKER).read_text()


def test_the_marker_offers_an_undo_only_while_the_pool_allows_one(
    config: Config, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(in_place, "MARKER_LOOK_S", 0.01)
    pool = KnownPool("p", MemoryStore())

    async def play() -> None:
        with contextlib.ExitStack() as until_exit:
            in_place.take(config, None, until_exit, pool)
            assert "takeover undo" not in marker(config) and "systemctl" not in marker(config)
            begin = Commit(put=(Put(takeover.KEY, model.dump(takeover.Takeover())),))
            await pool.store.commit(begin, timeout_s=5)
            await until(lambda: "gd2 takeover undo" in marker(config))
            await pool.store.commit(Commit(delete=(takeover.KEY,)), timeout_s=5)
            await until(lambda: "takeover undo" not in marker(config))

    asyncio.run(play())


def test_after_a_removal_the_marker_names_no_program_of_gd2raft(config: Config) -> None:
    workdirs = glusterd_guard.workdirs(config)
    glusterd_guard.mark(workdirs, glusterd_guard.ways_to_serve(can_undo=True))
    assert "glusterd cannot start" in removal.settle_guard(config)
    assert "install it again" in marker(config) and "gd2 " not in marker(config)


def test_the_units_refusal_has_the_command_that_removes_the_guard(config: Config) -> None:
    workdirs = glusterd_guard.workdirs(config)
    glusterd_guard.replace_unit(workdirs)
    command = glusterd_guard.removal_command(workdirs)
    assert command in glusterd_guard.DROP_IN.read_text()
    assert str(glusterd_guard.DROP_IN) in command and glusterd_guard.MARKER in command
