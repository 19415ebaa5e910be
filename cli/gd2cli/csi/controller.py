"""The CSI controller calls, which create, expand and delete claims."""

import os
from contextlib import suppress
from typing import NamedTuple

from grpclib import GRPCError, Status

from gd2cli.csi import handles, mounts
from gd2cli.csi.checks import exclusive, invalid, require, unsupported
from gd2cli.csi.generated import csi_pb2 as csi
from gd2cli.csi.limits import Limits
from gd2cli.transport.wire import Endpoint

DEFAULT_BYTES = 1 << 30
REMOVE_S = 3600.0  # The provisioner's next attempt removes what is left after this time.
GROUPS = ("read-mostly", "multi-client-locking", "db-workload")
"""The groups that a class can name. Others could turn on sharding, which defeats quota."""


class Controller(NamedTuple):
    peers: tuple[Endpoint, ...]

    def create(self, request: csi.CreateVolumeRequest) -> csi.CreateVolumeResponse:
        handle, size = _new_claim(request), _size(request.capacity_range)
        limits = Limits(self.peers, request.secrets)
        with exclusive(str(handle)):
            found = limits.find(handle)
            limits.require_root(handle.volume)
            if found and found.limit_bytes:
                size, wanted = found.limit_bytes, request.capacity_range
                if not wanted.required_bytes <= size <= (wanted.limit_bytes or size):
                    raise GRPCError(Status.ALREADY_EXISTS, f"{handle} exists with {size} bytes")
            elif found and found.has_content:
                raise GRPCError(Status.ALREADY_EXISTS, f"{handle} has files, and is not a claim")
            elif limits.is_sharded(handle.volume):
                raise invalid(f"quota cannot limit claims in the sharded volume {handle.volume}")
            else:
                if group := request.parameters.get("group"):
                    limits.apply_group(handle.volume, group)
                limits.set(handle, size, create=True)
            if not (found and found.has_content):
                with mounts.opened(self.peers, handle) as directory:
                    os.chmod(directory, 0o777)  # Pods do not have to run as root.
        volume = csi.Volume(volume_id=str(handle), capacity_bytes=size)
        return csi.CreateVolumeResponse(volume=volume)

    def expand(
        self, request: csi.ControllerExpandVolumeRequest
    ) -> csi.ControllerExpandVolumeResponse:
        handle, wanted = handles.parse(request.volume_id), request.capacity_range
        require(wanted, "required_bytes")
        limits = Limits(self.peers, request.secrets)
        with exclusive(str(handle)):
            if (found := limits.find(handle)) is None:
                raise GRPCError(Status.NOT_FOUND, f"the directory {handle} does not exist")
            if not (found.limit_bytes or handle.is_claim):
                raise invalid(f"{handle} has no quota limit to raise")
            size = max(found.limit_bytes, _size(wanted))
            if 0 < wanted.limit_bytes < size:
                raise GRPCError(Status.OUT_OF_RANGE, f"{handle} has {size} bytes and cannot shrink")
            if size > found.limit_bytes:
                limits.set(handle, size)
        return csi.ControllerExpandVolumeResponse(capacity_bytes=size)

    def delete(self, request: csi.DeleteVolumeRequest) -> csi.DeleteVolumeResponse:
        handle, limits = handles.parse(request.volume_id), Limits(self.peers, request.secrets)
        if not handle.is_claim and limits.sees_volume(handle.volume):
            raise invalid(f"the driver did not create {handle}; use the reclaim policy Retain")
        with exclusive(str(handle)):
            # The query also checks the credentials, which a mount does not.
            if handle.is_claim and limits.has_volume(handle.volume):
                if used := mounts.showing(handle):
                    message = f"{handle} is still mounted at {used[0].point}; stop its pods first"
                    raise GRPCError(Status.FAILED_PRECONDITION, message)
                limits.require_root(handle.volume)
                self._remove_tree(handle)
                limits.remove(handle)
        return csi.DeleteVolumeResponse()

    def _remove_tree(self, claim: handles.Handle) -> None:
        parent = claim._replace(parts=claim.parts[:-1])
        with suppress(FileNotFoundError), mounts.opened(self.peers, parent) as directory:
            done = mounts.run(["rm", "-rf", "--", claim.parts[-1]], REMOVE_S, cwd=directory)
            if done.returncode:
                raise GRPCError(Status.INTERNAL, f"cannot delete {claim}: {done.stdout}")

    def validate(
        self, request: csi.ValidateVolumeCapabilitiesRequest
    ) -> csi.ValidateVolumeCapabilitiesResponse:
        require(request, "volume_id", "volume_capabilities")
        handle = handles.parse(request.volume_id)
        if not Limits(self.peers, request.secrets).sees_volume(handle.volume):
            raise GRPCError(Status.NOT_FOUND, f"volume {handle.volume} was not found")
        with mounts.opened(self.peers, handle):
            reason = unsupported(request.volume_capabilities)
        confirmed = None if reason else {"volume_capabilities": request.volume_capabilities}
        return csi.ValidateVolumeCapabilitiesResponse(confirmed=confirmed, message=reason)


def _new_claim(request: csi.CreateVolumeRequest) -> handles.Handle:
    require(request, "name", "volume_capabilities")
    if request.HasField("volume_content_source"):
        raise invalid("snapshots and clones of claims are not supported; remove the dataSource")
    if reason := unsupported(request.volume_capabilities):
        raise invalid(reason)
    for key in (*request.parameters, *request.mutable_parameters):
        if key not in ("volume", "group") and not key.startswith("csi.storage.k8s.io/"):
            raise invalid(f"unknown parameter {key!r}; the parameters are `volume` and `group`")
    if (group := request.parameters.get("group")) and group not in GROUPS:
        raise invalid(f"a class cannot name group {group!r}; use one of {', '.join(GROUPS)}")
    return handles.of_claim(request.parameters.get("volume", ""), request.name)


def _size(wanted: csi.CapacityRange) -> int:
    least, most = wanted.required_bytes, wanted.limit_bytes
    if not 0 <= least <= (most or least):
        raise invalid(f"invalid capacity range from {least} to {most} bytes")
    return least or most or DEFAULT_BYTES
