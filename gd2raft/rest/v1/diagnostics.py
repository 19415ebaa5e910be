"""Routes that query a volume's processes for status, profile, top and statedumps.

These routes do not change the pool's state.
"""

from typing import Annotated, Any

import msgspec

from gd2raft.commands import lookup
from gd2raft.core import model
from gd2raft.core.plan import Failed, Refused, Request
from gd2raft.core.security.inputs import VolumeText
from gd2raft.core.volumes.volume_services import expected, is_service
from gd2raft.queries import built_in
from gd2raft.queries.kind import Replies
from gd2raft.rest import schemas
from gd2raft.rest.call import Call
from gd2raft.rest.peer_queries import by_brick, chosen_bricks
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import BRICK, READ, TIMEOUT, Parameter, Routes
from gd2raft.rest.v1 import permissions

SERVICES_S = 3.0
TOP_S = 25.0
STATUS = ("clients", "mem", "inode", "fd", "callpool")
PROFILES = ("info", "info-incremental", "info-cumulative", "info-clear")
PROFILE_OPTIONS = tuple(f"{option}{peek}" for option in PROFILES for peek in ("", "-peek"))
TOPS = ("open", "read", "write", "opendir", "readdir", "read-perf", "write-perf", "clear")
DUMPED = ("bricks", "shd", "quotad")
CLIENT_DUMPS = "/var/run/gluster"
"""Where a libgfapi client writes its statedump, unless its program has chosen another directory."""
SECTIONS = ("all", "mem", "iobuf", "callpool", "priv", "fd", "inode", "history")
TOP_MAX, BLOCK_BYTES_MAX, BLOCKS_MAX = 1000, 16 << 20, 100_000
COUNT = Parameter(
    "count",
    "The maximum number of files (default 100).",
    "integer",
    {"minimum": 0, "maximum": TOP_MAX},
)
BLOCK_BYTES = Parameter(
    "bs",
    "For read-perf and write-perf: measure throughput now, with this block size in bytes.",
    "integer",
    {"minimum": 0, "maximum": BLOCK_BYTES_MAX},
)
BLOCKS = Parameter(
    "blocks",
    "The number of blocks to read or write for the throughput measurement. Use it together with "
    "`bs`.",
    "integer",
    {"minimum": 0, "maximum": BLOCKS_MAX},
)
ROUTES = Routes()


class BrickAnswer(schemas.Shape, frozen=True, kw_only=True):
    """A brick's reply. `details` is GlusterFS's data, and `error` explains why it is missing."""

    info: schemas.BrickInfo
    details: dict[str, Any] = {}
    error: str = ""


class ServiceStatus(schemas.Shape, frozen=True, kw_only=True):
    """A service that runs for a volume on a peer, in addition to the bricks.

    `error` is set if the peer did not reply, and gives the reason. `name` is then a service that
    should be running there, or empty if no service should. `port` is 0 unless clients connect
    to the service.
    """

    peer_id: str
    host: str
    name: str = ""
    online: bool = False
    pid: int = 0
    error: str = ""
    port: int = 0


class DumpedClient(Request, frozen=True, kw_only=True):
    """A libgfapi client: the name or address of its machine, and its pid there."""

    host: Annotated[VolumeText, msgspec.Meta(min_length=1, max_length=255)]
    pid: Annotated[int, msgspec.Meta(ge=1, le=(1 << 31) - 1)]


class StatedumpRequest(Request, frozen=True, kw_only=True):
    """Selects the processes that write a statedump on every peer of the volume.

    `sections` restricts the dump to the listed sections. `client` selects a libgfapi client instead,
    which writes the dump on its own machine.
    """

    volume: str
    bricks: bool = False
    shd: bool = False
    quotad: bool = False
    sections: list[VolumeText] = []
    client: DumpedClient | None = None


class Dumped(schemas.Shape, frozen=True, kw_only=True):
    """A process that wrote a statedump. `key` is the brick's path or the service's name."""

    key: str
    pid: int


class PeerDump(schemas.Shape, frozen=True, kw_only=True):
    """The statedumps of one peer. `folder` is the directory on that peer that holds the files."""

    peer_id: str
    folder: str = ""
    dumps: list[Dumped] = []
    error: str = ""


@ROUTES.read(
    "GET /v1/volumes/{volume}/status/{what}",
    "volume-status-of",
    list[BrickAnswer],
    errors=(400, 404),
    path_values={"what": STATUS},
    parameters=(*READ, BRICK),
)
async def get_status(call: Call) -> Reply:
    """Show the details that the bricks report: clients, mem, inode, fd or callpool.

    Each client has the field `service`, which is true for a service and false for a mount.
    """
    of = one_of("status", call.fields["what"], STATUS)
    volume = lookup.started_volume(call.view(), call.fields["volume"])
    if of != "clients":  # GlusterFS selects only the clients by brick.
        await permissions.check_own_processes(call, f"the status {of}", "viewer")
    found = await built_in.BRICK_STATUS.send(call, volume, {"of": of})
    reply = bricks_reply(call, volume, found, only=call.query.get("brick", ""))
    for brick in reply.body if of == "clients" else ():
        for client in brick.details.get("client", ()):
            client["service"] = is_service(client.get("name"), call.api.services)
    return reply


