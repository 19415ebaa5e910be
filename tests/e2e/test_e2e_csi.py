"""The CSI driver on a machine that is not a peer, without Kubernetes."""

import mmap
import os
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from kit.csi import MIB, SHARED, CallFailed, Driver
from kit.machine import run_well
from kit.pool import MakePool, open_pool

from bench.peers.against import environment_of
from bench.rig.waiting import pause, until

pytestmark = pytest.mark.real

DATA = os.urandom(MIB)


@pytest.fixture(scope="module")
def driver(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Driver]:
    with open_pool(1, tmp_path_factory.mktemp("p"), "namespaces", spare=1) as pool:
        with Driver(pool.start()) as running:
            yield running
        assert running.secrets["secret"].strip() not in running.log.read_text()
        assert "Traceback" not in running.log.read_text()


@pytest.fixture(scope="module")
def root(driver: Driver) -> Path:
    return driver.pool.mount("gv0").path


def write(file: Path, mebibytes: int) -> None:
    with file.open("wb", buffering=0) as opened:
        for _ in range(mebibytes):
            opened.write(DATA)
            os.fsync(opened.fileno())


def limited_paths(driver: Driver) -> list[str]:
    return [limit["path"] for limit in driver.pool[0].get("/v1/quota/gv0/limit")]


def fill_expand_and_delete(driver: Driver, root: Path) -> None:
    handle = driver.create("life")
    assert driver.create("life") == handle == "gv0/csi/life"
    path = driver.publish(handle, "/run/life")
    assert path.stat().st_mode & 0o777 == 0o777
    with pytest.raises(OSError, match="Disk quota exceeded"):
        write(path / "full", 12)
    assert driver.expand(handle, 32 * MIB) == driver.expand(handle, MIB) == 32 * MIB
    write(path / "more", 12)
    assert (root / "csi/life/more").read_bytes() == DATA * 12
    (usage,) = driver.call("NodeGetVolumeStats", volume_id=handle, volume_path="/run/life").usage
    assert usage.total == 32 * MIB and usage.used >= 12 * MIB
    for _ in range(2):
        driver.unpublish(handle, "/run/life")
        driver.call("DeleteVolume", volume_id=handle)
    assert "life" not in os.listdir(root / "csi") and "/csi/life" not in limited_paths(driver)
    driver.clients(0)


def test_a_claim_is_filled_expanded_and_deleted(driver: Driver, root: Path) -> None:
    fill_expand_and_delete(driver, root)


@pytest.mark.long
@pytest.mark.timeout(1500)
def test_quota_limits_a_claim_on_glusterfs_11(make_pool: MakePool) -> None:
    """quotad is reported to crash in GlusterFS 11.0."""
    pool = make_pool(2, "namespaces", spare=1)
    for machine in (*(peer.machine for peer in pool.peers), *pool.spare):
        machine.install_debian(13)
        assert "glusterfs 11.1" in machine.run(["glusterfs", "--version"]).stdout

    def quotads() -> list[int]:
        found = (item for peer in pool.peers for item in peer.machine.gluster_processes().items())
        return [pid for pid, argv in found if "quotad" in " ".join(argv)]

    with Driver(pool.start().form()) as driver:
        until(lambda: len(quotads()) == 2, "each peer runs quotad")
        before = quotads()
        fill_expand_and_delete(driver, pool.mount("gv0").path)
        assert quotads() == before


def test_existing_data_is_mounted_but_never_deleted(driver: Driver, root: Path) -> None:
    for directory in ("www", "csi/foreign"):
        (root / directory).mkdir(parents=True)
        (root / directory / "file").write_bytes(DATA)
    for handle, file in (("gv0", "www/file"), ("gv0/www", "file")):
        with pytest.raises(CallFailed, match="INVALID_ARGUMENT: the driver did not create"):
            driver.call("DeleteVolume", volume_id=handle)
        for _ in range(2):
            path = driver.publish(handle, "/run/static", readonly=True)
        assert (path / file).read_bytes() == DATA
        with pytest.raises(OSError, match="Read-only"):
            (path / file).unlink()
        with pytest.raises(CallFailed, match="ALREADY_EXISTS"):
            driver.publish(handle, "/run/static")
        driver.unpublish(handle, "/run/static")
    with pytest.raises(CallFailed, match=r"ALREADY_EXISTS.*has files"):
        driver.create("foreign")
    with pytest.raises(CallFailed, match="UNAUTHENTICATED"):
        wrong = driver.secrets | {"secret": "wrong"}
        driver.call("DeleteVolume", volume_id="gv0/csi/foreign", secrets=wrong)
    (root / "csi/link").symlink_to("../www")
    with pytest.raises(CallFailed, match="NOT_FOUND"):
        driver.publish("gv0/csi/link", "/run/static")
    driver.call("DeleteVolume", volume_id="gv0/csi/link")
    assert (root / "www/file").read_bytes() == (root / "csi/foreign/file").read_bytes() == DATA


