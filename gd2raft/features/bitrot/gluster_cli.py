"""Handles `gluster volume bitrot`."""

from gd2raft.core.plan import CommandError
from gd2raft.features.bitrot.rest import ScrubNode, ScrubStatus
from gd2raft.gluster_cli.call import GlusterCall, Refusal
from gd2raft.gluster_cli.peers import other_peers
from gd2raft.gluster_cli.procedure import Procedure
from gd2raft.gluster_cli.volume_changes import change
from gd2raft.gluster_cli.wire import Values
from gd2raft.gluster_cli.words import Table

ENABLE, DISABLE, THROTTLE, FREQUENCY, SCRUB, STATUS, ON_DEMAND = 1, 2, 3, 4, 5, 7, 8
SETTINGS = {
    THROTTLE: ("scrub-throttle", "scrub-throttle-value"),
    FREQUENCY: ("scrub-frequency", "scrub-frequency-value"),
    SCRUB: ("scrub", "scrub-value"),
}
NUMBERS = {6: ("signing-time", "expiry-time"), 9: ("signer-threads", "signer-threads")}


async def bitrot(call: GlusterCall) -> Values:
    what = call.number("type")
    if what in (ENABLE, DISABLE):
        return await change(call, "bitrot/enable" if what == ENABLE else "bitrot/disable", {})
    if what in SETTINGS:
        name, key = SETTINGS[what]
        return await change(call, "bitrot/settings", {name: call.text(key)})
    if what in NUMBERS:
        name, key = NUMBERS[what]
        return await change(call, "bitrot/settings", {name: call.number(key)})
    if what == ON_DEMAND:
        await call.change("POST", "/v1/volumes/{volume}/bitrot/scrubondemand")
        return {}
    if what == STATUS:
        return await scrub_status(call)
    raise Refusal(
        f"gd2raft does not support bitrot operation {what}; use `gd2 volume bitrot` instead"
    )


async def scrub_status(call: GlusterCall) -> Values:
    """Return the scrub status of the online peers, with this peer first."""
    found: ScrubStatus = await call.get("/v1/volumes/{volume}/bitrot/scrubstatus")
    me = call.api.peer_id
    order = [me, *(peer.id for peer in other_peers(call))]
    nodes = [node for node in found.nodes if node.node in call.api.online()]
    rows = {
        "features.scrub": found.state,
        "features.scrub-freq": found.frequency,
        "features.scrub-throttle": found.throttle,
        "bitrot_log_file": "/var/log/glusterfs/bitd.log",
        "scrub_log_file": "/var/log/glusterfs/scrub.log",
        "count": str(len(nodes)),
    }
    for number, node in enumerate(sorted(nodes, key=lambda n: order.index(n.node)), 1):
        name = "localhost" if node.node == me else node.name
        rows |= {f"node-name-{number}": name, f"node-uuid-{number}": node.node}
        rows |= {f"{key}-{number}": value for key, value in counted(node).items()}
    return rows


def counted(node: ScrubNode) -> Values:
    return {
        "scrub-running": "1" if node.scrub_running else "0",
        "scrubbed-files": str(node.num_scrubbed_files or 0),
        "unsigned-files": str(node.num_skipped_files or 0),
        "last-scrub-time": node.last_scrub_completed_time,
        "scrub-duration": str(node.last_scrub_duration or 0),
        "error-count": str(node.error_count or 0),
        **{
            f"quarantine-{n}": f"{bad.gfid} ==> BRICK: {bad.brick}\n path: {bad.path}"
            for n, bad in enumerate(node.corrupted_objects)
        },
    }


def scrub_unchanged(call: GlusterCall, _error: CommandError) -> str:
    if (value := call.values.get("scrub-value")) is not None:
        return f"Scrub is already {value}d for volume {call.text('volname')}"
    return "Bitrot is already enabled"


REFUSALS: Table = {
    "not-started": "Volume is stopped, start volume before executing bit rot command.",
    "bitrot-disabled": "Bitrot is not enabled on volume {volname}",
    "already-so": scrub_unchanged,
}
NUMBER = 43
PROCEDURE = Procedure(bitrot, changes=True, refusals=REFUSALS)
