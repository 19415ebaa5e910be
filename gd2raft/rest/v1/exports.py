"""GET /v1/cluster/export: the pool's entire state at one revision, as a log snapshot file.

`gd2 cluster verify` and `gd2 cluster restore` read this file.
"""

from gd2raft.beside_loop import beside_loop
from gd2raft.core.plan import Refused
from gd2raft.core.security.export_secrets import WARNING
from gd2raft.rest.call import Call
from gd2raft.rest.plain_http import may_be_overheard
from gd2raft.rest.reply import Reply, Sink
from gd2raft.rest.routes import READ, Routes

FILE_TYPE = "application/octet-stream"
AT_ONCE_MAX = 2
ROUTES = Routes()


class Exports:
    """Limits concurrent exports, because each holds a copy of the state's index until it is sent."""

    def __init__(self) -> None:
        self.open = 0

    @ROUTES.read(
        "GET /v1/cluster/export",
        "cluster-export",
        role="admin",
        media=FILE_TYPE,
        parameters=READ,
        errors=(400, 429),
    )
    async def export(self, call: Call) -> Reply:
        """Export the pool's entire state as a log snapshot file. The file contains secrets, unless
        it is sent over plain HTTP to another machine.
        """
        if call.method == "HEAD":
            return Reply(body=b"", content_type=FILE_TYPE)
        if self.open >= AT_ONCE_MAX:
            raise Refused(
                f"this peer is already sending {self.open} exports, which is the limit",
                hint="try again later, or send the request to another peer",
                code="too-many-exports",
                http=429,
            )
        call.view()
        overheard = may_be_overheard(call)
        pieces = call.api.export(with_secrets=not overheard)
        self.open += 1

        async def stream(sink: Sink) -> None:
            try:
                while piece := await beside_loop(next, pieces, b""):
                    await sink.write(piece)
            finally:
                self.open -= 1

        headers = {"X-Gluster-Warning": WARNING} if overheard else {}
        return Reply(content_type=FILE_TYPE, stream=stream, close=True, headers=headers)
