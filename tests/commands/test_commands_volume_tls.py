"""The plan of `volume tls`: which bricks change next, and what must be stopped first."""

import asyncio
from pathlib import Path

import pytest
from pool_kit import Pool

from gd2raft.certificates.volume_tls import directory_of
from gd2raft.core import model
from gd2raft.core.plan import Refused
from gd2raft.core.security import volume_authority
from gd2raft.core.security.volume_tls import running, spoken
from gd2raft.features.cleanup.sweep import remove_former_certificates

pytestmark = pytest.mark.fast


def made(replica: int, started: bool = True) -> Pool:
    pool = Pool()
    bricks = [f"node{n}:/{directory}" for directory in "ab" for n in (1, 2, 3)]
    pool.volume("v", *bricks, force=True, **({"replica": replica} if replica else {}))
    if started:
        assert pool.do("volume-start", None, volume="v").outcome == "done"
    return pool


def current(view: model.View) -> str:
    authority = volume_authority.find(view)
    return authority.name if authority else ""


def change(pool: Pool, tls: str) -> str:
    """Make one more request and return the protocol of each brick."""
    assert pool.do("volume-tls", None, volume="v", tls=tls).outcome == "done"
    volume = pool.view().volume("v")
    assert volume is not None and not any(brick.reset for brick in volume.bricks())
    return " ".join("".join(spoken(volume, b)[1] for b in s.bricks) for s in volume.subvols)


def test_one_brick_of_each_set_changes_at_a_time_and_the_volume_last() -> None:
    pool = made(replica=3)
    assert [change(pool, "on") for _ in range(4)] == ["nff nff", "nnf nnf", "nnn nnn", "nnn nnn"]
    volume = pool.view().volume("v")
    assert volume is not None and volume.tls == current(pool.view())
    assert volume.options["client.ssl"] == volume.options["server.ssl"] == "on"
    assert not any(brick.tls for brick in volume.bricks())


def test_a_half_finished_change_can_be_reverted() -> None:
    pool = made(replica=3)
    change(pool, "on")
    assert [change(pool, "off") for _ in range(2)] == ["fff fff", "fff fff"]
    volume = pool.view().volume("v")
    assert volume is not None and not volume.tls and "server.ssl" not in volume.options
    assert not current(pool.view()), "who has left knows it"


def test_an_authority_ends_together_with_its_clients_and_the_peers_keys(tmp_path: Path) -> None:
    def keys_after_sweep() -> list[str]:
        asyncio.run(remove_former_certificates(tmp_path, pool.view))
        return [file.parent.name for file in tmp_path.rglob("glusterfs.key")]

    pool = made(replica=3, started=False)
    change(pool, "on")
    name = current(pool.view())
    client = volume_authority.Client(name="app", issuer="", authority=name)
    pool.store(f"{volume_authority.CLIENTS}1", client)
    for each in (name, "former"):
        directory_of(tmp_path, each).mkdir(parents=True)
        (directory_of(tmp_path, each) / "glusterfs.key").touch()
    assert keys_after_sweep() == [name]
    change(pool, "off")
    assert not keys_after_sweep()
    assert not pool.view().glance.reader.list(volume_authority.CLIENTS)


def test_a_volume_without_copies_must_be_stopped_first() -> None:
    with pytest.raises(Refused, match="no redundant copies"):
        made(replica=0).plan("volume-tls", volume="v", tls="on")
    assert change(made(replica=0, started=False), "on") == "nnnnnn"


def test_the_administrators_own_certificates_are_left_alone() -> None:
    pool = made(replica=3, started=False)
    own = {"client.ssl": "on", "server.ssl": "on"}
    assert pool.do("volume-set", None, volume="v", options=own).outcome == "done"
    with pytest.raises(Refused, match="your own certificates"):
        pool.plan("volume-tls", volume="v", tls="on")


def test_tls_options_of_a_started_volume_apply_from_its_next_start() -> None:
    pool, own = made(replica=0), {"client.ssl": "on", "server.ssl": "on"}

    def after(command: str, **words: object) -> list[str | None]:
        assert pool.do(command, None, volume="v", **words).outcome == "done"
        volume = pool.view().volume("v")
        assert volume is not None
        return [volume.options.get("server.ssl"), running(volume).get("server.ssl")]

    assert after("volume-set", options=own) == ["on", "off"]
    assert after("volume-reset", all=True) == ["on", "off"]
    assert after("volume-reset", options=list(own)) == [None, None]
    assert after("volume-set", options=own) == ["on", "off"]
    assert after("volume-stop") == after("volume-start") == ["on", "on"]
    assert after("volume-reset", options=list(own)) == [None, "on"]


def test_the_pools_tls_is_not_switched_by_options() -> None:
    pool = made(replica=3)
    for _ in range(4):
        change(pool, "on")
    with pytest.raises(Refused, match="managed by the pool"):
        pool.plan("volume-reset", volume="v", options=["server.ssl"])
    assert pool.do("volume-reset", None, volume="v", all=True).outcome == "done"
    volume = pool.view().volume("v")
    assert volume is not None and volume.options["server.ssl"] == "on"