@pytest.mark.parametrize(
    ("fields", "error"),
    [
        ({"parameters": {}}, "INVALID_ARGUMENT: the parameter `volume`"),
        ({"parameters": {"volume": "gv0", "size": "1"}}, "INVALID_ARGUMENT: unknown parameter"),
        ({"parameters": {"volume": "other"}}, "PERMISSION_DENIED"),
        ({"secrets": {"user": "csi"}}, "INVALID_ARGUMENT.*secret, ca.crt"),
        ({"volume_capabilities": [{"block": {}}]}, "INVALID_ARGUMENT.*Filesystem"),
        ({"volume_content_source": {"volume": {}}}, "INVALID_ARGUMENT.*clones"),
        ({"size": -1}, "INVALID_ARGUMENT: invalid capacity"),
    ],
)
def test_a_bad_claim_is_refused_with_a_reason(driver: Driver, fields: dict, error: str) -> None:
    with pytest.raises(CallFailed, match=error):
        driver.create("bad", **fields)


def test_a_volume_that_cannot_limit_claims_is_refused(driver: Driver) -> None:
    peer = driver.pool[0]
    driver.pool.made("images", options={"features.shard": "on"})
    admin = driver.secrets | {"user": "gd2", "secret": (peer.state / "auth").read_text()}
    with pytest.raises(CallFailed, match=r"(?s)FAILED_PRECONDITION.*volume quota images enable"):
        driver.create("claim", parameters={"volume": "images"}, secrets=admin)
    peer.gd2_done("volume", "quota", "images", "enable")
    with pytest.raises(CallFailed, match="sharded volume images"):
        driver.create("claim", parameters={"volume": "images"}, secrets=admin)


@pytest.mark.parametrize(
    ("handle", "options", "error"),
    [
        ("gv0/missing", [], "NOT_FOUND: gv0/missing"),
        ("missing", [], "cannot mount volume missing"),
        ("gv0", ["nonsense"], "Invalid option nonsense"),
    ],
)
def test_a_failed_publish_leaves_no_directory_for_a_pod(
    driver: Driver, handle: str, options: list[str], error: str
) -> None:
    capability = SHARED | {"mount": {"mount_flags": options}}
    with pytest.raises(CallFailed, match=error):
        driver.publish(handle, "/run/failed", volume_capability=capability)
    assert not driver.machine.seen(Path("/run/failed")).exists()
    driver.clients(0)


def test_a_mount_outlives_the_driver_and_a_dead_one_is_replaced(driver: Driver) -> None:
    handle = driver.create("kept")
    path = driver.publish(handle, "/run/kept")
    (client,) = driver.clients(1)
    assert "already running" in driver.machine.run(driver.command).stderr
    with (path / "file").open("wb") as file:
        driver.kill()
        file.write(DATA)
    driver.start()
    driver.publish(handle, "/run/kept")
    assert driver.clients(1) == [client]
    run_well(driver.machine, ["kill", "-KILL", str(client)])
    assert (driver.publish(handle, "/run/kept") / "file").read_bytes() == DATA
    run_well(driver.machine, ["kill", "-KILL", str(*driver.clients(1))])
    driver.unpublish(handle, "/run/kept")


def assert_memory_is_shared(first: Path, second: Path) -> None:
    """SQLite's WAL mode keeps its index in such a map, and loses rows if there are two of them."""
    (first / "map").write_bytes(b"old")
    with (
        (first / "map").open("r+b") as written,
        (second / "map").open("rb") as read,
        mmap.mmap(written.fileno(), 0) as one,
        mmap.mmap(read.fileno(), 0, prot=mmap.PROT_READ) as other,
    ):
        assert other[:] == b"old"
        one[:] = b"new"
        assert other[:] == b"new"


