"""GlusterD2's routes for exchanging ssh keys, for sessions that do not use a token.

They run GlusterFS's own helpers, as `gsec_create` and `push-pem` do, so the session logs in as root.
"""

import asyncio
from typing import Any

import msgspec

from gd2raft.commands import lookup
from gd2raft.core import model
from gd2raft.core.glusterd.workdir import WORKDIR
from gd2raft.core.plan import Failed, NotFound, View
from gd2raft.feature_context import FeatureContext
from gd2raft.features.georep import tools
from gd2raft.features.georep.commands import common
from gd2raft.features.georep.monitors import DIRECTORY, GLUSTERD_SESSIONS
from gd2raft.features.georep.stock.create import ROOT_GATE
from gd2raft.gluster.diagnostics.query import Answer, Query, QueryFailed
from gd2raft.queries.kind import QueryKind, Sendable
from gd2raft.rest.body import decode_as
from gd2raft.rest.call import Call
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import Routes

RUN_HELPER = QueryKind("helper-run", Answer, Answer)
STORE_FILE = QueryKind("helper-store-file", Answer, Answer)
"""The queries behind `gluster system:: execute` and `copy file`."""
HELPER_S = 60.0
ROUTES = Routes(errors=(400, 404, 500), role="admin", scope="pool")


class GeorepSshKey(msgspec.Struct, frozen=True):
    """The public keys with which one peer of the primary logs in."""

    gsyncd: str
    tar: str = ""
    peerid: str = ""


async def _read_keys(context: FeatureContext, volume: model.Volume, _: object) -> GeorepSshKey:
    def read(name: str) -> str:
        return (GLUSTERD_SESSIONS / f"{name}.pem.pub").read_text().strip()

    try:
        keys = [await asyncio.to_thread(read, name) for name in ("secret", "tar_ssh")]
    except FileNotFoundError:
        keys = ["", ""]
    except OSError as error:
        raise QueryFailed(
            f"cannot read this peer's ssh key file {error.filename}: {error.strerror}"
        ) from error
    return GeorepSshKey(keys[0], keys[1], context.peer_id)


def _volume(call: Call) -> model.Volume:
    return lookup.volume(View(call.view().reader), call.fields["volume"])


async def _on_peers[R](call: Call, query: Sendable[Any, R], **arguments: object) -> list[R]:
    replies = await query.send(call, _volume(call), arguments, timeout_s=HELPER_S)
    for peer, error in replies.errors.items():
        what = f"peer {call.view().host(peer)}: {error}"
        raise Failed(what, hint="fix the cause, and repeat the request")
    return list(replies.values.values())


@ROUTES.read("GET /v1/ssh-key/{volume}", "georep-ssh-key-get", list[GeorepSshKey])
async def get_keys(call: Call) -> Reply:
    """List the public ssh keys of a volume's peers, for a session without a token."""
    keys = await _on_peers(call, READ_KEYS)
    if not all(key.gsyncd for key in keys):
        hint = f"send POST /v1/ssh-key/{_volume(call).name}/generate"
        raise NotFound("not all peers of the volume have ssh keys yet", hint=hint)
    return Reply(body=keys)


@ROUTES.change("POST /v1/ssh-key/{volume}/generate", "georep-ssh-key-generate", list[GeorepSshKey])
async def generate_keys(call: Call) -> Reply:
    """Create ssh keys on those peers of a primary volume that have none, and list all of them."""
    await _on_peers(call, RUN_HELPER, helper="gsec_create")
    return await get_keys(call)


@ROUTES.change(
    "POST /v1/ssh-key/{volume}/push", "georep-ssh-key-push", plain_body=list[GeorepSshKey]
)
async def push_keys(call: Call) -> Reply:
    """Let the listed `gsyncd` keys run gsyncd as root on the peers of a secondary volume."""
    sent = decode_as(list[GeorepSshKey], await call.body())
    keys = [" ".join(key.gsyncd.split()[:2]) for key in sent]
    for key in keys:
        common.check_text(common.SSH_KEY, key, "public key")
    gate = f"{DIRECTORY}/gd2raft_{ROOT_GATE.name}"
    lines = "".join(f'command="{tools.PYTHON} {WORKDIR}/{gate}" {key}\n' for key in keys)
    name = f"{DIRECTORY}/{_volume(call).name}_pushed_secret.pem.pub"
    files = {gate: await asyncio.to_thread(ROOT_GATE.read_bytes), name: lines.encode()}
    for path, content in files.items():
        await _on_peers(
            call, STORE_FILE, name=path, content=msgspec.to_builtins(content), mode=0o600
        )
    await _on_peers(call, RUN_HELPER, helper="add_secret_pub", arguments=["root", name])
    return Reply(body=None)


READ_KEYS = Query("georep-ssh-keys", _read_keys)