@ROUTES.read(
    "GET /v1/volumes/{volume}/services",
    "volume-services",
    list[ServiceStatus],
    parameters=READ,
    errors=(404,),
)
async def get_services(call: Call) -> Reply:
    """Show the status of a volume's services, such as the self-heal daemon, on each peer."""
    view = call.view()
    volume = lookup.volume(view, call.fields["volume"])
    hosts = schemas.hosts_of_volume(view, volume)
    found = await built_in.SERVICES.send(call, volume, {}, timeout_s=SERVICES_S)
    names = expected(volume, call.api.services) or [""]
    return Reply(
        body=[
            s for peer in found.peers for s in services_of(peer, hosts.get(peer, ""), found, names)
        ]
    )


def services_of(
    peer_id: str, host: str, replies: Replies[built_in.Services], names: list[str]
) -> list[ServiceStatus]:
    if error := replies.errors.get(peer_id):
        return [ServiceStatus(peer_id=peer_id, host=host, name=name, error=error) for name in names]
    found = replies.values[peer_id]["services"]
    return [
        ServiceStatus(
            peer_id=peer_id,
            host=host,
            name=s["name"],
            online=s["online"],
            pid=s["pid"],
            port=s.get("port", 0),
        )
        for s in found
    ]


def _changed_by_profile(call: Call) -> str:
    option = call.fields["option"]
    if option.startswith("info-clear"):
        return "clears the statistics"
    return "starts a new interval (`info peek` does not)" if option in PROFILES[:2] else ""


def _changed_by_top(call: Call) -> str:
    if call.fields["of"] == "clear":
        return "clears the statistics"
    measures = any(call.query.get(name, "").strip("0") for name in ("bs", "blocks"))
    return "writes to the bricks' disks" if measures else ""


@ROUTES.read(
    "GET /v1/volumes/{volume}/profile/{option}",
    "profile-info",
    list[BrickAnswer],
    errors=(400, 404),
    path_values={"option": PROFILE_OPTIONS},
    changes_if=_changed_by_profile,
    parameters=READ,
)
async def get_profile(call: Call) -> Reply:
    """Show the call counts, latencies and block sizes of each brick. Options that reset them
    require the role operator: `info-clear`, and `info` and `info-incremental` without `-peek`.
    """
    option = call.fields["option"]
    one_of("profile", option.removesuffix("-peek"), PROFILES)
    volume = lookup.started_volume(call.view(), call.fields["volume"])
    if (
        volume.options.get("diagnostics.count-fop-hits") != "on"
        or volume.options.get("diagnostics.latency-measurement") != "on"
    ):
        raise Refused(
            f"profile on volume {volume.name} is not started",
            hint=f"gd2 volume profile {volume.name} start",
            code="profile-not-started",
        )
    return bricks_reply(call, volume, await built_in.PROFILE.send(call, volume, {"option": option}))


@ROUTES.read(
    "GET /v1/volumes/{volume}/top/{of}",
    "top",
    list[BrickAnswer],
    errors=(400, 404),
    path_values={"of": TOPS},
    changes_if=_changed_by_top,
    parameters=(*READ, COUNT, BRICK, BLOCK_BYTES, BLOCKS),
)
async def get_top(call: Call) -> Reply:
    """List the busiest files of each brick, or reset the statistics with `clear`. Resetting and
    measuring require the role operator.
    """
    of = one_of("top", call.fields["of"], TOPS)
    volume = lookup.started_volume(call.view(), call.fields["volume"])
    numbers = {
        name: call.number(name, call.query.get(name, default), 0, most)
        for name, default, most in _TOP_NUMBERS
    }
    if bool(numbers["bs"]) != bool(numbers["blocks"]) or (
        numbers["bs"] and not of.endswith("-perf")
    ):
        raise Refused(
            "bs and blocks must be given together, and only with read-perf or write-perf",
            code="bad-parameter",
        )
    only = call.query.get("brick", "")
    arguments: built_in.TopWanted = {
        "of": of,
        "count": numbers["count"],
        "block-bytes": numbers["bs"],
        "blocks": numbers["blocks"],
        "bricks": [brick.id for brick in chosen_bricks(call, volume, only)],
    }
    found = await built_in.TOP.send(call, volume, arguments, timeout_s=TOP_S)
    reply = bricks_reply(call, volume, found, only=only)
    for brick in reply.body:
        _check_measured(brick, numbers["bs"] * numbers["blocks"])
    return reply


