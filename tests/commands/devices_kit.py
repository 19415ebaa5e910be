"""Pools with devices, for tests of commands."""

from typing import Any

import pytest
from pool_kit import Pool, peer_id

from gd2raft.core.plan import Refused
from gd2raft.core.storage import devices
from gd2raft.core.storage.devices import Device

GIB = 1 << 30


def device(number: int, **more: Any) -> Device:
    """Return the device of peer `number`."""
    fields: dict[str, Any] = {"provisioner": "loop", "size": 10 * GIB, "mounts": "/m"}
    return Device(id=f"{number:032x}", peer_id=peer_id(number), path="/disk", **(fields | more))


def equipped(peers: int = 3, **more: Any) -> Pool:
    pool = Pool(peers)
    for number in range(1, peers + 1):
        pool.store(devices.device_key(device(number).id), device(number, **more))
    return pool


def free(pool: Pool) -> list[int]:
    """Return the free GiB of each device."""
    view = pool.view()
    return [devices.free(d, devices.spaces(view, d.id)) // GIB for d in devices.all_devices(view)]


def spaces(pool: Pool) -> list[devices.Space]:
    view = pool.view()
    return [space for d in devices.all_devices(view) for space in devices.spaces(view, d.id)]


def refused(pool: Pool, command: str, /, **fields: Any) -> Refused:
    before = pool.state.revision
    with pytest.raises(Refused) as caught:
        pool.plan(command, **fields)
    assert pool.state.revision == before
    return caught.value


def sized(name: str = "v", size: int = 2 * GIB, **more: Any) -> dict[str, Any]:
    return {"name": name, "size": size, **more}
