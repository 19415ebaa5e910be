"""The choice of reachability checks is bounded, and clients are not reported without cause."""

from gd2raft.core import model
from gd2raft.core.kv import Versioned
from gd2raft.core.monitoring.network import reachability
from gd2raft.core.monitoring.network.reachability import BrickClients, VolumeClients


class Records:
    def __init__(self, records: dict[str, model.Record]) -> None:
        self._items = {key: Versioned(model.dump(record), 1, 1) for key, record in records.items()}

    def get(self, key: str) -> Versioned | None:
        return self._items.get(key)

    def list(self, prefix: str, **_: object) -> list[tuple[str, Versioned]]:
        return [(key, item) for key, item in self._items.items() if key.startswith(prefix)]


def pool(peers: int, volumes: int, width: int = 3) -> model.View:
    records: dict[str, model.Record] = {
        model.peer_key(f"p{n}"): model.Peer(
            id=f"p{n}",
            name=f"n{n}",
            hostname=f"n{n}",
            addresses=(f"n{n}:24008",),
            client_addresses=(),
        )
        for n in range(peers)
    }
    for v in range(volumes):
        bricks = tuple(
            model.Brick(
                id=f"b{v}.{n}", peer_id=f"p{(width * v + n) % peers}", path=f"/{v}", index=n
            )
            for n in range(width)
        )
        subvol = model.Subvolume(type=model.SubvolumeType.DISTRIBUTE, bricks=bricks)
        records[model.volume_key(f"v{v}")] = model.Volume(
            id=f"{v}",
            name=f"v{v}",
            state=model.VolumeState.STARTED,
            username="",
            password="",
            subvols=(subvol,),
        )
    return model.View(Records(records))


def test_the_checks_of_three_thousand_peers_involve_a_few_dozen() -> None:
    for view in (pool(3000, 500), pool(3000, 2, width=1500)):
        ids = [peer.id for peer in view.peers()]
        bricks = reachability.brick_checks(view, reachability.sample_volumes(view.volumes(), ids))
        assert 0 < len(bricks) <= 256 and len({check.by for check in bricks}) <= 32
        assert len(reachability.peer_checks(ids)) == 12 * 11
        assert len({check.by for check in reachability.probe_checks(view, ids[-100:], ids)}) == 10


def test_in_a_small_pool_every_brick_is_tried_from_another_machine() -> None:
    view = pool(3, 20)
    sample = reachability.sample_volumes(view.volumes(), ["p0", "p1", "p2"])
    owners = {brick.id: brick.peer_id for volume in view.volumes() for brick in volume.bricks()}
    checks = reachability.brick_checks(view, sample)
    assert {check.target for check in checks if check.by != owners[check.target]} == set(owners)


def cut_off(*clients: set[str]) -> list[str]:
    view = pool(3, 1)
    bricks = {f"b0.{n}": BrickClients(1, frozenset(c), frozenset()) for n, c in enumerate(clients)}
    return [
        f.name for f in reachability.of_clients(view, view.volumes()[0], [VolumeClients(bricks)])
    ]


def test_only_a_client_that_lacks_a_running_brick_is_reported() -> None:
    assert cut_off({"10.0.0.5"}, set(), {"10.0.0.5"}) == ["n1:/0"]
    assert cut_off({"10.0.0.5"}, {"10.0.0.5"}) == [], "the third brick doesn't run"
    assert cut_off({"10.0.0.5"}, {"10.8.0.5"}, {"10.0.0.5"}) == [], "it has two interfaces"
    assert cut_off({"127.0.0.1", "n1"}, set(), set()) == [], "services of peers"
