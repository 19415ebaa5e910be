"""Volume snapshots with real bricks and mounts, on a btrfs file system for each peer."""

import errno
import os
import signal
from pathlib import Path
from xml.etree import ElementTree

import pytest
from kit.machine import run_well
from kit.peer import BIN, Peer
from kit.pool import Pool
from kit.snapshot_volumes import DISK, checksums, fill, pool, read, take, volume
from searches import long_only

from bench.rig.rest import CLIENT_PORT
from bench.rig.waiting import until

__all__ = ["pool"]  # pytest finds these by name.

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]


def gluster(peer: Peer, *words: str) -> str:
    ran = peer.gluster(*words)
    assert ran.code == 0, ran
    return ran.out


def xml(peer: Peer, *words: str) -> ElementTree.Element:
    return ElementTree.fromstring(gluster(peer, "--xml", "snapshot", *words))


def copies_on(peer: Peer) -> list[str]:
    store = peer.machine.seen(Path(DISK)) / ".gd2-copies"
    return os.listdir(store) if store.exists() else []


def snapshot_mounts(peer: Peer) -> list[str]:
    table = peer.machine.run(["cat", "/proc/self/mounts"]).stdout
    return [line.split()[1] for line in table.splitlines() if " /run/gluster/snaps/" in line]


def online(peer: Peer, snapshot: str) -> list[bool]:
    status = peer.get(f"/v1/snapshots/{snapshot}/status")
    return [each["brick"]["online"] for each in status["snapbrickstatus"]]


def power_off(peer: Peer) -> None:
    """Kill everything on the peer, and remove the mounts that only the daemon would make again."""
    peer.kill()
    for pid in peer.machine.gluster_processes():
        peer.machine.run(["kill", f"-{int(signal.SIGKILL)}", str(pid)])
    until(lambda: not peer.machine.gluster_processes(), "its processes have exited")
    for point in snapshot_mounts(peer):
        run_well(peer.machine, ["umount", "-l", point])
    run_well(peer.machine, ["rm", "-rf", "/run/gluster/snaps"])


def findings(peer: Peer) -> dict[str, str]:
    return {each["code"]: each["what"] for each in peer.get("/v1/health")["findings"]}


def clear(pool: Pool, *volumes: str) -> None:
    """Delete the volumes with their snapshots, and check that nothing of them is left."""
    for mount in pool.mounts:
        mount.detach()
    pool.mounts.clear()
    gluster(pool[0], "snapshot", "delete", "all")
    for name in volumes:
        pool.remove(name)
    for peer in pool.peers:
        until(lambda: not (copies_on(peer) or snapshot_mounts(peer)), "no copy is left")  # noqa: B023
        until(lambda: not peer.brick_pids(), "no brick is left")  # noqa: B023


