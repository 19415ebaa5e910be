"""Routes that report the results of bitrot scrubbing and start a scrub on demand.

These routes do not change the pool's state.
"""

from gd2raft.core.plan import Failed, Refused, View
from gd2raft.features.bitrot import queries
from gd2raft.features.bitrot.commands import common as bitrot
from gd2raft.queries.kind import Replies
from gd2raft.rest import schemas
from gd2raft.rest.call import Call
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import READ, TIMEOUT, Routes

ROUTES = Routes()


class BadFile(schemas.Shape, frozen=True, kw_only=True):
    """A copy of a file that does not match its signature.

    `path` is the path within the volume, or "" if it is unknown.
    """

    gfid: str
    brick: str
    path: str


class ScrubNode(schemas.Shape, frozen=True, kw_only=True):
    """The scrub status of one peer's bricks.

    The counts refer to the running scrub, or to the last one. They are null if the peer could not
    be queried, and `error` then gives the reason.

    `num-skipped-files` counts files that were not signed yet. `last-scrub-duration` is in seconds.
    `error-count` is the number of corrupted files found so far.
    """

    node: str
    name: str
    scrub_running: bool = False
    num_scrubbed_files: int | None = None
    num_skipped_files: int | None = None
    last_scrub_completed_time: str = ""
    last_scrub_duration: int | None = None
    error_count: int | None = None
    corrupted_objects: list[BadFile] = []
    error: str = ""


class ScrubStatus(schemas.Shape, frozen=True, kw_only=True):
    """The scrub status of a volume. `state` is `Active` or `pause`."""

    volume: str
    state: str
    frequency: str
    throttle: str
    nodes: list[ScrubNode]


class ScrubBegun(schemas.Shape, frozen=True, kw_only=True):
    """The result of starting a scrub.

    `begun` lists the ids of the peers that started scrubbing. `problems` gives the reason for each
    peer that did not.
    """

    begun: list[str]
    problems: dict[str, str] = {}


@ROUTES.read(
    "GET /v1/volumes/{volume}/bitrot/scrubstatus",
    "scrub-status",
    ScrubStatus,
    parameters=READ,
    errors=(400, 404),
)
async def get_status(call: Call) -> Reply:
    """Show the results of the last scrub for each peer."""
    view = call.view()
    volume = bitrot.bitrot_volume(View(view.reader), call.fields["volume"])
    found = await queries.SCRUB_STATUS.send(call, volume, {})
    hosts = schemas.hosts_of_volume(view, volume)
    return Reply(
        body=ScrubStatus(
            volume=volume.name,
            state=bitrot.option(volume, bitrot.SCRUB),
            frequency=bitrot.option(volume, bitrot.FREQUENCY),
            throttle=bitrot.option(volume, bitrot.THROTTLE),
            nodes=[
                node_of(peer_id, hosts.get(peer_id, peer_id), found)
                for peer_id in volume.peer_ids()
            ],
        )
    )


def node_of(peer_id: str, host: str, replies: Replies[queries.Scrubbed]) -> ScrubNode:
    if (known := replies.values.get(peer_id)) is None:
        return ScrubNode(node=peer_id, name=host, error=replies.errors[peer_id])
    return ScrubNode(
        node=peer_id,
        name=host,
        scrub_running=known.running,
        num_scrubbed_files=known.scrubbed_files,
        num_skipped_files=known.skipped_files,
        last_scrub_completed_time=known.last_scrub,
        last_scrub_duration=known.duration_s,
        error_count=known.bad_count,
        corrupted_objects=[
            BadFile(gfid=bad.gfid, brick=bad.brick, path=bad.path) for bad in known.bad
        ],
    )


@ROUTES.change(
    "POST /v1/volumes/{volume}/bitrot/scrubondemand",
    "scrub-ondemand",
    ScrubBegun,
    role="operator",
    parameters=(TIMEOUT,),
    errors=(400, 404, 500),
)
async def launch(call: Call) -> Reply:
    """Start a scrub of a volume now."""
    await call.body()
    volume = bitrot.bitrot_volume(View(call.view().reader), call.fields["volume"])
    found = await queries.SCRUB_NOW.send(call, volume, {})
    refused = {peer: started.refused for peer, started in found.values.items() if started.refused}
    begun, problems = sorted(found.values.keys() - refused.keys()), found.errors
    if not begun:
        raise (Failed if problems else Refused)(
            f"could not start a scrub of volume {volume.name}: "
            f"{next(iter((problems or refused).values()), 'it has no bricks')}",
            hint=f"gd2 volume bitrot {volume.name} scrub status",
            code="not-begun",
        )
    return Reply(body=ScrubBegun(begun=begun, problems=problems | refused))
