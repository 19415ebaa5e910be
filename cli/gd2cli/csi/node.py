"""The CSI node calls. Each target path gets its own GlusterFS client."""

import os
from contextlib import nullcontext
from typing import NamedTuple

from grpclib import GRPCError, Status

from gd2cli.csi import handles, mounts
from gd2cli.csi.checks import exclusive, invalid, require, unsupported
from gd2cli.csi.generated import csi_pb2 as csi
from gd2cli.wire import Endpoint
from gd2raft import mount_table

Mode = csi.VolumeCapability.AccessMode
READERS = (Mode.SINGLE_NODE_READER_ONLY, Mode.MULTI_NODE_READER_ONLY)
STAT_S = 50.0  # A client waits 42 s for a silent brick.


class Node(NamedTuple):
    peers: tuple[Endpoint, ...]

    def publish(self, request: csi.NodePublishVolumeRequest) -> csi.NodePublishVolumeResponse:
        handle, target = handles.parse(request.volume_id), _target(request.target_path)
        if reason := unsupported([request.volume_capability]):
            raise invalid(reason)
        mode = request.volume_capability.access_mode.mode
        options = list(request.volume_capability.mount.mount_flags)
        options += ["ro"] if request.readonly or mode in READERS else []
        single = mode == Mode.SINGLE_NODE_SINGLE_WRITER
        with exclusive(target), exclusive(str(handle)) if single else nullcontext():
            if mount := mounts.at(target):
                same_mode = _read_only(mount.options) == _read_only(",".join(options))
                if not (mounts.shows(mount, handle) and same_mode):
                    raise GRPCError(Status.ALREADY_EXISTS, f"{target} has a different mount")
            elif single and any(_publishes(each, handle) for each in mount_table.mounts()):
                raise GRPCError(Status.FAILED_PRECONDITION, f"another pod is using {handle}")
            if not (mount and _usage(target)):
                self._mount(handle, target, options)
        return csi.NodePublishVolumeResponse()

    def _mount(self, handle: handles.Handle, target: str, options: list[str]) -> None:
        # A dead mount stays until its replacement works, so no pod sees the directory below it.
        with mounts.opened(self.peers, handle, options) as directory:
            mounts.remove(target)
            os.makedirs(target, 0o750)
            mounts.bind(directory, target)

    def unpublish(self, request: csi.NodeUnpublishVolumeRequest) -> csi.NodeUnpublishVolumeResponse:
        require(request, "volume_id")
        with exclusive(target := _target(request.target_path)):
            if (mount := mounts.at(target)) and mount.fstype != "fuse.glusterfs":
                raise invalid(f"{target} is not a GlusterFS mount")
            mounts.remove(target)
        return csi.NodeUnpublishVolumeResponse()

    def stats(self, request: csi.NodeGetVolumeStatsRequest) -> csi.NodeGetVolumeStatsResponse:
        require(request, "volume_id", "volume_path")
        handle, path = handles.parse(request.volume_id), request.volume_path
        if not ((mount := mounts.at(path)) and mounts.shows(mount, handle)):
            raise GRPCError(Status.NOT_FOUND, f"{handle} is not mounted at {path}")
        with exclusive(f"the usage of {path}"):
            if usage := _usage(path):
                return csi.NodeGetVolumeStatsResponse(usage=[usage])
        message = f"{path} is disconnected; if the volume is healthy, recreate the pod"
        raise GRPCError(Status.UNAVAILABLE, message)


def _target(path: str) -> str:
    if not os.path.isabs(path) or "\0" in path:
        raise invalid(f"target_path must be an absolute path, not {path!r}")
    return os.path.normpath(path)


def _read_only(options: str) -> bool:
    return "ro" in options.split(",")


def _publishes(mount: mount_table.Mount, handle: handles.Handle) -> bool:
    """Ignore whole volumes, which the administrator or another call may also have mounted."""
    return bool(handle.parts) and mounts.shows(mount, handle)


def _usage(path: str) -> csi.VolumeUsage | None:
    """Return None for a dead mount. A hung mount blocks only the child process."""
    done = mounts.run(["stat", "--file-system", "--format=%S %b %f %a", "--", path], STAT_S)
    if done.returncode:
        return None
    block_bytes, *blocks = map(int, done.stdout.split())
    total, free, available = (count * block_bytes for count in blocks)
    return csi.VolumeUsage(unit="BYTES", total=total, used=total - free, available=available)