def test_the_gluster_command_takes_serves_restores_and_clones_snapshots(pool: Pool) -> None:
    first, second, third = pool.peers
    live = volume(pool, "rep", replica=3)
    monday = fill(live.path, "monday")
    output = gluster(
        first, "snapshot", "create", "mon", "rep", "no-timestamp", "description", "a <b>"
    )
    assert output == "snapshot create: success: Snap mon created successfully\n"
    tuesday = fill(live.path, "tuesday")
    gluster(first, "volume", "set", "rep", "features.uss", "enable")
    later = xml(second, "create", "tue", "rep").findtext("snapCreate/snapshot/name") or ""
    assert later.startswith("tue_GMT-")
    assert gluster(third, "snapshot", "list", "rep").split() == ["mon", later]
    assert first.get("/v1/volumes/rep")["snap-list"] == ["mon", later]
    assert xml(first, "info", "mon").findtext(".//description") == "a <b>"
    assert "Snaps Available           : 254" in gluster(first, "snapshot", "info", "volume", "rep")
    assert (
        "Snapshot mon already exists"
        in first.gluster("snapshot", "create", "mon", "rep", "no-timestamp").err
    )

    assert not snapshot_mounts(first)
    gluster(first, "snapshot", "activate", "mon")
    running = [each.text for each in xml(first, "status").iter("brick_running")]
    assert running == ["Yes"] * 3 + ["No"] * 3
    old = pool.mount("snaps/mon/rep", 1)
    assert checksums(old.path) == monday
    with pytest.raises(OSError) as refusal:
        (old.path / "d" / "same-0").write_text("changed")
    assert refusal.value.errno == errno.EROFS
    old.detach()

    # snapd learns of an activation while it is running.
    until(lambda: checksums(live.path / ".snaps" / "mon") == monday, ".snaps shows the snapshot")
    first.gd2_done("snapshot", "activate", later)
    until(lambda: checksums(live.path / ".snaps" / later) == tuesday, ".snaps shows the second one")
    assert "Snapshot Daemon on localhost" in gluster(first, "volume", "status", "rep", "snapd")
    gluster(first, "snapshot", "deactivate", later)
    pid = first.get("/v1/snapshots/mon/status")["snapbrickstatus"][0]["brick"]["pid"]
    first.kill_process(pid, signal.SIGTERM)
    until(
        lambda: "/snaps/" in findings(first).get("SERVICE_OFFLINE", ""), "health reports the brick"
    )
    assert findings(first)["SERVICE_OFFLINE"].startswith("snapshot mon: brick /run/")
    assert "gd2 snapshot activate mon force" in str(first.get("/v1/health"))
    gluster(first, "snapshot", "activate", "mon", "force")
    assert online(first, "mon") == [True] * 3
    assert len(snapshot_mounts(first)) == 1

    assert "needs to be stopped" in first.gluster("snapshot", "restore", "mon").err
    live.detach()
    paths = pool.online("rep").keys()
    first.must("POST", "/v1/volumes/rep/stop")
    assert "as it has 2 snapshots" in first.gluster("volume", "delete", "rep").err
    restored = first.gd2_done("snapshot", "restore", "mon")
    assert "option features.uss changes from enable to its default" in restored.err
    assert [len(copies_on(peer)) for peer in pool.peers] == [2, 2, 2]
    first.must("POST", "/v1/volumes/rep/start")
    assert pool.online("rep").keys() == paths
    assert read(pool, "rep") == monday

    gluster(second, "snapshot", "clone", "twin", later)
    first.must("POST", "/v1/volumes/twin/start")
    twin = pool.mount("twin")
    assert checksums(twin.path) == tuesday
    changed = fill(twin.path, "twin")

    # The peer returns from a power cut to serve one snapshot and the clone, and to delete the other.
    power_off(third)
    until(lambda: sum(peer["online"] for peer in first.peers()) == 2, "the peer counts as offline")
    gluster(first, "snapshot", "delete", later)
    assert (len(copies_on(first)), len(copies_on(third))) == (2, 3)
    third.start().ready()
    until(lambda: online(first, "mon") == [True] * 3, "the snapshot is served again")
    until(lambda: len(copies_on(third)) == 2, "the returning peer has deleted its copy")
    pool.online("twin")
    assert read(pool, "snaps/mon/rep", 2) == monday
    assert read(pool, "twin", 2) == changed
    events = first.get("/v1/events")
    assert [e["data"]["snapshot"] for e in events if e["name"] == "SNAPSHOT_DELETED"] == [later]
    clear(pool, "rep", "twin")


def test_force_takes_a_snapshot_without_one_arbiter_brick_and_it_can_be_restored(
    pool: Pool,
) -> None:
    first, second, _ = pool.peers
    live = volume(pool, "arb", replica=3, arbiter=1)
    fill(live.path, "early")
    brick, path = f"{second.address}:{DISK}/arb1/brick", f"{DISK}/arb1/brick"
    second.kill_process(pool.online("arb")[brick], signal.SIGTERM)
    until(lambda: not pool.brick_status("arb")[1]["online"], "the brick is down")
    wanted = fill(live.path, "degraded")
    assert "add `force`" in first.gd2("snapshot", "create", "s", "arb", "no-timestamp").err
    assert brick in first.gd2_done("snapshot", "create", "s", "arb", "no-timestamp", "force").err
    first.gd2_done("snapshot", "activate", "s")
    assert online(first, "s") == [True, False, True]
    assert read(pool, "snaps/s/arb") == wanted

    first.gd2_done("volume", "start", "arb", "force")
    fill(live.path, "late")
    live.detach()
    first.must("POST", "/v1/volumes/arb/stop")
    assert first.call("POST", "/v1/snapshots/s/restore").code == "snapshot-incomplete"
    assert "reset-brick" in first.gd2_done("snapshot", "restore", "s", "force").err
    first.must("POST", "/v1/volumes/arb/start")
    assert [each["online"] for each in pool.brick_status("arb")] == [True, False, True]
    assert read(pool, "arb") == wanted

    run_well(second.machine, ["rm", "-r", path])
    first.gd2_done("volume", "reset-brick", "arb", brick, brick, "commit")

    def healed() -> bool:
        found = checksums(second.machine.seen(Path(path)))
        return {name: s for name, s in found.items() if not name.startswith(".")} == wanted

    until(healed, "self-heal has refilled the brick", 100)
    clear(pool, "arb")


