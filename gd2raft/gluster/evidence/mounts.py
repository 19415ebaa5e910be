"""Lists the clients of a volume. The bricks know all of them, whichever peer served their volfile."""

from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.addresses import canonical
from gd2raft.core.volumes.volume_services import is_service
from gd2raft.feature_context import FeatureContext
from gd2raft.queries.built_in import BRICK_STATUS

QUERY_S = 10.0


class Connection(NamedTuple):
    """The client's end of a connection to a brick."""

    host: str
    port: int
    op_version: int


async def mounted(context: FeatureContext, volume: model.Volume) -> set[Connection] | None:
    """Return the connections of mounts and libgfapi programs, or None if no brick answers.

    A client connects to every brick, so one answer is enough.
    """
    online = sorted(context.online().intersection(volume.peer_ids()))
    replies = await BRICK_STATUS.send(
        context, volume, {"of": "clients"}, peers=online, timeout_s=QUERY_S
    )
    answers = [brick for brick in replies.merged().values() if "error" not in brick]
    if not answers:
        return None
    found = set()
    for brick in answers:
        for client in brick.get("client", ()):
            if is_service(client.get("name"), context.services):
                continue
            host, _, port = str(client.get("hostname", "")).rpartition(":")
            number = int(port) if port.isdecimal() else 0
            found.add(Connection(canonical(host), number, int(client.get("opversion", 0))))
    return found
