"""A real single-node Kubernetes on a machine with systemd, and the pods that tests run on it."""

import contextlib
import json
import shlex
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import kubernetes_tools as tools
import systemd_machine
from systemd_machine import HERE, SystemdMachine

from bench.rig.waiting import until

BUSYBOX = "lab.invalid/busybox:1"
PAUSE = ("sh", "-c", "trap exit TERM; sleep inf & wait")  # Process 1 ignores untrapped signals.
SIDECARS = ("csi-provisioner", "csi-resizer")
WAIT_S = 200.0
LOGS = """tail -n 15 /var/log/{kubelet,containerd}.log /var/log/pods/*/*/*.log | cut -c -400
journalctl -u gd2raft-csi -n 30; kubectl get events -A | tail -n 30"""


def why_not() -> str:
    if not Path("/sys/fs/cgroup/memory").is_dir():
        return "the Kubernetes lab needs cgroup v1"
    return systemd_machine.why_not() or tools.why_not("go", "micromamba")


class Cluster:
    def __init__(self, node: SystemdMachine) -> None:
        self.node = node

    def put(self, name: str, text: str) -> None:
        self.node.path(f"{HERE}/{name}").write_text(text)

    def wait(self, command: str) -> None:
        until(lambda: self.node.done(command) is not None, command, WAIT_S, every=2)

    def get(self, what: str) -> Any:
        return json.loads(self.node.done(f"kubectl get {what} -o json 2> /dev/null"))

    def apply(self, kind: str, name: str, spec: object, **metadata: object) -> None:
        head = {"apiVersion": "v1", "kind": kind, "metadata": {"name": name, **metadata}}
        self.put("object.json", json.dumps(head | {"spec": spec}))
        self.node.done("kubectl apply -f object.json")

    def add_pod(self, name: str, claim: str, script: str = "sleep inf") -> None:
        """Create a pod that does not run as root and has the claim at /data."""
        container = {"name": "main", "image": BUSYBOX, "command": ["sh", "-ec", script]}
        spec = {
            "containers": [container | {"volumeMounts": [{"name": "v", "mountPath": "/data"}]}],
            "volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": claim}}],
            "securityContext": {"runAsUser": 1000, "runAsGroup": 1000},
            "restartPolicy": "Never",
            "terminationGracePeriodSeconds": 1,
        }
        self.apply("Pod", name, spec)

    def start_pod(self, name: str, claim: str, script: str = "sleep inf") -> None:
        self.add_pod(name, claim, script)
        self.wait(f"kubectl wait --for=condition=Ready pod/{name}")

    def exec(self, pod: str, script: str) -> str:
        return self.node.done(f"kubectl exec {pod} -- sh -ec {shlex.quote(script)}")

    def import_image(self, name: str, program: Path, *arguments: str) -> None:
        """Make an image that runs one static program."""
        run, path = self.node.done, f"/bin/{program.name}"
        run(f"mkdir -p layer/bin && mkdir -m 1777 layer/tmp && cp {program} layer/bin")
        if program.name == "busybox":
            run(f"chroot layer {path} --install -s /bin")
        digest = run("tar -C layer -cf layer.tar . && sha256sum layer.tar").split()[0]
        config = {
            "architecture": run("dpkg --print-architecture"),
            "os": "linux",
            "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest}"]},
            "config": {"Entrypoint": [path, *arguments], "Env": ["PATH=/bin"]},
        }
        self.put("config.json", json.dumps(config))
        manifest = {"Config": "config.json", "RepoTags": [name], "Layers": ["layer.tar"]}
        self.put("manifest.json", json.dumps([manifest]))
        run("tar -c manifest.json config.json layer.tar | ctr -n k8s.io images import -")
        run("rm -r layer layer.tar")


@contextlib.contextmanager
def kubernetes(neighbours: int) -> Iterator[Cluster]:
    """Start a cluster that has busybox and the sidecars as images, and no outside network."""
    programs, runtime = tools.kubernetes(), tools.runtime()
    sidecars = [tools.go_program(name) for name in SIDECARS]
    with systemd_machine.systemd_machine(1 << 20, neighbours=neighbours) as node:
        # `runc exec` enters the root of the mount namespace, so a chroot is not enough.
        move = ["mount", "--no-mtab", "--move", node.host.directory / "root", "/"]
        subprocess.run(["nsenter", f"--target={node.pid}", "--mount", "--pid", *move], check=True)
        cluster = Cluster(node)
        try:
            cluster.put("node.sh", Path(__file__).with_name("kubernetes_node.sh").read_text())
            node.done(f"bash node.sh {programs} {runtime} {node.host.address}")
            cluster.import_image(BUSYBOX, next(runtime.glob("**/bin/busybox")), *PAUSE)
            for program in sidecars:
                tag = f"{program.name}:{tools.GO_PROGRAMS[program.name][1]}"
                cluster.import_image(f"registry.k8s.io/sig-storage/{tag}", program)
            cluster.wait(f"kubectl wait --for=condition=Ready node/{node.host.name}")
            cluster.wait("kubectl get serviceaccount default")
            yield cluster
        except Exception:
            print(node.type(LOGS).out)
            raise
