"""glusterd's snapshot files become records and are written back. tests/e2e/takeover_in_guest.py
does the same with the real glusterd.
"""

import shutil
import uuid
from pathlib import Path

import pytest
from msgspec.structs import replace

from gd2raft.config import Config
from gd2raft.conversions import missed_copies
from gd2raft.core import model, plan
from gd2raft.core.glusterd import takeover
from gd2raft.core.storage import disk_copies
from gd2raft.core.storage.disk_copies import DiskCopy
from gd2raft.devices.lvm_report import Volume
from gd2raft.features.snapshot import records as stored
from gd2raft.features.snapshot.glusterd_copies import OwnDisks
from gd2raft.gluster import glusterd_directory
from gd2raft.gluster.glusterd_directory import Values, parse, text_of
from gd2raft.mount_table import Mount
from gd2raft.takeover import back, check, logical_volumes, records, snapshots, snapshots_back
from gd2raft.takeover.journal import TakeoverRefused

pytestmark = pytest.mark.fast

RECORDED = Path(__file__).parent / "glusterd"
HIDDEN = "95f8aaabe6fe46a6a8dd9353c705fabc"
RESTORED = 32 * "a"
SNAP_ID = "49338827-fe8c-43b0-9285-207013f9b570"


def edit(file: Path, values: Values) -> None:
    file.write_text(text_of((parse(file.read_text()) if file.exists() else {}) | values))


def move_to_copies(volume: Path, name: str) -> None:
    for number, file in enumerate(sorted(volume.glob("bricks/*")), 1):
        disk = {"device_path": f"/dev/vg{number}/{name}_0", "fs-type": "xfs", "mnt-opts": "rw"}
        path = f"/run/gluster/snaps/{name}/brick{number}/b1"
        edit(file, {"path": path, "mount_dir": "/b1", **disk})


def as_of_11(workdir: Path, *, made_by_11: bool = True) -> None:
    """Give the files the keys of glusterd 11, which adds none to the copies of version 10."""
    for file in (*workdir.glob("vols/arb/bricks/*"), *workdir.glob("snaps/*/*/bricks/*")):
        values = parse(file.read_text())
        del values["device_path"]
        file.write_text(text_of(values | ({"origin_path": "/bricks/old"} if made_by_11 else {})))
    if made_by_11:
        edit(workdir / "snaps/s1" / HIDDEN / "info", {"snap_plugin": "LVM"})
        restored = {"restored_from_snapname": "s0", "restored_from_snapname_id": RESTORED}
        edit(workdir / "vols/arb/info", {"snap_plugin": "LVM", **restored})


@pytest.fixture
def workdir(tmp_path: Path) -> Path:
    """Volume rep has the activated snapshot s1, and volume arb was restored from another one."""
    made = shutil.copytree(RECORDED, tmp_path / "glusterd")
    hidden = shutil.copytree(made / "vols/rep", made / "snaps/s1" / HIDDEN)
    edit(hidden / "info", {"volume-id": str(uuid.UUID(HIDDEN)), "parent_volname": "rep"})
    move_to_copies(hidden, HIDDEN)
    own = {"snap-id": SNAP_ID, "status": "2", "desc": "first one", "time-stamp": "1798284214"}
    edit(made / "snaps/s1/info", own)
    edit(made / "vols/arb/info", {"restored_from_snap": SNAP_ID, "snap-max-hard-limit": "9"})
    move_to_copies(made / "vols/arb", RESTORED)
    edit(made / "options", {"auto-delete": "enable"})
    return made


def taken_over(workdir: Path) -> dict[str, model.Record]:
    known = glusterd_directory.read(workdir)
    return records.records(known, "pool", ["peer1"], Config()) | snapshots.records(known)


def view_of(found: dict[str, model.Record]) -> model.View:
    return model.View(records.state_of(found))


def problems(workdir: Path) -> list[str]:
    facts = check.Facts(directory=glusterd_directory.read(workdir), peers=())
    return [problem.message for problem in check.problems(facts)]


