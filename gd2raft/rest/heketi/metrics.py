"""heketi's metrics under their original names, for dashboards that were built for heketi.

They appear in /metrics next to gd2raft's own. heketi reports all devices, but here each peer
reports only its own. That keeps the number of series per peer small in a large pool and makes sums
over all peers correct. Every peer reports the cluster-wide counts. Sizes are in bytes, as in heketi
9 and later.
"""

from collections.abc import Iterator

from gd2raft.core import model
from gd2raft.core.monitoring.exposition import gauge, head, sample
from gd2raft.core.storage import devices
from gd2raft.core.storage.devices import hex_of
from gd2raft.rest.heketi import schemas

OF_DEVICE = {
    "size_bytes": "Total size of the device.",
    "free_bytes": "Free space on the device.",
    "used_bytes": "Space on the device that is allocated to bricks.",
    "brick_count": "Bricks on the device.",
}


def figures(view: model.View, cluster_id: str, peer_id: str) -> Iterator[str]:
    cluster = hex_of(cluster_id)
    peers = len(view.reader.list(model.PEERS))  # Avoid decoding thousands of records.
    yield gauge("heketi_up", "Always 1 while the daemon responds.", 1)
    yield gauge("heketi_cluster_count", "Number of clusters, which is always 1.", 1)
    for name, text, count in (
        ("nodes", "Number of nodes (peers).", peers if peers > 1 else len(schemas.nodes(view))),
        ("volumes", "Number of volumes in the cluster.", len(view.reader.list(model.VOLUMES))),
        ("block_volumes", "Number of block volumes, which is always 0.", 0),
    ):
        yield gauge(f"heketi_{name}_count", text, count, cluster=cluster)
    peer = view.peer(peer_id)
    host = schemas.managed(peer) or peer.hostname if peer is not None else ""
    here = {"cluster": cluster, "hostname": host}
    held = [(d, devices.spaces(view, d.id)) for d in devices.of_peer(view, peer_id)]
    yield gauge("heketi_device_count", "Devices of this peer.", len(held), **here)
    for name, text in OF_DEVICE.items():
        yield head(f"heketi_device_{name}", "gauge", text)
        for device, spaces in held:
            value = figure(name, device, spaces)
            yield sample(f"heketi_device_{name}", value, device=device.path, **here)


def figure(name: str, device: devices.Device, held: list[devices.Space]) -> int:
    return {
        "size_bytes": device.size,
        "free_bytes": devices.free(device, held),
        "used_bytes": devices.used(held),
        "brick_count": sum(not space.leaving for space in held),
    }[name]
