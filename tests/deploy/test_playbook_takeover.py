"""docs/deploy/takeover.yml takes over two glusterd machines without restarting their bricks."""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest
from deploy_machines import Machines, machines
from playbook_kit import PEERS, bundle, changes, gluster, inventory, tools
from searches import long_only

__all__ = ["bundle", "tools"]  # fixtures

pytestmark = [
    pytest.mark.real,
    pytest.mark.timeout(2400),
    long_only,
]


@pytest.fixture
def there(tools: None, bundle: Path) -> Iterator[Machines]:
    with machines(PEERS) as made:
        settings = inventory(bundle)
        del settings["gd2raft_clients"]
        (made.files / "inventory.yml").write_text(json.dumps(settings))
        yield made


def test_a_cluster_is_taken_over_by_one_play(there: Machines) -> None:
    first, second = there.hosts
    for host in there.hosts:
        there.on(host, "mkdir -p /run/gluster && glusterd")
    there.on(first, "until gluster pool list; do sleep 0.2; done >/dev/null 2>&1")
    there.on(second, "until gluster pool list; do sleep 0.2; done >/dev/null 2>&1")
    there.on(first, f"gluster peer probe {second.name}")
    there.on(second, f"gluster peer probe {first.name}")
    places = " ".join(f"{host.name}:/bricks/data" for host in there.hosts)
    there.on(first, "until gluster pool list | grep -q peer2.*Connected; do sleep 0.2; done")
    there.on(first, f"gluster --mode=script volume create data replica 2 {places} force")
    there.on(first, "gluster volume start data")
    before = [gluster(host) for host in there.hosts]

    changes(there.play("takeover.yml"), PEERS)
    assert [gluster(host) for host in there.hosts] == before
    assert there.on(second, "gd2 health --check").startswith("healthy: 2 peers, 1 volume")
    again = changes(there.play("takeover.yml"), PEERS)
    assert [changed for changed, _ in again.values()] == [0, 0]
