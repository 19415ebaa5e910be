"""The checks that several calls make before they change anything."""

import threading
from collections.abc import Iterable, Iterator
from contextlib import contextmanager

from grpclib import GRPCError, Status

from gd2cli.csi.generated import csi_pb2 as csi

_busy: set[str] = set()
_changed = threading.Condition()


def invalid(message: str) -> GRPCError:
    return GRPCError(Status.INVALID_ARGUMENT, message)


def require(request: object, *fields: str) -> None:
    if missing := [field for field in fields if not getattr(request, field)]:
        raise invalid(f"the request lacks {' and '.join(missing)}")


def unsupported(capabilities: Iterable[csi.VolumeCapability]) -> str:
    """Return why the driver cannot provide one of the capabilities, or ""."""
    for capability in capabilities:
        if not capability.HasField("mount"):
            return "only volumeMode: Filesystem is supported"
        if not capability.access_mode.mode:
            return "the request lacks an access mode"
        if "subdir-mount" in ",".join(capability.mount.mount_flags):
            return "subdir-mount is not supported; name the directory in the volume handle"
    return ""


@contextmanager
def exclusive(subject: str, wait_s: float = 0.0) -> Iterator[None]:
    """Refuse other calls for this subject meanwhile, even after the caller has given up."""
    with _changed:
        if not _changed.wait_for(lambda: subject not in _busy, wait_s):
            raise GRPCError(Status.ABORTED, f"an earlier call for {subject} is still running")
        _busy.add(subject)
    try:
        yield
    finally:
        with _changed:
            _busy.remove(subject)
            _changed.notify_all()
