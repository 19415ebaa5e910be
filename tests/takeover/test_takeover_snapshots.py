"""glusterd's snapshot files become records and are written back. tests/e2e/takeover_in_guest.py
does the same with the real glusterd.
"""

from __future__ import annotations

import shutil
import uuid
from pathlib import Path

import pytest
from msgspec.structs import replace

from gd2raft.config import Config
from gd2raft.core import model
from gd2raft.core.glusterd import takeover
from gd2raft.core.storage import disk_copies
from gd2raft.core.storage.disk_copies import DiskCopy
from gd2raft.features.snapshot import records as stored
from gd2raft.gluster import glusterd_directory
from gd2raft.gluster.glusterd_directory import Values, parse, text_of
from gd2raft.takeover import back, check, records, snapshots, snapshots_back

pytestmark = pytest.mark.fast

RECORDED = Path(__file__).parent / "glusterd"
HIDDEN = "95f8aaabe6fe46a6a8dd9353c705fabc"
SNAP_ID = "49338827-fe8c-43b0-9285-207013f9b570"


def edit(file: Path, values: Values) -> None:
    file.write_text(text_of((parse(file.read_text()) if file.exists() else {}) | values))


def move_to_copies(volume: Path, name: str) -> None:
    for number, file in enumerate(sorted(volume.glob("bricks/*")), 1):
        disk = {"device_path": f"/dev/vg{number}/{name}_0", "fs-type": "xfs", "mnt-opts": "rw"}
        path = f"/run/gluster/snaps/{name}/brick{number}/b1"
        edit(file, {"path": path, "mount_dir": "/b1", **disk})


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
    move_to_copies(made / "vols/arb", 32 * "a")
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
        ("snaps/missed_snaps_list", f"peer:{SNAP_ID}={HIDDEN}:2:/run/b1:1:1", "was offline"),
    ],
)
def test_what_cannot_be_kept_is_refused(workdir: Path, file: str, line: str, expected: str) -> None:
    with (workdir / file).open("a") as opened:
        opened.write(f"{line}\n")
    (problem,) = problems(workdir)
    assert expected in problem


def test_an_undo_writes_only_what_changed_in_a_form_that_can_be_taken_over(workdir: Path) -> None:
    found, known = taken_over(workdir), glusterd_directory.read(workdir)
    assert snapshots_back.added_to({}, view_of(found), known, known.own["UUID"]) == {}

    (old,) = stored.all_snapshots(view_of(found))
    new = replace(old, name="s2", id=str(uuid.uuid4()), active=False)
    del found[old.key]
    found |= {new.key: new, stored.SETTINGS: stored.Settings(hard_limit=5)}
    back.write(workdir, snapshots_back.added_to({}, view_of(found), known, known.own["UUID"]))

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