def test_snapshots_limits_and_restored_bricks_are_kept(workdir: Path) -> None:
    assert problems(workdir) == []
    view = view_of(taken_over(workdir))
    (snapshot,), rep, arb = stored.all_snapshots(view), view.volume("rep"), view.volume("arb")
    assert rep and arb and (snapshot.id, snapshot.volume_name) == (SNAP_ID, HIDDEN)
    assert snapshot.active and snapshot.description == "first one"
    copies = stored.copies_of(view, snapshot)
    assert list(copies) == [brick.id for brick in rep.bricks()], "it can be restored in place"
    assert [(c.mount, c.location and c.location.group) for c in copies.values()] == [
        (f"/run/gluster/snaps/{HIDDEN}/brick{n}", f"vg{n}") for n in (1, 2, 3)
    ]
    below = [disk_copies.under(view, brick) for brick in arb.bricks()]
    assert all(copy and copy.mounted and copy.keep_data for copy in below)
    assert stored.own_limit(view, "arb") == 9 and stored.settings(view).auto_delete
    assert list(takeover.against_going_back(view)) == []


@pytest.mark.parametrize(
    ("file", "line", "expected"),
    [
        ("snaps/s1/info", "status=3", "s1 is being created, deleted or restored"),
        (f"snaps/s1/{HIDDEN}/bricks/peer2:-bricks-rep", "fs-type=zfs", "on ZFS"),
        (f"snaps/s1/{HIDDEN}/info", "snap_plugin=ZFS", "on ZFS"),
        (f"snaps/s1/{HIDDEN}/info", "snap_plugin=btrfs", "on BTRFS"),
        (f"snaps/s1/{HIDDEN}/bricks/peer2:-bricks-rep", "path=/tank/s1/b1", "is not where"),
        ("vols/arb/info", "snap_plugin=ZFS", "volume arb was restored or cloned"),
        ("snaps/missed_snaps_list", f"peer:{SNAP_ID}={HIDDEN}:2:/run/b1:1:1", "was offline"),
    ],
)
@pytest.mark.parametrize("version", [10, 11])
def test_what_cannot_be_kept_is_refused(
    workdir: Path, version: int, file: str, line: str, expected: str
) -> None:
    if version == 11:
        as_of_11(workdir)
    with (workdir / file).open("a") as opened:
        opened.write(f"{line}\n")
    (problem,) = problems(workdir)
    assert expected in problem


def test_an_undo_writes_only_what_changed_in_a_form_that_can_be_taken_over(workdir: Path) -> None:
    found, known = taken_over(workdir), glusterd_directory.read(workdir)
    here = snapshots_back.Target(known.own["UUID"])
    assert snapshots_back.added_to({}, view_of(found), known, here).files == {}

    (old,) = stored.all_snapshots(view_of(found))
    new = replace(old, name="s2", id=str(uuid.uuid4()), active=False)
    del found[old.key]
    found |= {new.key: new, stored.SETTINGS: stored.Settings(hard_limit=5)}
    back.write(workdir, snapshots_back.added_to({}, view_of(found), known, here).files)

    again = view_of(taken_over(workdir))
    assert [(s.name, s.id, s.active, s.copies) for s in stored.all_snapshots(again)] == [
        ("s2", new.id, False, old.copies)
    ]
    assert stored.settings(again) == stored.Settings(hard_limit=5)
    assert len(list(workdir.glob(f"snaps/s2/{HIDDEN}/*.vol"))) == 3


def test_an_undo_names_the_snapshots_that_glusterd_cannot_use(workdir: Path) -> None:
    found = taken_over(workdir)
    for key, copy in found.items():
        if isinstance(copy, DiskCopy) and copy.location and not copy.is_brick:
            found[key] = replace(copy, location=replace(copy.location, backend="btrfs"))
    assert list(takeover.against_going_back(view_of(found))) == [
        "snapshot s1 is on btrfs, and glusterd supports only LVM (delete it)"
    ]


def own_copies(workdir: Path) -> list[DiskCopy]:
    """Return the copies of the first peer: the snapshot's, and then the two of volume arb."""
    own = glusterd_directory.read(workdir).own["UUID"]
    copies = disk_copies.of_peer(view_of(taken_over(workdir)), own)
    return sorted(copies, key=lambda copy: copy.path)


def thin(name: str, minor: int = -1, group: str = "vg") -> Volume:
    return Volume(
        vg_name=group,
        vg_uuid=f"id-{group}",
        lv_name=name,
        lv_uuid=f"{name}@{group}",
        lv_size=1,
        lv_kernel_major=253 if minor >= 0 else -1,
        lv_kernel_minor=minor,
    )


def mount(point: str, minor: int) -> Mount:
    return Mount(f"253:{minor}", "/", point, "xfs", "/dev/x", "rw")