def test_the_pods_of_a_node_share_one_client_for_a_claim(driver: Driver) -> None:
    handle, targets = driver.create("shared"), ["/run/first", "/run/second"]
    with ThreadPoolExecutor() as threads:
        assert_memory_is_shared(*threads.map(driver.publish, [handle] * 2, targets))
    reader = driver.publish(handle, "/run/reader", readonly=True)
    for target in targets:
        driver.unpublish(handle, target)
    with pytest.raises(CallFailed, match=r"FAILED_PRECONDITION.*mounted at /run/reader"):
        driver.call("DeleteVolume", volume_id=handle)
    assert_memory_is_shared(driver.publish(handle, "/run/first"), reader)
    with pytest.raises(OSError, match="Read-only"):
        (reader / "map").unlink()
    run_well(driver.machine, ["kill", "-KILL", str(*driver.clients(1))])
    assert_memory_is_shared(*(driver.publish(handle, target) for target in reversed(targets)))
    for target in (*targets, "/run/reader"):
        driver.unpublish(handle, target)
    driver.clients(0)


def test_only_pods_share_the_client_of_a_whole_volume(driver: Driver) -> None:
    targets = ["/run/administrator", "/run/kubelet/pods/a", "/run/kubelet/pods/b"]
    own, first, second = (driver.publish("gv0", target).stat().st_dev for target in targets)
    assert own != first == second
    for target in targets:
        driver.unpublish("gv0", target)
    driver.clients(0)


@pytest.mark.long
def test_a_new_pod_shares_the_client_that_release_0_9_0_has_started(
    driver: Driver, monkeypatch: pytest.MonkeyPatch
) -> None:
    handle = driver.create("upgraded")
    with environment_of("0.9.0") as variables, monkeypatch.context() as patch:
        path = f"PYTHONPATH={variables['PYTHONPATH']}"
        patch.setattr(driver, "command", ["env", path, *driver.command])
        driver.kill()
        driver.start()
        driver.publish(handle, "/run/reader", readonly=True)
        old = driver.publish(handle, "/run/old")
        clients = driver.clients(2)
        driver.kill()
    driver.start()
    driver.publish(handle, "/run/reader", readonly=True)
    assert_memory_is_shared(old, driver.publish(handle, "/run/new"))
    assert driver.clients(2) == clients
    for target in ("/run/old", "/run/new"):
        driver.unpublish(handle, target)
    write(driver.publish(handle, "/run/new") / "file", 1)  # The remaining client is read-only.
    for target in ("/run/reader", "/run/new"):
        driver.unpublish(handle, target)
    driver.clients(0)


def test_a_volume_for_several_clients_gets_its_mount_options(driver: Driver) -> None:
    driver.pool.made("locked")
    driver.pool[0].gd2_done("volume", "set", "locked", "group", "multi-client-locking")
    for flags, mode in (([], "enable"), (["direct-io-mode=disable"], "disable")):
        capability = SHARED | {"mount": {"mount_flags": flags}}
        driver.publish("locked", "/run/locked", volume_capability=capability)
        driver.clients(1)
        (arguments,) = driver.machine.gluster_processes().values()
        assert {f"--direct-io-mode={mode}", "--attribute-timeout=0"} <= set(arguments)
        driver.unpublish("locked", "/run/locked")
        driver.clients(0)


def test_a_new_dispersed_volume_gets_the_mount_options_of_its_protections(driver: Driver) -> None:
    peer = driver.pool[0]
    peer.gd2_done("volume", "create", "ec", "disperse", "3", *map(peer.brick, "xyz"), "force")
    peer.gd2_done("volume", "start", "ec")
    target = driver.publish("ec", "/run/ec")
    driver.clients(1)
    (arguments,) = driver.machine.gluster_processes().values()
    assert "--use-readdirp=no" in arguments and not (target / ".meta").exists()
    assert os.statvfs(target).f_flag & os.ST_NOSUID and os.statvfs(target).f_flag & os.ST_NODEV
    driver.unpublish("ec", "/run/ec")
    driver.clients(0)


