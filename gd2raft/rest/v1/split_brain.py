"""The route that resolves a split-brain by choosing a copy. It does not change the pool's state."""

import msgspec

from gd2raft.core import model
from gd2raft.core.plan import Failed, Refused, Request
from gd2raft.core.security.inputs import VolumeText
from gd2raft.queries.built_in import HEAL_SETTLE, MODIFIED, GlfshealArguments, GlfshealResult
from gd2raft.rest import long_requests, schemas
from gd2raft.rest.call import Call
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import TIMEOUT, Routes
from gd2raft.rest.v1.diagnostics import one_of
from gd2raft.rest.v1.self_heal import COUNT_S, glfsheal, healable

SETTLES = ("bigger-file", "latest-mtime", "source-brick")
ROUTES = Routes()


class SplitBrainRequest(Request, frozen=True, kw_only=True):
    """A request to resolve a split-brain.

    `filename` is a path within the volume or `gfid:...`. For source-brick, `hostname` and
    `brickname` identify the brick that has the correct copy.
    """

    volume: str
    operation: str
    filename: VolumeText = ""
    hostname: VolumeText = ""
    brickname: VolumeText = ""


class Settled(schemas.Shape, frozen=True, kw_only=True):
    message: str


@ROUTES.change(
    "POST /v1/volumes/{volume}/split-brain/{operation}",
    "split-brain",
    Settled,
    role="operator",
    request=SplitBrainRequest,
    parameters=(TIMEOUT, long_requests.RUN),
    statuses=(202,),
    not_in_body=("volume", "operation"),
    path_values={"operation": SETTLES},
    errors=(400, 404, 500),
)
async def settle(call: Call) -> Reply:
    """Resolve a split-brain by bigger-file, latest-mtime or source-brick."""
    request = await call.parsed(SplitBrainRequest)
    volume = healable(call)
    if volume.kind != "replicate":
        raise Refused(
            "only replicate volumes have split-brain, so there is nothing to resolve on this "
            "volume",
            code="not-replicate",
        )
    if request.filename.startswith("<gfid:"):  # This is how heal info lists it.
        request = msgspec.structs.replace(request, filename=request.filename.strip("<>"))
    await call.look_up(request.hostname)
    return await long_requests.answer(
        call, lambda: _settle(call, volume, request), Settled(message="")
    )


async def _settle(call: Call, volume: model.Volume, request: SplitBrainRequest) -> Reply:
    async def run(words: list[str]) -> GlfshealResult:
        arguments = GlfshealArguments(words=words)
        if long_requests.is_long(call):
            arguments["to_end"] = True
        return await glfsheal(call, volume, HEAL_SETTLE, arguments)

    words = words_of(call, volume, request)
    newest = await newest_copy(call, volume, request) if words[0] == "latest-mtime" else None
    found = await run(words)
    if newest is not None and not found["done"] and "No difference in mtime" in found["message"]:
        found = await run(words_of(call, volume, newest))
    if not found["done"]:
        raise Failed(
            f"not healed: {found['message'][:1000]}",
            hint=f"run `gd2 volume check {volume.name}`; its status names the files that conflict, "
            "also inside a listed directory, and shows the command for each",
            code="not-healed",
        )
    return Reply(body=Settled(message=found["message"]))


async def newest_copy(
    call: Call, volume: model.Volume, request: SplitBrainRequest
) -> SplitBrainRequest | None:
    """Return a source-brick request for the most recently written copy, or None if uncertain.

    Call this before glfsheal runs. Its lookup heals the attribute in which features.ctime stores
    the times, after which they appear equal.
    """
    replies = await MODIFIED.send(call, volume, {"file": request.filename}, timeout_s=COUNT_S)
    times = replies.merged()
    sets = [s for s in volume.subvols if any(b.id in times for b in s.bricks)]
    copies = [b for s in sets for b in s.bricks if b.type is not model.BrickType.ARBITER]
    if len(sets) != 1 or any(b.id not in times for b in copies):
        return None
    *_, second, last = sorted(copies, key=lambda brick: times[brick.id])
    if times[second.id] == times[last.id]:
        return None
    return msgspec.structs.replace(
        request, operation="source-brick", hostname=last.peer_id, brickname=last.path
    )


def words_of(call: Call, volume: model.Volume, request: SplitBrainRequest) -> list[str]:
    """Return the arguments for glfsheal. Raises Refused."""
    if request.operation in SETTLES[:2]:
        if not request.filename:
            raise Refused(
                f"{request.operation} needs a file name",
                hint="give the file's path within the volume, or gfid:...",
                code="bad-request",
            )
        return [request.operation, request.filename]
    one_of("split-brain", request.operation, SETTLES)
    peer = call.view().find_owner(request.hostname)
    for brick in volume.bricks():
        if peer is not None and (brick.peer_id, brick.path) == (peer.id, request.brickname):
            return [
                "source-brick",
                f"{call.view().brick_host(brick)}:{brick.served_as}",
                *([request.filename] if request.filename else []),
            ]
    raise Refused(
        f"{request.hostname}:{request.brickname} is not a brick of volume {volume.name}",
        hint=f"gd2 volume info {volume.name}",
        code="no-such-brick",
    )
