"""Handles `gluster volume quota`. For `list`, `gluster` reads files that gluster_list.py writes."""

import errno
from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from typing import Any

from gd2raft.core import plan
from gd2raft.core.plan import CommandError
from gd2raft.core.volumes.volume_paths import escaped
from gd2raft.features.quota.commands import common as quotas
from gd2raft.features.quota.gluster_list import QuotaList
from gd2raft.features.quota.records import limits
from gd2raft.gluster_cli.call import GlusterCall, Refusal
from gd2raft.gluster_cli.option_words import wrong_value
from gd2raft.gluster_cli.procedure import Procedure
from gd2raft.gluster_cli.wire import Values
from gd2raft.gluster_cli.words import StatusMessage, Table
from gd2raft.process.mount import MountFailed
from gd2raft.rest.schemas import VolumeInfo

OF_VOLUME, LIMIT, SETTINGS = (
    "/v1/quota/{volume}",
    "/v1/quota/{volume}/limit",
    "/v1/quota/{volume}/settings",
)


async def quota(call: GlusterCall) -> Values:
    what = call.number("type")
    if (run := OPERATIONS.get(what)) is None:
        raise Refusal(
            f"gd2raft does not support quota operation {what}; use `gd2 volume quota` instead"
        )
    return await run(call)


async def change(
    method: str, path: str, call: GlusterCall, body: Mapping[str, Any] | None = None
) -> Values:
    volume: VolumeInfo = await call.change(method, path, body or {})
    return {"vol-id": volume.id}


async def limit(call: GlusterCall, *, objects: bool) -> Values:
    hard = {"objects": call.number("hard-limit")} if objects else {"size": call.text("hard-limit")}
    body = {"path": escaped(call.text("path")), **hard}
    if soft := call.values.get("soft-limit", "").strip().rstrip("%"):
        body["soft-percent"] = int(float(soft))
    return await change("POST", LIMIT, call, body)


async def remove(call: GlusterCall, *, objects: bool) -> Values:
    return await change(
        "DELETE", LIMIT, call, {"path": escaped(call.text("path")), "objects": objects}
    )


async def setting(name: str, call: GlusterCall) -> Values:
    value = call.text("value")
    try:
        return await change("POST", SETTINGS, call, {name: value})
    except CommandError as error:
        option = call.api.option_table.options[f"features.{name}"]
        volume = call.view().volume(call.text("volname"))
        if error.code == "bad-option" and (words := wrong_value(option, value, volume)):
            raise Refusal(words) from error
        raise


async def listed(call: GlusterCall) -> Values:
    view = call.view()
    volume = quotas.quota_volume(plan.View(view.reader), call.text("volname"))
    if not call.context.has_glusterd_socket:
        raise Refusal(
            "`gluster` can list quotas only through /run/glusterd.socket, but this daemon uses "
            f"another socket; run `gd2 volume quota {volume.name} list` instead"
        )
    try:
        found, listing = limits(view, volume.name), call.context.instance(QuotaList)
        await listing.prepare(volume.name, found)
        if found and "path0" not in call.values:
            await listing.await_quotad(volume)
    except (MountFailed, OSError) as error:
        raise Refusal(str(error)) from error
    return {"default-soft-limit": f"{quotas.default_soft_limit(volume):g}%"}


OPERATIONS: Mapping[int, Callable[[GlusterCall], Awaitable[Values]]] = {
    1: partial(change, "POST", OF_VOLUME),
    2: partial(change, "DELETE", OF_VOLUME),
    3: partial(limit, objects=False),
    4: partial(remove, objects=False),
    5: listed,
    7: partial(setting, "alert-time"),
    8: partial(setting, "soft-timeout"),
    9: partial(setting, "hard-timeout"),
    10: partial(setting, "default-soft-limit"),
    12: partial(limit, objects=True),
    13: listed,
    14: partial(remove, objects=True),
    15: partial(change, "POST", f"{OF_VOLUME}/inodes"),
}


def quota_unchanged(call: GlusterCall, _error: CommandError) -> str:
    return f"{'Quota' if call.number('type') == 1 else 'Inode Quota'} is already enabled"


REFUSALS: Table = {
    "not-started": "Volume is stopped, start volume before executing quota command.",
    "already-so": quota_unchanged,
    "quota-disabled": "Quota is disabled, please enable quota",
    "no-directory": StatusMessage(
        "Failed to get trusted.gfid attribute on path {path}. Reason : No such file or directory",
        ret=-errno.ENOENT,
    ),
    "no-limit": "removexattr failed on /var/run/gluster/{volname}_quota_limit{path}. "
    "Reason : No data available",
}
NUMBER = 24
PROCEDURE = Procedure(
    quota, changes=True, refusals=REFUSALS, refusal_values={"count": "0"}, file_names=("path",)
)
