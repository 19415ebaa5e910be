"""Runs the CSI driver on a machine, and calls it as Kubernetes does."""

import asyncio
import os
from pathlib import Path
from typing import Any

from bench.rig.machine_kinds import Machine
from bench.rig.waiting import until

from .peer import BIN
from .pool import NO_SPINNING, Pool

MIB = 1 << 20
SHARED = {"mount": {}, "access_mode": {"mode": "MULTI_NODE_MULTI_WRITER"}}


class CallFailed(AssertionError):
    """Its text is "STATUS: message"."""


def prepare_volume(pool: Pool) -> dict[str, str]:
    """Create the volume gv0 with strict quota, and return the content of its Secret."""
    size = len(pool.peers)
    pool.made("gv0", options=NO_SPINNING, **({"replica": size} if size > 1 else {}))
    pool.online("gv0")
    for setting in ("enable", "soft-timeout 0", "hard-timeout 0"):
        pool[0].gd2_done("volume", "quota", "gv0", *setting.split())
    secret = pool[0].gd2_done("user", "add", "csi", "role", "operator", "volume", "gv0").out
    authority = (pool[0].state / "tls/services/ca.pem").read_text()
    return {"user": "csi", "secret": secret, "ca.crt": authority}


class Driver:
    """The driver on the pool's spare machine, which stops together with the pool."""

    def __init__(self, pool: Pool) -> None:
        self.pool = pool
        self.machine: Machine = pool.spare[0]
        self.machine.forks = False
        self.secrets = prepare_volume(pool.admit())
        self.socket = Path("/run/kubelet/plugins/csi.gd2raft/csi.sock")
        self.log = self.machine.directory / "driver.log"
        peers = ",".join(peer.address for peer in pool.peers)
        self.command = [BIN / "gd2", "csi", "serve", "--endpoints", peers]
        self.command += ["--kubelet-dir", "/run/kubelet"]

    def __enter__(self) -> Driver:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()
        print(self.log.read_text())

    def start(self) -> None:
        self.process = self.machine.start(self.command, self.log)
        until(lambda: self.call("Probe").ready.value, "the driver answers")

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def call(self, name: str, timeout_s: float = 120.0, /, **fields: object) -> Any:
        # The first tier collects this file without the extra `csi`.
        from grpclib import GRPCError
        from grpclib.client import Channel, UnaryUnaryMethod

        from gd2cli.csi.generated import csi_pb2

        services = csi_pb2.DESCRIPTOR.services_by_name.values()
        service = next(each.full_name for each in services if name in each.methods_by_name)
        request, response = (getattr(csi_pb2, name + kind) for kind in ("Request", "Response"))
        if "secrets" in request.DESCRIPTOR.fields_by_name and not name.startswith("Node"):
            fields.setdefault("secrets", self.secrets)

        async def send() -> Any:
            async with Channel(path=str(self.machine.seen(self.socket))) as channel:
                method = UnaryUnaryMethod(channel, f"/{service}/{name}", request, response)
                return await method(request(**fields), timeout=timeout_s)

        try:
            return asyncio.run(send())
        except GRPCError as error:
            raise CallFailed(f"{error.status.name}: {error.message}") from None

    def create(self, name: str, size: int = 4 * MIB, **fields: object) -> str:
        usual = {"parameters": {"volume": "gv0"}, "volume_capabilities": [SHARED]}
        usual["capacity_range"] = {"required_bytes": size}
        return self.call("CreateVolume", name=name, **usual | fields).volume.volume_id

    def expand(self, handle: str, size: int) -> int:
        fields = {"volume_id": handle, "capacity_range": {"required_bytes": size}}
        return self.call("ControllerExpandVolume", **fields).capacity_bytes

    def publish(self, handle: str, target: str, **fields: object) -> Path:
        """Return the path at which the test sees the mount."""
        fields.setdefault("volume_capability", SHARED)
        self.call("NodePublishVolume", volume_id=handle, target_path=target, **fields)
        return self.machine.seen(Path(target))

    def unpublish(self, handle: str, target: str) -> None:
        self.call("NodeUnpublishVolume", volume_id=handle, target_path=target)
        assert not os.path.lexists(self.machine.seen(Path(target)))

    def clients(self, count: int) -> list[int]:
        """Wait until this many GlusterFS clients run, and return their pids."""
        until(lambda: len(self.machine.gluster_processes()) == count, f"{count} clients run")
        return list(self.machine.gluster_processes())
