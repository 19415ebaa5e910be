"""Resizes volumes on the real LVM. test_e2e_lvm.py runs this in a guest, and cuts its power.

The tests with `first_boot` and `second_boot` in their names share the daemon's state and the disks.
"""

import json
from pathlib import Path

import pytest
from kit.machine import ForkingLoopback
from kit.peer import Peer
from kit.resizes import WITH_HOLDS, mount_point, resize_until_held, sizes_of
from kit.snapshots import checksums, fill
from lvm_in_guest import GIB, MIB, WAIT_S, add, create, eventually, findings, new_disk, sh
from lvm_in_guest import daemon as daemon
from lvm_in_guest import peer as peer

LASTING = Path("/var/tmp/resize")
OPERATIONS = ["lvextend", "lvremove", "lvextend", "lvextend", "xfs_growfs", "sync", "record"]
NAMES = [f"at{number}" for number in range(len(OPERATIONS))]
DISKS = {name: f"/dev/ubd{letter}" for name, letter in zip(NAMES, "bcdefgh", strict=True)}
SIZE = 2 * GIB


def assert_records_match_lvm(peer: Peer) -> None:
    for device in peer.get("/v1/devices"):
        free = sh(f"vgs --noheadings --units b --nosuffix -o vg_free vg_{device['id']}")
        assert device["size"]["free"] == int(free), sh("lvs -a")


def post(peer: Peer, path: str, **body: object) -> str:
    """Return the message of the refusal, or "" after a success."""
    answer = peer.call("POST", f"/v1/{path}", body or None, timeout_s=3 * WAIT_S)
    return "" if answer.status < 300 else answer.message


def test_the_thin_pool_grows_by_the_snapshot_factor_and_snapshots_restore(peer: Peer) -> None:
    _, group = add(peer, new_disk(0, 5 * GIB))
    factor = {"snapshot": True, "snapshot-reserve-factor": 1.5}
    assert not post(peer, "volumes", name="v", size=GIB, **factor)
    assert not post(peer, "volumes/v/start")
    point = mount_point(peer, "v")
    small = fill(point / "brick")
    assert not post(peer, "snapshots", volname="v", snapname="before")
    assert not post(peer, "volumes/v/clone", name="twin")
    assert "shares the thin pools" in post(peer, "volumes/twin/resize", size=SIZE)
    assert "No space" in post(peer, "volumes/v/resize", size=4 * GIB)

    assert not post(peer, "volumes/v/resize", size=SIZE)
    columns = "--noheadings --units b --nosuffix -o lv_size,lv_metadata_size"
    assert sh(f"lvs {columns} {group}/tp_{point.name}").split() == [str(3 * GIB), str(16 * MIB)]
    assert sizes_of(peer, "v") == (SIZE, SIZE)
    assert_records_match_lvm(peer)
    large = fill(point / "brick")
    assert not post(peer, "snapshots", volname="v", snapname="after")

    assert not post(peer, "volumes/v/stop")
    for snapshot, files in (("before", small), ("after", large)):
        assert not post(peer, f"snapshots/{snapshot}/restore")
        assert checksums(point / "brick") == files and sizes_of(peer, "v") == (SIZE, SIZE)

    # Somebody else has taken the free space of the volume group.
    sh(f"lvcreate -Zn -an -l 100%FREE -n foreign {group}")
    assert "has not grown to 3 GiB" in post(peer, "volumes/v/resize", size=3 * GIB)
    eventually(lambda: "BRICK_NOT_GROWN" in findings(peer), "health reports the brick")
    sh(f"lvremove -f {group}/foreign")
    eventually(lambda: "BRICK_NOT_GROWN" not in findings(peer), "the resize is finished")
    assert sizes_of(peer, "v") == (3 * GIB, 3 * GIB)
    assert_records_match_lvm(peer)


def lasting_daemon(statement: str = "") -> Peer:
    made = Peer(ForkingLoopback("127.18.0.2", LASTING))
    if statement:
        made.altered(statement)
    eventually(made.start().answers, "the daemon answers")
    return made


def assert_finished(peer: Peer, size: int) -> None:
    try:
        eventually(lambda: not peer.get("/v1/transactions"), "the commands have ended")
        for name, files in json.loads((LASTING / "written").read_text()).items():
            eventually(lambda n=name: sizes_of(peer, n) == (size, size), f"{name} has grown")
            assert checksums(mount_point(peer, name) / "brick") == files
            assert peer.get(f"/v1/volumes/{name}")["capacity"] == size
        assert_records_match_lvm(peer)
        assert "BRICK_NOT_GROWN" not in findings(peer)
    except AssertionError as error:
        error.add_note(peer.log_tail())
        raise


@pytest.mark.parametrize("fault", ["kill", "first_boot"])
def test_resizes_are_interrupted_before_each_operation(fault: str) -> None:
    held = lasting_daemon(WITH_HOLDS)
    for disk in DISKS.values():
        add(held, disk)
    written = {name: fill(create(held, name, disk) / "brick") for name, disk in DISKS.items()}
    (LASTING / "written").write_text(json.dumps(written))
    sh("sync")
    assert resize_until_held(held, held, NAMES, SIZE) == OPERATIONS
    if fault == "kill":
        held.kill()
        assert_finished(lasting_daemon(), SIZE)


def test_the_resizes_are_finished_at_the_second_boot() -> None:
    assert_finished(lasting_daemon(), SIZE)