@pytest.mark.parametrize(
    ("name", "peers", "shape"),
    [
        ("spread", (0, 1, 2), {}),
        ("coded", (0, 1, 2), {"disperse": 3, "disperse-redundancy": 1}),
        pytest.param("both", (0, 1, 2, 0), {"replica": 2}, marks=long_only),
    ],
)
def test_other_types_of_volume_are_served_and_restored(
    pool: Pool, name: str, peers: tuple[int, ...], shape: dict[str, int]
) -> None:
    live = volume(pool, name, peers, **shape)
    wanted = fill(live.path, "early")
    take(pool[0], "s", name)
    fill(live.path, "late")
    pool[0].must("POST", "/v1/snapshots/s/activate")
    assert read(pool, f"snaps/s/{name}") == wanted
    live.detach()
    pool[0].must("POST", f"/v1/volumes/{name}/stop")
    if "disperse" in shape:  # One copy is lost, as after the replacement of a disk.
        pool[0].must("POST", "/v1/snapshots/s/deactivate")
        (copy,) = copies_on(pool[2])
        run_well(pool[2].machine, ["btrfs", "subvolume", "delete", f"{DISK}/.gd2-copies/{copy}"])
        assert "no longer on the disk" in pool[0].gd2_done("snapshot", "status", "s").out
        assert "has all files" in pool[0].gd2_done("snapshot", "activate", "s").err
        assert online(pool[0], "s") == [True, True, False]
        assert read(pool, f"snaps/s/{name}") == wanted
        assert pool[0].call("POST", "/v1/snapshots/s/restore").code == "snapshot-incomplete"
    pool[0].must("POST", "/v1/snapshots/s/restore", {"force": "disperse" in shape})
    pool[0].must("POST", f"/v1/volumes/{name}/start")
    assert read(pool, name) == wanted
    if "disperse" in shape:
        lost = until(lambda: findings(pool[0])["DISK_COPY_LOST"], "health reports the lost copy")
        assert f"snapshot s has lost its copy of brick {DISK}/coded2/brick" in lost
    clear(pool, name)
    assert "DISK_COPY_LOST" not in findings(pool[0])


def test_the_backup_script_of_the_manual_archives_a_volume(pool: Pool) -> None:
    first, page = pool[0], Path(__file__).parents[2] / "docs" / "operate" / "backup-volume.md"
    script = page.read_text().partition("```sh\n")[2].partition("```")[0]
    assert script.startswith("#!/bin/sh\n# Usage: backup-volume ")
    mount = volume(pool, "saved", (1,)).path
    (private := mount / "private").mkdir(mode=0o700)
    (private / "note").write_text("only for the team")
    os.chown(private, 2001, 2001)
    fill(mount, "early")
    wanted = checksums(mount)
    first.gd2_done("volume", "set", "saved", "server.root-squash", "on")
    (target := first.directory / "backup").mkdir()
    settings = [
        f"PATH={BIN}:{os.environ['PATH']}",
        f"SERVER={first.address}",
        f"GD2_ENDPOINTS=http://{first.address}:{CLIENT_PORT}",
        f"GD2_AUTH_SECRET={(first.state / 'auth').read_text().strip()}",
    ]
    run_well(first.machine, ["env", *settings, "sh", "-c", script, "sh", "saved", target], 120)
    (archive,) = target.glob("*.tar.gz")
    run_well(first.machine, ["tar", "--extract", "--file", archive, "--directory", target])
    archive.unlink()
    assert checksums(target) == wanted and first.get("/v1/snapshots") == []
    clear(pool, "saved")


def test_a_schedule_catches_up_on_a_missed_run_and_auto_delete_frees_the_oldest(pool: Pool) -> None:
    first = pool[0]
    volume(pool, "timed", (0,)).detach()
    first.must("POST", "/v1/volumes/timed/stop")
    output = first.gd2_done("snapshot", "schedule", "timed", "--daily", "2", "--weekly", "1")
    assert "will fail" not in output.err
    assert "not started" in until(lambda: findings(first).get("SNAPSHOT_MISSED"), "it is reported")
    first.must("POST", "/v1/volumes/timed/start")
    (group,) = until(lambda: first.get("/v1/snapshots"), "the run is repeated", 60)
    assert group["snaps"][0]["periods"] == ["daily", "weekly"]
    until(lambda: "SNAPSHOT_MISSED" not in findings(first), "the finding has ended")
    assert "timed-auto_GMT-" in first.gd2_done("snapshot", "list").out
    first.gd2_done("snapshot", "schedule", "timed", "off")

    first.gd2_done("snapshot", "config", "timed", "snap-max-hard-limit", "2")
    first.gd2_done("snapshot", "config", "activate-on-create", "enable", "auto-delete", "enable")
    for name in ("second", "third"):
        take(first, name, "timed")
    assert "Effective snap-max-soft-limit : 1 (90%)" in gluster(
        first, "snapshot", "config", "timed"
    )
    assert first.get("/v1/volumes/timed")["snap-list"] == ["third"] and online(first, "third") == [
        True
    ]
    assert (len(copies_on(first)), len(snapshot_mounts(first))) == (1, 1)
    for setting in ("activate-on-create", "auto-delete"):
        gluster(first, "snapshot", "config", setting, "disable")
    clear(pool, "timed")
