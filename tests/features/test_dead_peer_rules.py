"""When the clients on a peer may be disconnected from a silent machine."""

from __future__ import annotations

import pytest
from msgspec.structs import replace
from pool_kit import Pool, peer_id
from shapes_kit import shaped, with_brick

from gd2raft.commands.volume_set import VolumeSet
from gd2raft.core import model
from gd2raft.core.volumes.availability import Copy
from gd2raft.core.volumes.rating import Fault
from gd2raft.features.dead_peers import admission, rules
from gd2raft.features.dead_peers.rules import OPTION, SILENT_S, BrickConnection, Client, Suspicion

pytestmark = pytest.mark.fast

ON = {OPTION: "on"}
REPLICA_3 = shaped(options=ON)
WIDE = shaped("disperse", 6, options=ON)
EVERYBODY = {peer_id(number) for number in range(1, 8)}


def suspicion(volume: model.Volume = REPLICA_3, silent: int = 3, observer: int = 7) -> Suspicion:
    return Suspicion(volume, volume.subvols[0], peer_id(silent), peer_id(observer))


def moved(volume: model.Volume, **peers: int) -> model.Volume:
    for brick, number in peers.items():
        volume = with_brick(volume, brick, peer_id=peer_id(number))
    return volume


@pytest.mark.parametrize(
    ("volume", "obstacle"),
    [
        (REPLICA_3, ""),
        (shaped(arbiter=True, options=ON), ""),
        (shaped("disperse", options=ON), ""),
        (moved(WIDE, b4=1, b5=2, b6=3), ""),
        (shaped(), "is off"),
        (shaped(options={OPTION: "perhaps"}), "is off"),
        (shaped(options=ON | {"client.strict-locks": "enable"}), "strict-locks"),
        (shaped(options=ON | {"cluster.quorum-type": "none"}), "no client quorum"),
        (shaped("distribute", options=ON), "no client quorum"),
        (shaped(width=2, options=ON), "no client quorum"),
        (shaped(width=2, options=ON | {"cluster.quorum-type": "auto"}), "majority"),
        (
            shaped(options=ON | {"cluster.quorum-type": "fixed", "cluster.quorum-count": "3"}),
            "majority",
        ),
        (moved(REPLICA_3, b2=3), "cannot spare"),
        (moved(WIDE, b4=3, b5=3), "cannot spare"),
        (moved(REPLICA_3, b2=7), "this peer is a server of the set"),
    ],
)
def test_the_set_must_keep_its_quorum_and_a_witness(volume: model.Volume, obstacle: str) -> None:
    found = rules.local_obstacle(suspicion(volume), SILENT_S, EVERYBODY)
    assert obstacle in found and bool(found) == bool(obstacle)


@pytest.mark.parametrize("silent_s", [None, 0.0, SILENT_S - 0.1])
def test_a_machine_that_answers_or_is_not_watched_is_left_alone(silent_s: float | None) -> None:
    assert "not known to be silent" in rules.local_obstacle(suspicion(), silent_s, EVERYBODY)


@pytest.mark.parametrize(
    ("observer", "steady", "is_cut_off"),
    [(4, [1, 2], False), (4, [1], True), (4, [], True)],
)
def test_a_peer_must_hear_all_other_peers_of_the_set(
    observer: int, steady: list[int], is_cut_off: bool
) -> None:
    found = rules.local_obstacle(suspicion(observer=observer), 20.0, set(map(peer_id, steady)))
    assert ("may be cut off" in found) == is_cut_off and bool(found) == is_cut_off


@pytest.mark.parametrize("copy", [Copy.STALE, Copy.OFFLINE, Copy.JOINING, Copy.UNKNOWN])
def test_any_fault_of_another_copy_forbids_a_reset_even_if_two_could_be_spared(copy: Copy) -> None:
    fault = Fault(copy, "is faulty", passing=True)
    assert "/b5" in rules.copies_obstacle(suspicion(WIDE), {"b3": fault, "b5": fault})
    assert not rules.copies_obstacle(suspicion(WIDE), {"b3": fault, "of another set": fault})


