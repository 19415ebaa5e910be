"""The package, the manifest and the manual's examples, with a real kubelet and three peers.

The node runs systemd and is not a peer. The tests share it, and the last one shuts it down.
"""

import os
import re
import shutil
from collections.abc import Iterator
from pathlib import Path

import built_packages
import pytest
import yaml
from deploy_machines import DEPLOY, ROOT
from kit.csi import MIB, prepare_volume
from kit.machine import ForkingNamespaced
from kit.network import defaults
from kit.pool import Pool
from kubernetes_lab import LOGS, WAIT_S, Cluster, kubernetes, why_not
from systemd_machine import HERE

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.long, pytest.mark.timeout(3600)]

MANUAL = ROOT / "docs/operate/kubernetes.md"
DRIVER_PID = "systemctl show --value -p MainPID gd2raft-csi"
CLIENTS = "pgrep -x glusterfs"
WRITER = """trap exit TERM; cd /data; exec 3> open; n=0
while [ ! -e /tmp/stop ]; do
  n=$((n + 1)); echo $n >&3; echo $n > file$n; sync open file$n; echo $n; sleep 1
done"""
"""Writes to an open file and to new files, prints what is durable, and fails at the first error."""


@pytest.fixture(scope="module")
def lab(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    if why := why_not():
        pytest.skip(why)
    package = built_packages.debian_package(tmp_path_factory)
    with kubernetes(neighbours=3) as cluster:
        for file in (package, *DEPLOY.glob("kubernetes/*.yaml")):
            shutil.copy(file, cluster.node.path(HERE))
        cluster.node.done("rm -f /usr/sbin/policy-rc.d /var/lib/man-db/auto-update")
        cluster.node.done("systemctl mask gd2raft && dpkg --install now.deb")
        yield cluster


@pytest.fixture(scope="module")
def pool(lab: Cluster) -> Iterator[Pool]:
    """Form the pool, and connect the cluster to it with the manual's commands."""
    pool = defaults(Pool([ForkingNamespaced(host) for host in lab.node.rig.hosts[1:]]))
    try:
        for name, text in prepare_volume(pool.start().admit(lab.node.host.address).form()).items():
            lab.put(name, text)
        peers = ",".join(peer.address for peer in pool.peers)
        for line in re.findall(r"^[#$] ((?:echo|systemctl|kubectl) .*)", MANUAL.read_text(), re.M):
            lab.node.done(line.replace("server1,server2,server3", peers))
        yield pool
    finally:
        pool.close()


@pytest.fixture(scope="module")
def root(pool: Pool) -> Path:
    pool[0].gd2_done("volume", "set", "gv0", "group", "fast-failover")
    return pool.mount("gv0", peer=1).path


@pytest.fixture
def cluster(lab: Cluster, pool: Pool) -> Iterator[Cluster]:
    yield lab
    print(lab.node.type(LOGS).out)
    lab.node.done("kubectl delete pods --all")
    lab.wait(f"! {CLIENTS}")


def example(name: str) -> dict:
    """Return the spec of an object in the manual."""
    found = map(yaml.safe_load, re.findall(r"```yaml\n(.*?)```", MANUAL.read_text(), re.S))
    return next(each["spec"] for each in found if each["metadata"]["name"] == name)


def claim(cluster: Cluster, name: str, size: str = "8Mi", **fields: object) -> str:
    """Create or expand a claim, and return the name of its PV."""
    spec = example("data") | {"resources": {"requests": {"storage": size}}} | fields
    cluster.apply("PersistentVolumeClaim", name, spec)
    cluster.wait(f"kubectl wait pvc/{name} --for=jsonpath={{.status.capacity.storage}}={size}")
    return cluster.get(f"pvc/{name}")["spec"]["volumeName"]


def fill_expand_and_delete(cluster: Cluster, pool: Pool, root: Path, name: str) -> None:
    volume = claim(cluster, name)
    cluster.start_pod(name, name)
    fill = "yes | dd of=/data/file bs=1M count=24 iflag=fullblock conv=fsync"
    with pytest.raises(AssertionError, match="quota exceeded"):
        cluster.exec(name, fill)
    claim(cluster, name, "64Mi")
    cluster.exec(name, fill)
    assert (root / "csi" / volume / "file").read_bytes() == b"y\n" * (12 * MIB)
    summary = f"/api/v1/nodes/{cluster.node.host.name}/proxy/stats/summary"
    sized = f'any(.pods[].volume[]?; .pvcRef.name == "{name}" and .capacityBytes == {64 * MIB})'
    cluster.wait(f"kubectl get --raw {summary} | jq -e '{sized}'")
    cluster.node.done(f"kubectl delete pod/{name} pvc/{name}")
    cluster.wait(f"kubectl wait --for=delete pv/{volume}")
    assert volume not in os.listdir(root / "csi")
    assert volume not in str(pool[1].get("/v1/quota/gv0/limit"))


def test_a_claim_is_filled_expanded_and_deleted(cluster: Cluster, pool: Pool, root: Path) -> None:
    fill_expand_and_delete(cluster, pool, root, "first")
    assert "forbidden" not in cluster.node.done("cat /var/log/pods/gd2raft*/*/*.log")


def test_claims_work_while_a_peer_is_offline(cluster: Cluster, pool: Pool, root: Path) -> None:
    pool[0].machine.unplug()  # The driver tries this peer first.
    try:
        fill_expand_and_delete(cluster, pool, root, "offline")
    finally:
        pool[0].machine.plug()
        pool.whole()


def test_a_recreated_pod_works_after_its_client_died(cluster: Cluster) -> None:
    claim(cluster, "single", accessModes=["ReadWriteOncePod"])
    cluster.start_pod("single", "single")
    cluster.exec("single", "echo kept > /data/file; sync /data/file")
    cluster.node.done(f"kill -KILL {int(cluster.node.done(CLIENTS))}")
    with pytest.raises(AssertionError, match="not connected"):
        cluster.exec("single", "echo lost > /data/other")
    cluster.node.done("kubectl delete pod single")
    cluster.start_pod("single", "single")
    assert cluster.exec("single", "cat /data/file") == "kept"


def test_existing_data_is_used_with_and_without_the_driver(
    cluster: Cluster, pool: Pool, root: Path
) -> None:
    (root / "www").mkdir()
    (root / "www/page").write_text("hello")
    for name in ("www", "plain"):
        cluster.apply("PersistentVolume", name, example(name))
        claim(cluster, name, "10Gi", storageClassName="", volumeName=name)
        cluster.add_pod(name, name)
    cluster.wait("kubectl get events | grep 'hostPath type check failed'")
    cluster.node.done(f"mkdir /mnt/gv0 && mount -t glusterfs {pool[0]}:/gv0 /mnt/gv0")
    cluster.wait("kubectl wait --for=condition=Ready pod/www pod/plain")
    assert [cluster.exec(name, "cat /data/page") for name in ("www", "plain")] == ["hello"] * 2
    cluster.node.done("umount -l /mnt/gv0")


def test_a_pv_of_the_removed_plugin_is_migrated(cluster: Cluster, root: Path) -> None:
    (root / "old").mkdir(0o750)
    os.chown(root / "old", 0, 2000)  # The pod can read it only through the annotation.
    (root / "old/file").write_text("from before")
    spec = {key: example("www")[key] for key in ("capacity", "accessModes")}
    spec["glusterfs"] = {"endpoints": "servers", "path": "/gv0/old"}
    spec["persistentVolumeReclaimPolicy"] = "Delete"
    cluster.apply(
        "PersistentVolume", "old", spec, annotations={"pv.beta.kubernetes.io/gid": "2000"}
    )
    claim(cluster, "old", "10Gi", storageClassName="", volumeName="old")
    (procedure,) = re.findall(r"```sh\n(.*?)```", MANUAL.read_text(), re.S)
    cluster.node.done(f"PV=old\n{procedure}")
    cluster.wait("kubectl wait pvc/old pv/old --for=jsonpath={.status.phase}=Bound")
    cluster.start_pod("old", "old")
    assert cluster.exec("old", "cat /data/file") == "from before"
    assert cluster.get("pv/old")["spec"]["persistentVolumeReclaimPolicy"] == "Retain"


def written(cluster: Cluster) -> int:
    lines = cluster.node.done("kubectl logs writer").splitlines()
    if not all(line.isdigit() for line in lines):
        pytest.fail(f"the writer saw an error: {lines[-3:]}")
    return len(lines)


def keeps_writing(cluster: Cluster) -> None:
    wanted = written(cluster) + 5
    until(lambda: written(cluster) >= wanted, "the pod keeps writing", WAIT_S, every=2)


def test_a_writing_pod_sees_no_error_during_maintenance(cluster: Cluster, pool: Pool) -> None:
    node, volume = cluster.node, claim(cluster, "writer")
    node.done("dpkg-deb -R now.deb new && sed -i '/^Version/s/$/+1/' new/DEBIAN/control")
    node.done("dpkg-deb -Znone --build new && rm -r new")
    cluster.start_pod("writer", "writer", WRITER)
    for restart in (f"kill -9 $({DRIVER_PID})", "systemctl restart gd2raft-csi", "dpkg -i new.deb"):
        before = node.done(DRIVER_PID)
        node.done(restart)
        cluster.wait(f"{DRIVER_PID} | grep -vx -e 0 -e {before}")
        keeps_writing(cluster)
    node.done("systemctl restart lab-kubelet")
    cluster.wait("kubectl logs writer")
    pool[0].gd2_done("volume", "add-brick", "gv0", *(p.brick("more") for p in pool.peers), "force")
    keeps_writing(cluster)
    cluster.start_pod("reader", "writer")
    old, new = pool[2].brick("gv0"), pool[2].brick("new")
    pool[0].gd2_done("volume", "replace-brick", "gv0", old, new, "commit", "force")
    keeps_writing(cluster)
    cluster.exec("writer", "touch /tmp/stop")
    cluster.wait("kubectl wait pod/writer --for=jsonpath={.status.phase}=Succeeded")

    lines = [f"{number + 1}\n" for number in range(written(cluster))]
    directory = pool.mount("gv0").path / "csi" / volume
    assert (directory / "open").read_text() == "".join(lines)
    assert [(directory / f"file{int(line)}").read_text() for line in lines] == lines
    assert cluster.exec("reader", "cat /data/open") == "".join(lines).strip()
    claim(cluster, "writer", "16Mi")  # The sidecars have found the new driver.


def test_the_node_shuts_down_while_a_pod_writes(lab: Cluster, pool: Pool) -> None:
    claim(lab, "last")
    lab.start_pod("writer", "last", WRITER)
    # No unit may rely on its timeout, and the network stops as it does with ifupdown.
    timeouts = "[Manager]\nDefaultTimeoutStopSec=1h\n"
    lab.node.path("etc/systemd/system.conf").write_text(timeouts)
    lab.node.done(
        "systemctl daemon-reexec && systemd-run --remain-after-exit"
        " -p Wants=network.target -p Before=network.target"
        " -p 'ExecStop=sh -c \"cat /proc/mounts > /root/mounts; ip link set eth0 down\"' true"
    )
    keeps_writing(lab)
    init = Path(f"/proc/{lab.node.pid}")
    with lab.node.path("root/mounts").open("w+") as record:
        lab.node.type("systemctl exit")
        until(lambda: not init.exists(), "the node has shut down", WAIT_S)
        mounts = record.read()
    assert mounts and "fuse.glusterfs" not in mounts
