"""Disk health, with a directory as sysfs and a script as smartctl. See also test_e2e_smart.py."""

import asyncio
import json
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from pool_kit import Pool, peer_id
from snapshot_kit import do

from gd2raft import mount_table
from gd2raft.core import model
from gd2raft.core.findings import Finding
from gd2raft.core.kv import Commit
from gd2raft.core.pool.housekeeping import is_housekeeping
from gd2raft.features.smart import health, listing, records, smartctl, topology, watch
from gd2raft.mount_table import Mount

pytestmark = pytest.mark.fast
HOUR_S, DAY_S = 3600, 86400
WELL = {"model_name": "Model", "serial_number": "S1", "smart_status": {"passed": True}}
FAILED = WELL | {"smart_status": {"passed": False}}
ASLEEP = {"smartctl": {"messages": [{"string": "Device is in STANDBY mode, exit(2)"}]}}


def ata(reallocated: int = 0, pending: int = 0) -> dict[str, Any]:
    table = [
        {"id": 5, "name": "Reallocated_Sector_Ct", "raw": {"string": f"{reallocated} (2000 0)"}},
        {"id": 197, "name": "Current_Pending_Sector", "raw": {"string": str(pending)}},
    ]
    return WELL | {"ata_smart_attributes": {"table": table}}


def nvme(**log: int) -> dict[str, Any]:
    return WELL | {"nvme_smart_health_information_log": log}


def attribute(number: int, name: str, value: int, **more: str) -> dict[str, Any]:
    row = {"id": number, "name": name, "value": value, **more}
    return WELL | {"ata_smart_attributes": {"table": [row]}}


def endurance(used: int) -> dict[str, Any]:
    row = {"name": "Percentage Used Endurance Indicator", "value": used}
    return {"ata_device_statistics": {"pages": [{"table": [row]}]}}


def self_tests(*passed: bool | None) -> dict[str, Any]:
    table = [{"status": {} if each is None else {"passed": each}} for each in passed]
    return WELL | {"ata_smart_self_test_log": {"standard": {"table": table}}}