def test_a_class_applies_its_group_unless_files_are_open(make_pool: MakePool) -> None:
    def create(name: str, group: str) -> str:
        return driver.create(name, parameters={"volume": "gv0", "group": group})

    with Driver(make_pool(1, "namespaces", spare=1).start()) as driver:
        with pytest.raises(CallFailed, match="INVALID_ARGUMENT: a class cannot name group"):
            create("site", "virt")
        handle = create("site", "read-mostly")
        with (driver.publish(handle, "/run/site") / "file").open("w+b"):
            driver.clients(1)
            (arguments,) = driver.machine.gluster_processes().values()
            assert "--negative-timeout=2" in arguments
            create("second", "read-mostly")
            with pytest.raises(CallFailed, match=r"FAILED_PRECONDITION.*new graph"):
                create("database", "multi-client-locking")
        driver.unpublish(handle, "/run/site")
        driver.clients(0)


def test_root_squash_is_named_before_anything_changes(driver: Driver, root: Path) -> None:
    handle = driver.create("before")
    (root / "csi/before/file").touch()
    driver.pool[0].gd2_done("volume", "set", "gv0", "server.root-squash", "on")
    try:
        with pytest.raises(CallFailed, match=r"FAILED_PRECONDITION.*server.root-squash off"):
            driver.create("squashed")
        with pytest.raises(CallFailed, match=r"FAILED_PRECONDITION.*server.root-squash off"):
            driver.call("DeleteVolume", volume_id=handle)
    finally:
        driver.pool[0].gd2_done("volume", "reset", "gv0", "server.root-squash")
    assert "squashed" not in os.listdir(root / "csi") and os.listdir(root / "csi/before")


def test_a_hung_mount_blocks_neither_other_calls_nor_its_removal(driver: Driver) -> None:
    driver.publish("gv0", "/run/hung")
    client = str(*driver.clients(1))
    run_well(driver.machine, ["kill", "-STOP", client])
    try:
        with pytest.raises((TimeoutError, CallFailed)):
            driver.call("NodeGetVolumeStats", 1, volume_id="gv0", volume_path="/run/hung")
        with pytest.raises(CallFailed, match="ABORTED"):
            driver.call("NodeGetVolumeStats", volume_id="gv0", volume_path="/run/hung")
        with ThreadPoolExecutor() as threads:
            assert len(set(threads.map(driver.create, "abcd"))) == 4
        driver.unpublish("gv0", "/run/hung")
    finally:
        run_well(driver.machine, ["kill", "-CONT", client])
    driver.clients(0)


@pytest.mark.long
def test_a_deletion_continues_after_its_deadline(driver: Driver, root: Path) -> None:
    handle = driver.create("large")
    for number in range(500):
        (root / f"csi/large/{number}").mkdir()
    with pytest.raises((TimeoutError, CallFailed)):
        driver.call("DeleteVolume", 0.2, volume_id=handle)
    until(lambda: "/csi/large" not in limited_paths(driver), "the limit is removed", every=1)
    assert "large" not in os.listdir(root / "csi")


@pytest.mark.long
@pytest.mark.parametrize("delay_s", [0.02, 0.05, 0.1, 0.2, 0.4])
def test_calls_can_be_repeated_after_a_kill(driver: Driver, root: Path, delay_s: float) -> None:
    def interrupt_and_repeat(call):
        with ThreadPoolExecutor() as threads:
            threads.submit(call)
            pause(delay_s)
            driver.kill()
        driver.start()
        return until(call, "the repeated call succeeds")

    handle = interrupt_and_repeat(lambda: driver.create("killed"))
    path = interrupt_and_repeat(lambda: driver.publish(handle, "/run/killed"))
    assert path.stat().st_mode & 0o777 == 0o777
    write(path / "file", 1)
    assert (root / "csi/killed/file").read_bytes() == DATA
    driver.unpublish(handle, "/run/killed")
    interrupt_and_repeat(lambda: driver.call("DeleteVolume", volume_id=handle))
    assert "killed" not in os.listdir(root / "csi") and "/csi/killed" not in limited_paths(driver)
    driver.clients(0)