def _check_measured(brick: BrickAnswer, size: int) -> None:
    name = f"{brick.info.host}:{brick.info.path}"
    if (room := brick.details.get("room-bytes")) is not None:
        raise Refused(
            f"a measurement of {size} bytes does not fit on the disk of brick {name}",
            hint=f"lower the block size or the count; a measurement may write {room} bytes there, "
            "which is half of the free space",
            code="no-space",
        )
    if cause := brick.details.get("failed"):
        raise Failed(
            f"the measurement on brick {name} failed: {cause}",
            hint="check the brick's disk, or lower the block size or the count",
            code="not-measured",
        )


_TOP_NUMBERS = (
    ("count", "100", TOP_MAX),
    ("bs", "0", BLOCK_BYTES_MAX),
    ("blocks", "0", BLOCKS_MAX),
)


@ROUTES.change(
    "POST /v1/volumes/{volume}/statedump",
    "volume-statedump",
    list[PeerDump],
    role="operator",
    scope="process",
    request=StatedumpRequest,
    parameters=(TIMEOUT,),
    not_in_body=("volume",),
    errors=(400, 404, 500),
)
async def dump(call: Call) -> Reply:
    """Make the processes of a volume write statedumps."""
    request = await call.parsed(StatedumpRequest)
    volume = lookup.started_volume(call.view(), call.fields["volume"])
    what = [name for name in DUMPED if getattr(request, name)]
    if request.client is not None:
        if what or request.sections:
            raise Refused(
                "a client's statedump cannot be combined with other processes or with sections",
                hint="request them separately",
                code="bad-request",
            )
        return Reply(body=await dump_client(call, volume, request.client))
    if not what:
        raise Refused(
            "no process is selected for the statedump",
            hint="set bricks, shd or quotad to true",
            code="bad-request",
        )
    for section in request.sections:
        one_of("section", section, SECTIONS)
    arguments = built_in.DumpWanted(what=what, sections=list(dict.fromkeys(request.sections)))
    found = await built_in.STATEDUMP.send(call, volume, arguments, timeout_s=TOP_S)
    dumps = [peer_dump(peer_id, found) for peer_id in found.peers]
    if not any(d.dumps for d in dumps):
        hint = f"gd2 volume status {volume.name}"
        if failed := next(iter(found.failures.values()), None):
            hint = failed.hint(volume.name)
            raise Failed(f"no statedump was written: {failed.error}", hint=hint, code="no-dump")
        raise Refused(
            "no statedump was written: none of the selected processes is running",
            hint=hint,
            code="no-dump",
        )
    return Reply(body=dumps)


async def dump_client(call: Call, volume: model.Volume, client: DumpedClient) -> list[PeerDump]:
    """Send the request through whichever peer the client fetched its volfile from."""
    peers = sorted({*call.api.online(), call.api.peer_id})
    arguments = built_in.DumpedClient(client.host, client.pid)
    found = await built_in.CLIENT_STATEDUMP.send(
        call, volume, arguments, peers=peers, timeout_s=TOP_S
    )
    dumps = [Dumped(key=f"client {client.host}", pid=client.pid)]
    asked = [peer_id for peer_id, notified in found.values.items() if notified["asked"]]
    if not asked:
        cause = found.errors.get(call.api.peer_id)
        raise Refused(
            "no statedump was requested: "
            + (cause or f"no client of volume {volume.name} is connected from {client.host}"),
            hint=f"`gd2 volume status {volume.name} clients` lists the clients' addresses",
            code="no-dump",
        )
    return [PeerDump(peer_id=peer_id, folder=CLIENT_DUMPS, dumps=dumps) for peer_id in asked]


def peer_dump(peer_id: str, replies: Replies[built_in.Dumps]) -> PeerDump:
    if (written := replies.values.get(peer_id)) is None:
        return PeerDump(peer_id=peer_id, error=replies.errors[peer_id])
    dumps = [Dumped(key=d["key"], pid=d["pid"]) for d in written["dumps"]]
    return PeerDump(peer_id=peer_id, folder=written["folder"], dumps=dumps)


def bricks_reply(
    call: Call, volume: model.Volume, found: Replies[dict[str, built_in.Details]], *, only: str = ""
) -> Reply:
    answers = []
    for info, known in by_brick(call, volume, found, chosen_bricks(call, volume, only)):
        error = str(known.get("error", ""))
        answers.append(BrickAnswer(info=info, details={} if error else known, error=error))
    return Reply(body=answers)


def one_of(what: str, given: str, known: tuple[str, ...]) -> str:
    if given not in known:
        raise Refused(
            f"{what} {given[:60]!r} is not known",
            hint="use one of " + ", ".join(known),
            code="bad-parameter",
        )
    return given
