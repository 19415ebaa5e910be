"""Serves the calls on two Unix sockets, each call in its own thread.

A hung mount therefore delays no other call, and a call continues after its caller has given up.
SIGTERM kills the process at once, because every call can be repeated.
"""

import asyncio
import fcntl
import logging
import os
import threading
from concurrent.futures import Future
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from google.protobuf.message_factory import GetMessageClass
from grpclib import GRPCError, Status
from grpclib.const import Cardinality, Handler
from grpclib.server import Server, Stream

from gd2cli import problems
from gd2cli.csi import calls, mounts
from gd2cli.csi.handles import BadHandle
from gd2cli.transport.wire import Endpoint

LOGGED = ("CreateVolume", "ControllerExpand", "DeleteVolume", "NodePublish", "NodeUnpublish")
REFUSALS = {
    "unauthorized": Status.UNAUTHENTICATED,
    "role-needed": Status.PERMISSION_DENIED,
    "volume-not-found": Status.NOT_FOUND,
    "not-started": Status.FAILED_PRECONDITION,
    "quota-disabled": Status.FAILED_PRECONDITION,
    "bad-option": Status.FAILED_PRECONDITION,
    "open-files": Status.FAILED_PRECONDITION,
    "open-files-protected": Status.FAILED_PRECONDITION,
    "needs-consent": Status.FAILED_PRECONDITION,
    "too-many-limits": Status.RESOURCE_EXHAUSTED,
}


def run(peers: tuple[Endpoint, ...], kubelet: Path) -> None:
    logging.basicConfig(level=logging.INFO, format="%(levelname)s %(message)s")
    logging.getLogger("grpclib").setLevel(logging.WARNING)
    mounts.LOGS.mkdir(exist_ok=True)
    os.umask(0o077)  # Anyone who can open the sockets can mount volumes.
    mounts.TEMPORARY.mkdir(exist_ok=True)
    try:
        fcntl.flock(os.open(mounts.TEMPORARY, os.O_RDONLY), fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        raise problems.Problem("the driver is already running on this machine") from None
    for leftover in mounts.TEMPORARY.iterdir():
        mounts.remove(str(leftover))
    asyncio.run(_serve(peers, kubelet))


async def _serve(peers: tuple[Endpoint, ...], kubelet: Path) -> None:
    driver = kubelet / "plugins" / calls.NAME / "csi.sock"
    services = _Services(calls.table(peers, kubelet, driver))
    for path in (driver, kubelet / "plugins_registry" / f"{calls.NAME}-reg.sock"):
        path.parent.mkdir(parents=True, exist_ok=True)
        await Server([services]).start(path=str(path))
    logging.info("serving %s for the peers %s", driver, ", ".join(peer.host for peer in peers))
    await asyncio.Event().wait()


class _Services(NamedTuple):
    table: dict[str, calls.Call]

    def __mapping__(self) -> dict[str, Handler]:
        return {
            f"/{service.full_name}/{method.name}": Handler(
                partial(self._answer, method.name),
                Cardinality.UNARY_UNARY,
                *map(GetMessageClass, (method.input_type, method.output_type)),
            )
            for service in calls.SERVICES
            for method in service.methods
            if method.name in self.table
        }

    async def _answer(self, name: str, stream: Stream[Any, Any]) -> None:
        request, result = await stream.recv_message(), Future[object]()
        result.set_running_or_notify_cancel()  # From now on, it cannot be cancelled.
        threading.Thread(target=self._work, args=(name, request, result), daemon=True).start()
        await stream.send_message(await asyncio.wrap_future(result))

    def _work(self, name: str, request: object, result: Future[object]) -> None:
        # Never log the whole request, because it contains secrets.
        subject = getattr(request, "volume_id", getattr(request, "name", ""))
        try:
            result.set_result(self.table[name](request))
        except Exception as error:
            result.set_exception(failure := _as_status(error))
            logging.warning("%s %r failed: %s", name, subject, failure.message)
        else:
            if name.startswith(LOGGED):
                logging.info("%s %r succeeded", name, subject)


def _as_status(error: Exception) -> GRPCError:
    """Convert an error. UNAVAILABLE tells the sidecars that the call may have had an effect."""
    if isinstance(error, GRPCError):
        return error
    if isinstance(error, problems.Problem):
        return GRPCError(REFUSALS.get(error.code, Status.UNAVAILABLE), error.text())
    if isinstance(error, BadHandle):
        return GRPCError(Status.INVALID_ARGUMENT, str(error))
    if isinstance(error, FileNotFoundError | NotADirectoryError):
        return GRPCError(Status.NOT_FOUND, f"{error.filename} is missing or is not a directory")
    if not isinstance(error, OSError):
        logging.exception("unexpected error")
    return GRPCError(Status.UNAVAILABLE, str(error))
