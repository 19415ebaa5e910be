"""Devices over REST: replies, lookup by path and id, and placement previews."""

from typing import Any
from urllib.parse import quote

import pytest
from rest_kit import OTHER, PEER, Rest
from volumes_kit import code_of, good

from gd2raft.core.storage import devices

pytestmark = pytest.mark.fast

GIB = 1 << 30
ROUTE, ONE = "/v1/devices/{peer}", "/v1/devices/{peer}/{device}"
DISK = quote("/srv/bricks", safe="")


def equipped(rest: Rest) -> list[str]:
    """Add a device to both peers and return the device ids."""
    found = []
    for number, peer in enumerate((PEER, OTHER), 1):
        device = devices.Device(
            id=f"{number:032x}",
            peer_id=peer,
            path="/srv/bricks",
            provisioner="loop",
            size=8 * GIB,
            mounts="/state/mounts",
        )
        rest.do(lambda device=device: rest.api.put(devices.device_key(device.id), device))
        found.append(device.id)
    return found


def sized(**more: Any) -> dict[str, Any]:
    return {"name": "v1", "size": 2 * GIB, "replica": 2, **more}


def test_a_device_is_added_shown_changed_and_removed(rest: Rest) -> None:
    body = {
        "device": "/srv/bricks",
        "provisioner": "loop",
        "size": 5 * GIB,
        "tags": {"tier": "gold"},
    }
    device = good(rest, "POST", "/v1/devices/node2", ROUTE, body, status=201)
    assert (device["device"], device["peer-id"], device["host"], device["state"]) == (
        "/srv/bricks",
        OTHER,
        "node2",
        "online",
    )
    for name in (DISK, device["id"]):
        assert good(rest, "GET", f"/v1/devices/node2/{name}", ONE)["id"] == device["id"]
    assert (
        good(rest, "GET", "/v1/devices", "/v1/devices")
        == good(rest, "GET", "/v1/devices/node2", ROUTE)
        == [device]
    )
    assert good(rest, "GET", "/v1/devices/node1", ROUTE) == []
    assert (
        good(rest, "POST", f"/v1/devices/node2/{DISK}", ONE, {"state": "failed"})["state"]
        == "failed"
    )
    change = {"change-type": "update", "tags": {"a": "b"}}
    assert good(rest, "POST", f"/v1/devices/node2/{DISK}/tags", f"{ONE}/tags", change)["tags"] == {
        "tier": "gold",
        "a": "b",
    }
    assert (
        good(rest, "POST", f"/v1/devices/node2/{DISK}/resync", f"{ONE}/resync", {})["id"]
        == device["id"]
    )
    assert rest.ask("DELETE", f"/v1/devices/node2/{DISK}").status == 204
    assert code_of(rest, "GET", f"/v1/devices/node2/{DISK}") == (404, "device-not-found")


@pytest.mark.parametrize(
    ("path", "body", "expected"),
    [
        ("nobody", {"device": "/d"}, (404, "peer-not-found")),
        ("node2", {"device": "sdb"}, (400, "bad-device")),
        ("node2", {"device": "/d", "provisioner": "zfs"}, (400, "bad-request")),
        ("node2", {"device": "/d", "nonsense": 1}, (400, "bad-request")),
        ("node2/" + DISK, {"state": "broken"}, (400, "bad-request")),
        ("node2/%2Fnowhere", {"state": "failed"}, (404, "device-not-found")),
        ("node2/" + DISK, {"state": "failed"}, (404, "device-not-found")),
    ],
)
def test_an_invalid_request_is_refused_with_a_reason(
    rest: Rest, path: str, body: dict[str, Any], expected: tuple[int, str]
) -> None:
    assert code_of(rest, "POST", f"/v1/devices/{path}", body) == expected


def test_a_placement_is_previewed_without_being_applied(rest: Rest) -> None:
    ids = equipped(rest)
    plan = good(rest, "POST", "/v1/placement", "/v1/placement", sized())
    (bricks,) = plan["sets"]
    assert plan["size"] == 2 * GIB and sorted(b["device"] for b in bricks) == ids
    assert {(b["size"], b["device-path"], b["type"]) for b in bricks} == {
        (2 * GIB, "/srv/bricks", "Brick")
    }
    assert rest.get("/v1/volumes").json == []
    why = rest.ask("POST", "/v1/placement", sized(replica=3)).error
    assert (
        why["message"].startswith("No space: ")
        and "node1:/srv/bricks rejected because" in why["message"]
    )
    assert code_of(rest, "POST", "/v1/placement", sized(name="-x")) == (400, "bad-name")


def test_a_volume_by_size_shows_its_capacity_and_its_bricks_on_their_devices(rest: Rest) -> None:
    equipped(rest)
    volume = good(rest, "POST", "/v1/volumes", "/v1/volumes", sized(), status=201)
    assert volume["capacity"] == 2 * GIB
    for device in good(rest, "GET", "/v1/devices", "/v1/devices"):
        (brick,) = device["bricks"]
        assert (brick["volume"], brick["taken"], brick["leaving"]) == ("v1", 2 * GIB, False)
        assert device["size"] == {"capacity": 8 * GIB, "used": 2 * GIB, "free": 6 * GIB}
    assert rest.ask("DELETE", "/v1/volumes/v1").status == 204
    assert [d["bricks"][0]["leaving"] for d in good(rest, "GET", "/v1/devices", "/v1/devices")] == [
        True,
        True,
    ]


def test_a_volume_is_resized_and_its_move_is_ordered_shown_and_cancelled(rest: Rest) -> None:
    _, other = equipped(rest)
    good(
        rest,
        "POST",
        "/v1/volumes",
        "/v1/volumes",
        sized(replica=0, **{"limit-peers": [PEER]}),
        status=201,
    )
    resize, move = "/v1/volumes/{volume}/resize", "/v1/volumes/{volume}/move"
    grown = good(rest, "POST", "/v1/volumes/v1/resize", resize, {"size": 3 * GIB})
    assert grown["capacity"] == 3 * GIB
    tags = {"tags": {"tier": "ssd"}}
    good(
        rest,
        "POST",
        f"/v1/devices/node2/{other}/tags",
        f"{ONE}/tags",
        {**tags, "change-type": "set"},
    )
    good(rest, "POST", "/v1/volumes/v1/move", move, tags)
    status = good(rest, "GET", "/v1/volumes/v1/move", move)
    assert (status["state"], status["left-size"]) == ("blocked", 3 * GIB)
    good(rest, "DELETE", "/v1/volumes/v1/move", move)
    assert good(rest, "GET", "/v1/volumes/v1/move", move)["state"] == "none"