@pytest.mark.parametrize(
    ("changed", "obstacle"),
    [
        ({}, ""),
        ({2: None}, "has not answered"),
        ({4: None}, "has not answered"),
        ({2: rules.Testimony(False, {"b2": 4})}, "its machine answers"),
        ({4: rules.Testimony(False)}, "its machine answers"),
        ({2: rules.Testimony(True)}, "does not respond"),
        ({2: rules.Testimony(True, {"b2": 3})}, "some client is not connected"),
        ({2: rules.Testimony(True, {"b2": 4}, "192.0.2.9")}, "192.0.2.9 is no peer"),
    ],
)
def test_every_witness_must_confirm(
    changed: dict[int, rules.Testimony | None], obstacle: str
) -> None:
    usual = {n: rules.Testimony(True, {f"b{n}": 4}) for n in (1, 2)} | {4: rules.Testimony(True)}
    answers = {peer_id(number): each for number, each in (usual | changed).items() if each}
    found = rules.witness_obstacle(suspicion(observer=4), answers)
    assert obstacle in found and bool(found) == bool(obstacle)


@pytest.mark.parametrize(
    ("clients", "unfit"), [([], None), ([4, 5], None), ([4, 3], 3), ([1], 1), ([4, 9], 9)]
)
def test_all_clients_must_run_on_peers_outside_the_set(
    clients: list[int], unfit: int | None
) -> None:
    pool = Pool(5)
    for number in range(1, 6):
        peer = replace(pool.view().peer(peer_id(number)), own_names=(f"192.0.2.{number}",))
        pool.store(model.PEERS + peer.id, peer)
    addresses = {f"192.0.2.{number}" for number in clients}
    found = rules.unfit_client(pool.view(), REPLICA_3.subvols[0], addresses)
    assert found == (f"192.0.2.{unfit}" if unfit else "")


def client(*bricks: str, **seen_at: float) -> Client:
    connections = (
        BrickConnection(inode, brick, "address", 49152, seen_at.get(brick, 0.0))
        for inode, brick in enumerate(bricks or ("b1", "b2", "b3"))
    )
    return Client(pid=7, started_at=1, connections=tuple(connections))


@pytest.mark.parametrize(
    ("process", "obstacle"),
    [
        (client(), ""),
        (replace(client(b3=60), reset_before=frozenset({"b3"})), ""),
        (replace(client(), reset_before=frozenset({"of another set"})), ""),
        (replace(client(b2=60), reset_before=frozenset({"b2"})), "already been disconnected"),
        (replace(client(), has_strict_locks=True), "strict-locks"),
        (client("b1", "b3"), "not connected to all"),
        (client("b1", "b2", "b3", "b1", "b2", "b3"), ""),
        (client("b1", "b2", "b3", "b1", "b3"), "not connected to all"),
        (client(b1=2, b2=2), ""),
        (client(b2=60), ""),
        (client(b1=90, b2=60), "only this one may know its locks"),
        (client(b1=90, b2=60, b3=120), ""),
    ],
)
def test_a_client_keeps_its_quorum_and_its_locks(process: Client, obstacle: str) -> None:
    found = rules.client_obstacle(suspicion(), process)
    assert obstacle in found and bool(found) == bool(obstacle)


@pytest.mark.parametrize(
    ("options", "warning"),
    [
        (ON, ""),
        ({"client.strict-locks": "on"}, ""),
        (ON | {"client.strict-locks": "on"}, "has no effect on volume v, because client.strict"),
        ({OPTION: "perhaps"}, "counts as off"),
        ({"user.isolate-dead-peer": "on"}, f"did you mean {OPTION}?"),
    ],
)
def test_an_option_without_effect_gets_a_warning(options: dict[str, str], warning: str) -> None:
    pool = Pool(3)
    pool.store(model.volume_key("v"), shaped(options=options))
    found = " ".join(admission.cautions(pool.view(), VolumeSet(volume="v", options=options)))
    assert warning in found and bool(found) == bool(warning)