class Machine:
    """Peer 1 with a simulated clock. Its brick is on sda, and its state on a virtual disk."""

    def __init__(self, root: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.root, self.now, self.pool = root, 1e9, Pool(4)
        self.peer_id, self.view, self.store = peer_id(1), self.pool.view, self
        self.state_dir, self.brick = root / "state", root / "bricks/v"
        self.state_dir.mkdir()
        self.brick.mkdir(parents=True)
        self.table: list[Mount] = []
        self.mount(Path("/"), self.block("vda"))
        self.mount(root / "bricks", self.block("sda", {"device/model": "", "device/wwid": "naa.1"}))
        self.pool.volume("v", f"node1:{self.brick}", "node2:/b", "node3:/b", replica=3)
        clock = SimpleNamespace(time=lambda: self.now, monotonic=lambda: self.now)
        script = f"echo $0 >> {root}/calls; cat {root}/answer; exit 8"
        monkeypatch.setattr(watch, "time", clock)
        monkeypatch.setattr(topology, "SYS", root / "sys")
        monkeypatch.setattr(mount_table, "mounts", lambda: self.table)
        monkeypatch.setattr(smartctl, "COMMAND", ("sh", "-c", script))
        self.restart()

    def block(self, name: str, files: dict[str, str] | None = None, *below: Path) -> Path:
        (directory := self.root / "sys/block" / name).mkdir(parents=True, exist_ok=True)
        for file, text in (files or {}).items():
            (directory / file).parent.mkdir(exist_ok=True)
            (directory / file).write_text(text)
        for each in below:
            (directory / "slaves").mkdir(exist_ok=True)
            (directory / "slaves" / each.name).symlink_to(each)
        return directory

    def mount(self, point: Path, block: Path, fstype: str = "xfs") -> None:
        (link := self.root / f"sys/dev/block/8:{len(self.table)}").parent.mkdir(
            parents=True, exist_ok=True
        )
        link.symlink_to(block)
        self.table.append(Mount(link.name, "/", str(point), fstype, f"/dev/{block.name}", "rw"))

    def restart(self) -> None:
        self.watch = watch.Watch(self)  # type: ignore[arg-type]

    def bricks(self, volume: model.Volume) -> list[model.Brick]:
        return [brick for brick in volume.bricks() if brick.peer_id == self.peer_id]

    async def commit(self, commit: Commit, timeout_s: float) -> None:
        self.pool.commit(commit)

    def after(self, seconds: float, answer: object) -> str:
        """Let the time pass while the disk answers like this, and return what health reports."""
        (self.root / "answer").write_text(json.dumps(answer))
        self.now += seconds
        asyncio.run(self.watch.reconcile())
        return "\n".join(finding.what for finding in self.findings())

    def findings(self) -> list[Finding]:
        return list(health.CHECK.find(self.view()))

    def listed(self) -> list[listing.DiskReading]:
        return [each for each in listing.readings(self.watch) if each.volume]

    def calls(self) -> list[str]:
        return (self.root / "calls").read_text().split()


@pytest.fixture
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Machine:
    return Machine(tmp_path, monkeypatch)


@pytest.mark.parametrize(
    ("answer", "problem"),
    [
        (FAILED, "it has failed its own health assessment"),
        (nvme(critical_warning=9), "nearly used up; it has become read-only"),
        (nvme(percentage_used=90), "it has used 90% of its rated writes"),
        (WELL | {"scsi_percentage_used_endurance_indicator": 97}, "97% of its rated writes"),
        (attribute(177, "Wear_Leveling_Count", 3), "97% of its rated writes"),
        (attribute(202, "Percent_Lifetime_Remain", 0), "100% of its rated writes"),
        (attribute(233, "Media_Wearout_Indicator", 1) | endurance(140), "140% of its rated writes"),
        (attribute(10, "Spin_Retry_Count", 9, when_failed="now"), "limit for Spin_Retry_Count"),
        (ata(pending=1), "it has 1 pending sector"),
        (ata(100), "it has 100 reallocated sectors"),
        (self_tests(None, False, True), "its latest self-test"),
        (
            WELL | {"nvme_self_test_log": {"table": [{"self_test_result": {"value": 7}}]}},
            "self-test",
        ),
        (WELL | {"scsi_self_test_0": {"result": {"value": 7}}}, "self-test"),
        (nvme(media_errors=7), "7 uncorrected errors"),
        (WELL | {"scsi_error_counter_log": {"read": {"total_uncorrected_errors": 1}}}, "error"),
    ],
)
def test_a_finding_names_the_disk_its_brick_and_the_command(
    machine: Machine, answer: object, problem: str
) -> None:
    what = machine.after(60, answer)
    assert what.startswith("disk /dev/sda (Model, serial number S1) of peer node1 is failing")
    assert what.endswith(f"{problem}. It holds brick node1:{machine.brick} of volume v")
    assert f"gd2 volume replace-brick v node1:{machine.brick} " in machine.findings()[0].advice


@pytest.mark.parametrize(
    "answer",
    [
        WELL,
        nvme(percentage_used=89),
        ata(40),
        ASLEEP,
        [],
        {"smart_status": 3},
        None,
        self_tests(None, True, False),
        attribute(230, "Media_Wearout_Indicator", 1),
        attribute(177, "Wear_Range_Delta", 0),
        attribute(177, "Wear_Leveling_Count", 0) | {"in_smartctl_database": False},
        attribute(190, "Airflow_Temperature_Cel", 60, when_failed="past"),
    ],
)
def test_a_healthy_sleeping_or_unintelligible_disk_raises_nothing(
    machine: Machine, answer: object
) -> None:
    assert machine.after(60, answer) == ""
    assert machine.calls() == ["/dev/sda"]


def test_a_healthy_disk_is_read_daily_and_stored_once_as_housekeeping(machine: Machine) -> None:
    machine.after(60, ata())
    revision = machine.pool.state.revision
    for _ in range(48):
        machine.after(HOUR_S, ata())
    assert (len(machine.calls()), machine.pool.state.revision) == (3, revision)
    assert is_housekeeping(records.DISKS + machine.peer_id)


def test_growing_counts_are_reported_across_restarts_until_they_are_stable(machine: Machine):
    machine.after(60, ata(8))
    machine.restart()
    assert "pending sectors have grown from 0 to 2" in machine.after(60, ata(8, 2))
    assert machine.after(HOUR_S, ata(8, 0)) == ""
    assert "reallocated sectors have grown from 8 to 9" in machine.after(DAY_S, ata(9))
    assert "from 8 to 20" in machine.after(20 * DAY_S, ata(20))
    assert "from 8 to 20" in machine.after(29 * DAY_S, ata(20))
    assert machine.after(DAY_S, ata(20)) == ""
    scsi = WELL | {"scsi_grown_defect_list": 21}
    assert "from 20 to 21" in machine.after(DAY_S, scsi)


def test_a_finding_outlasts_sleep_and_restarts_but_not_a_new_disk(machine: Machine) -> None:
    what = machine.after(60, FAILED)
    machine.restart()
    assert machine.after(60, ASLEEP) == what
    machine.block("sda", {"device/wwid": "naa.2"})
    assert machine.after(60, ata(5) | {"serial_number": "S2"}) == ""
    assert [disk.serial for disk in records.of_peer(machine.view(), machine.peer_id)] == ["S2"]


@pytest.mark.parametrize("command", [("no-such-smartctl",), ("sh", "-c", "sleep 1000")])
def test_a_missing_or_hanging_smartctl_raises_nothing(
    machine: Machine, monkeypatch: pytest.MonkeyPatch, command: tuple[str, ...]
) -> None:
    monkeypatch.setattr(smartctl, "COMMAND", command)
    monkeypatch.setattr(smartctl, "TIMEOUT_S", 0.05)
    assert machine.after(60, FAILED) == ""
    assert machine.listed()[0].error.startswith(("smartctl is missing", "smartctl did not finish"))


def test_a_disk_that_hangs_does_not_hide_another(machine: Machine, monkeypatch: Any) -> None:
    machine.mount(machine.state_dir, machine.block("sdb", {"device/model": ""}))
    script = f"test $0 = /dev/sda && sleep 1000; cat {machine.root}/answer"
    monkeypatch.setattr(smartctl, "COMMAND", ("sh", "-c", script))
    monkeypatch.setattr(smartctl, "TIMEOUT_S", 1.0)
    assert machine.after(60, FAILED).endswith("It holds the state directory")
    assert "gd2 cluster export" in machine.findings()[0].advice


def test_the_files_of_a_volume_without_redundancy_are_moved_and_not_dropped(machine: Machine):
    do(machine.pool, "volume-delete", volume="v")
    machine.pool.volume("plain", f"node1:{machine.brick}")
    machine.after(60, FAILED)
    assert machine.findings()[0].advice.endswith(f"plain node1:{machine.brick} start`")
    do(machine.pool, "volume-delete", volume="plain")
    assert machine.findings() == []


def test_disks_are_found_through_loops_lvm_raid_partitions_and_btrfs(machine: Machine) -> None:
    enclosed = {"device/model": "", "device/wwid": "the same for all"}
    disks = {name: machine.block(name, enclosed) for name in ("sdb", "sdc", "sdd")}
    parts = [machine.block(f"{name}/{name}1", {"partition": "1"}) for name in ("sdb", "sdc")]
    raid = machine.block("md0", {"md/level": "raid1\n"}, *parts)
    machine.mount(machine.root / "images", machine.block("dm-0", {}, raid))
    image = {"loop/backing_file": f"{machine.root}/images/a.img\n"}
    machine.mount(machine.brick, machine.block("loop0", image))
    (members := machine.root / "sys/fs/btrfs/uuid/devices").mkdir(parents=True)
    for member in (disks["sdd"], parts[1]):
        (members / member.name).symlink_to(member)
    machine.mount(machine.state_dir, disks["sdd"], "btrfs")
    brick, state = str(machine.brick), str(machine.state_dir)
    found = topology.layout_of({brick: brick, state: state}).disks
    assert {disk.device: (disk.paths, disk.arrays) for disk in found.values()} == {
        "/dev/sdb": ({brick}, {"/dev/md0"}),
        "/dev/sdc": ({brick, state}, {"/dev/md0"}),
        "/dev/sdd": ({state}, set()),
    }


def test_the_record_of_a_detached_peer_is_deleted(machine: Machine) -> None:
    machine.pool.store(key := records.DISKS + peer_id(4), records.Disks())
    do(machine.pool, "peer-remove", peer="node4")
    assert machine.pool.get(key) is None


def test_pending_sectors_never_become_normal_but_old_errors_do(machine: Machine) -> None:
    machine.after(60, ata())
    damaged = ata(pending=640) | nvme(media_errors=2)
    assert "from 0 to 640; it has had 2 uncorrected errors" in machine.after(DAY_S, damaged)
    assert "failing: it has 640 pending sectors. " in machine.after(90 * DAY_S, damaged)


def test_the_list_has_the_last_reading_and_says_why_there_is_no_newer_one(machine: Machine) -> None:
    assert [each.error for each in machine.listed()] == [listing.NOT_YET]
    machine.after(60, ata(3))
    good, state = listing.readings(machine.watch)
    assert (good.device, good.state) == ("/dev/sda", "good") and "sectors: 3" in good.summary
    assert state.state == "unknown" and "/dev/vda is a virtual disk" in state.error
    machine.after(DAY_S, ASLEEP)
    (asleep,) = machine.listed()
    assert (asleep.state, asleep.read_at) == ("unknown", good.read_at) and "STANDBY" in asleep.error
    machine.after(HOUR_S, FAILED)
    assert machine.listed()[0].state == "failing"


def test_a_brick_without_a_known_disk_is_listed_with_the_reason(machine: Machine) -> None:
    machine.table.append(Mount("0:50", "/", str(machine.brick), "zfs", "tank/v", "rw"))
    machine.after(60, WELL)
    assert "ZFS" in machine.listed()[0].error
    machine.brick.rmdir()
    machine.after(60, WELL)
    assert "missing" in machine.listed()[0].error


def test_a_multipath_disk_is_read_once_through_a_working_path(machine: Machine) -> None:
    states = {"sdb": "offline", "sdc": "running", "sdd": "running"}
    paths = [machine.block(n, {"device/model": "", "device/state": s}) for n, s in states.items()]
    machine.mount(machine.brick, machine.block("dm-0", {"dm/uuid": "mpath-3600"}, *paths))
    machine.after(60, WELL)
    assert machine.calls() == [each.device for each in machine.listed()] == ["/dev/sdc"]