@pytest.mark.parametrize(
    ("made_by_11", "numbers"), [(True, [0, 1, 2]), (False, [0, 0, 0])], ids=["by 11", "by 10"]
)
def test_without_a_device_the_name_follows_the_version_that_made_the_copy(
    workdir: Path, made_by_11: bool, numbers: list[int]
) -> None:
    as_of_11(workdir, made_by_11=made_by_11)
    assert problems(workdir) == []
    view = view_of(taken_over(workdir))
    (snapshot,), arb = stored.all_snapshots(view), view.volume("arb")
    names = [copy.location.name for copy in stored.copies_of(view, snapshot).values()]
    assert names == [f"{HIDDEN}_{number}" for number in numbers]
    assert arb and all(disk_copies.under(view, brick) for brick in arb.bricks())


def test_a_copy_is_found_by_its_mount_its_name_or_its_origin_and_is_never_guessed(
    workdir: Path,
) -> None:
    as_of_11(workdir)
    copy = own_copies(workdir)[1]
    name, root = f"{RESTORED}_0", mount("/", 9)

    def found(volumes: list[Volume], *mounts: Mount) -> str | None:
        located = OwnDisks(volumes, [root, *mounts]).located(copy)
        return located and f"{located.location.disk}/{located.location.name}"

    twice = [thin(name), thin(name, group="other"), thin("old", 2, "other")]
    assert found([thin(name)]) == f"id-vg/{name}"
    assert found([thin(name), thin("renamed", 1)], mount(copy.mount, 1)) == "id-vg/renamed"
    assert found(twice, mount("/bricks", 2)) == f"id-other/{name}"
    assert found(twice) is None and found([]) is None
    assert found([thin(name)], mount(copy.mount, 7)) is None, "another disk holds the brick now"


def test_an_undo_converts_the_files_of_10_if_11_is_installed_by_then(workdir: Path) -> None:
    view, known = view_of(taken_over(workdir)), glusterd_directory.read(workdir)
    points = {copy.id: ["/bricks"] for copy in own_copies(workdir)}
    mounts = [mount("/", 9), mount("/bricks", 1)]
    target = snapshots_back.Target(known.own["UUID"], is_11=True, points=points, mounts=mounts)
    files, names = snapshots_back.added_to({}, view, known, target)
    back.write(workdir, files)

    now = glusterd_directory.read(workdir)
    hidden, (arb,) = now.snapshots[0].volume, [v for v in now.volumes if v.name == "arb"]
    assert hidden.info["snap_plugin"] == arb.info["snap_plugin"] == "LVM"
    bricks = [*hidden.listed_bricks(), *arb.listed_bricks()]
    assert not any("device_path" in brick for brick in bricks)
    own = [brick["origin_path"] for brick in bricks if brick["uuid"] == target.peer_id]
    assert own == ["/bricks/rep", "/bricks", "/bricks"], "each exists before any copy is mounted"
    stem = uuid.UUID(arb.info["volume-id"]).hex
    assert sorted(names[id] for id in points) == sorted([f"{HIDDEN}_0", f"{stem}_0", f"{stem}_3"])


def test_a_logical_volume_that_has_a_wanted_name_is_moved_aside(workdir: Path) -> None:
    copy = own_copies(workdir)[0]
    disks = OwnDisks([thin(f"{HIDDEN}_0", group="vg1"), thin("wanted", group="vg1")], [])
    planned = logical_volumes.renamings([copy], {copy.id: "wanted"}, disks)
    assert [(each.ours, each.theirs) for each in planned] == [
        (f"{HIDDEN}_0", "wanted"),
        ("wanted", "was_wanted_wanted"),
    ]
    with pytest.raises(TakeoverRefused, match="needs a mounted file system in volume group vg1"):
        logical_volumes.origins([copy], disks)


def test_the_copies_that_an_earlier_release_left_out_are_found_again(workdir: Path) -> None:
    as_of_11(workdir)
    known, right = glusterd_directory.read(workdir), taken_over(workdir)
    (snapshot,) = stored.all_snapshots(view_of(right))
    lacking = {key: record for key, record in right.items() if not isinstance(record, DiskCopy)}
    view = view_of(lacking | {snapshot.key: replace(snapshot, copies={})})

    found = list(missed_copies.missed(view, known, known.own["UUID"]))
    assert sorted((each.copy for each in found), key=lambda c: c.path) == own_copies(workdir)
    changes = {c.key: c.record for c in missed_copies.changes(plan.View(view.reader), found)}
    own = next(snapshot.source.bricks()).id
    assert changes[snapshot.key]["copies"] == {own: snapshot.copies[own]}

    del lacking[snapshot.key], lacking[model.volume_key("arb")]
    assert not list(missed_copies.missed(view_of(lacking), known, known.own["UUID"]))
