"""The list of what is lost when one history of a pool is replaced with another."""

import msgspec
import pytest

from gd2raft.core import model
from gd2raft.core.kv import Versioned
from gd2raft.core.pool.differences import discarded
from gd2raft.core.records import Maintenance

pytestmark = pytest.mark.fast


def peer(name: str) -> model.Peer:
    return model.Peer(id=name, name=name, hostname=name, addresses=(), client_addresses=())


def volume(name: str, *hosts: str, **options: str) -> model.Volume:
    bricks = tuple(
        model.Brick(id=host, peer_id=host, path=f"/{name}", index=n) for n, host in enumerate(hosts)
    )
    return model.Volume(
        id=name,
        name=name,
        state=model.VolumeState.STARTED,
        username="user",
        password="secret",
        subvols=(model.Subvolume(type=model.SubvolumeType.REPLICATE, bricks=bricks),),
        options=options,
    )


def state(*records: model.Peer | model.Volume, **other: bytes) -> dict[str, Versioned]:
    values = {key.replace("_", "/"): value for key, value in other.items()}
    for record in records:
        key = model.peer_key if isinstance(record, model.Peer) else model.volume_key
        values[key(record.name)] = model.dump(record)
    return {key: Versioned(value, 1, 1) for key, value in values.items()}


def test_peers_volumes_bricks_and_options_are_described() -> None:
    stopped = msgspec.structs.replace(volume("v", "a"), state=model.VolumeState.STOPPED)
    lost = state(peer("a"), peer("b"), volume("v", "a", "b", x="1"), volume("old", "b"))
    assert discarded(lost, state(peer("a"), stopped, volume("new", "a"))) == [
        "peer b is no longer a member",
        "volume old is removed (its files stay in b:/old)",
        "volume v: the state changes from Started to Stopped",
        "volume v: brick b:/v is removed",
        "volume v: option x changes from 1 to its default",
        "volume new is added",
    ]


def test_a_change_to_a_peer_is_described_by_its_effect() -> None:
    serving = state(peer("a"))
    away = state(msgspec.structs.replace(peer("a"), maintenance=Maintenance(since=1.0)))
    assert discarded(serving, away) == ["peer a returns to maintenance, and its bricks stop"]
    assert discarded(away, serving) == ["peer a leaves maintenance, and its bricks start"]
    assert discarded(serving, state(msgspec.structs.replace(peer("a"), zone="z", tls_key="k"))) == [
        "peer a: the zone changes from none to z",
        "peer a: what is recorded about its version, key, aliases or hooks changes",
    ]


def test_other_records_are_named_without_their_values_and_events_are_left_out() -> None:
    rekeyed = msgspec.structs.replace(volume("v", "a"), password="other")
    lost = state(volume("v", "a"), users_ann=b"key", events_1=b"{}")
    assert discarded(lost, state(rekeyed, events_2=b"{}")) == [
        "the record of volume v is replaced",
        "record users/ann is removed",
    ]
