"""Keeps the operator of one volume from lifting a limit on that whole volume."""

from typing import Any

from gd2raft.commands import lookup
from gd2raft.core import model
from gd2raft.core.volumes.volume_paths import ROOT_GFID, check_path
from gd2raft.features.quota import records as quotas
from gd2raft.features.quota.records import QuotaLimit


def _of_root(view: model.View, name: str) -> QuotaLimit | None:
    return quotas.find(view, lookup.volume(view, name).name, ROOT_GFID)


def raising(view: model.View, request: Any) -> str:
    if check_path(request.path) != "/" or (root := _of_root(view, request.volume)) is None:
        return ""
    old = root.objects if request.objects else root.usage
    is_raised = old is not None and request.bound()[1].hard > old.hard
    return "raises the quota of the whole volume" if is_raised else ""


def removing(view: model.View, request: Any) -> str:
    return disabling(view, request) if check_path(request.path) == "/" else ""


def disabling(view: model.View, request: Any) -> str:
    return "removes the quota of the whole volume" if _of_root(view, request.volume) else ""
