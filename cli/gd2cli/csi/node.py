"""The CSI node calls.

All target paths of a handle are binds of one GlusterFS client, so that the pods of a node share one
page cache. The client is found in the mount table and not through NodeStageVolume, which also covers
the target paths that an earlier release has published.
"""

import os
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from grpclib import GRPCError, Status

from gd2cli.csi import handles, mounts
from gd2cli.csi.checks import exclusive, invalid, require, unsupported
from gd2cli.csi.generated import csi_pb2 as csi
from gd2cli.transport.wire import Endpoint
from gd2raft import mount_table

Mode = csi.VolumeCapability.AccessMode
READERS = (Mode.SINGLE_NODE_READER_ONLY, Mode.MULTI_NODE_READER_ONLY)
STAT_S = 50.0  # A client waits 42 s for a silent brick.


class Node(NamedTuple):
    peers: tuple[Endpoint, ...]
    kubelet: Path

    def publish(self, request: csi.NodePublishVolumeRequest) -> csi.NodePublishVolumeResponse:
        handle, target = handles.parse(request.volume_id), _target(request.target_path)
        if reason := unsupported([request.volume_capability]):
            raise invalid(reason)
        mode = request.volume_capability.access_mode.mode
        options = list(request.volume_capability.mount.mount_flags)
        options += ["ro"] if mode in READERS else []
        read_only = request.readonly or _read_only(",".join(options))
        with exclusive(target), exclusive(str(handle), mounts.MOUNT_S):
            if mount := mounts.at(target):
                if not (mounts.shows(mount, handle) and _read_only(mount.options) == read_only):
                    raise GRPCError(Status.ALREADY_EXISTS, f"{target} has a different mount")
            elif mode == Mode.SINGLE_NODE_SINGLE_WRITER and self._published(handle):
                raise GRPCError(Status.FAILED_PRECONDITION, f"another pod is using {handle}")
            if not (mount and _usage(target)):
                self._mount(handle, target, options, read_only)
        return csi.NodePublishVolumeResponse()

    def _published(self, handle: handles.Handle) -> list[mount_table.Mount]:
        """Return the pods' mounts of a handle, with the writable ones first.

        Outside the kubelet's directory, a whole volume or another pool's is the administrator's.
        """
        servers = tuple(f"{peer.host}:" for peer in self.peers)
        found = (
            mount
            for mount in mounts.showing(handle)
            if Path(mount.point).is_relative_to(self.kubelet.resolve())
            or (handle.parts and mount.source.startswith(servers))
        )
        return sorted(found, key=lambda mount: _read_only(mount.options))

    def _mount(
        self, handle: handles.Handle, target: str, options: list[str], read_only: bool
    ) -> None:
        for mount in self._published(handle):
            with suppress(FileNotFoundError):  # The other pod has just been removed.
                if _attach(mount.point, handle, target, read_only):
                    return
        with mounts.opened(self.peers, handle, options) as directory:
            if not _attach(directory, handle, target, read_only):
                message = f"the new mount of {handle} does not work; check `gd2 health`"
                raise GRPCError(Status.UNAVAILABLE, message)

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


def _attach(directory: str, handle: handles.Handle, target: str, read_only: bool) -> bool:
    """Bind a directory to the target, unless its client is gone, dead or too restricted."""
    with mounts.temporary() as draft:
        mounts.bind(directory, draft)
        if not ((mount := mounts.at(draft)) and mounts.shows(mount, handle) and _usage(draft)):
            return False
        options = set(mount.options.split(","))
        mounts.restrict(draft, options | {"ro"} if read_only else options - {"ro"})
        if not (mount := mounts.at(draft)) or _read_only(mount.options) != read_only:
            return False  # The client itself is read-only.
        # A dead mount stays until its replacement works, so no pod sees the directory below it.
        mounts.remove(target)
        os.makedirs(target, 0o750)
        mounts.bind(draft, target)
    return True


def _usage(path: str) -> csi.VolumeUsage | None:
    """Return None for a dead mount. A hung mount blocks only the child process."""
    done = mounts.run(["stat", "--file-system", "--format=%S %b %f %a", "--", path], STAT_S)
    if done.returncode:
        return None
    block_bytes, *blocks = map(int, done.stdout.split())
    total, free, available = (count * block_bytes for count in blocks)
    return csi.VolumeUsage(unit="BYTES", total=total, used=total - free, available=available)
