"""volume set: set options of one volume. Either all of them are set or none is."""

from typing import Annotated

import msgspec

from gd2raft.commands import lookup, option_checks, shrink
from gd2raft.commands.hooked import around, pairs
from gd2raft.commands.option_checks import with_options
from gd2raft.commands.volume_change import change_volume
from gd2raft.core import model
from gd2raft.core.options import multi_client, name_search, read_mostly, tcp_timeouts
from gd2raft.core.options.options import ADDRESS_FAMILY
from gd2raft.core.plan import Command, Ids, NotFound, Plan, Refused, Request, Route, View
from gd2raft.core.security import removed_acls, volume_tls
from gd2raft.core.security.inputs import reaches
from gd2raft.core.security.option_reach import reach_of_option
from gd2raft.core.security.secret_options import HIDDEN
from gd2raft.core.volumes import careful_migration, compressed_migration, jobs

PARALLEL_READDIR = "performance.parallel-readdir"


class VolumeSet(Request, frozen=True, kw_only=True):
    """`group` names an option group, which is applied before `options`.

    GlusterD2's allow_* flags are accepted but not required for any option.
    """

    volume: str
    options: Annotated[dict[str, str], reaches(reach_of_option)] = {}
    group: Annotated[str, reaches("option-group")] = ""
    allow_advanced_options: bool = False
    allow_experimental_options: bool = False
    allow_deprecated_options: bool = False


def plan_set(view: View, request: VolumeSet, ids: Ids) -> Plan:
    volume = lookup.volume(view, request.volume)
    group = tcp_timeouts.preserved(group_options(view, request.group), volume.options)
    wanted = {**group, **request.options}
    if not wanted:
        raise Refused(
            "no options were specified",
            hint='{"options": {"performance.io-cache": "on"}}',
            code="bad-option",
        )
    changed = with_options(view, volume.options, wanted, volume.kind, replicas=volume.replicas)
    option_checks.check(
        volume,
        {name: value for name, value in changed.items() if volume.options.get(name) != value},
    )
    if changed.get(PARALLEL_READDIR) != volume.options.get(PARALLEL_READDIR):
        check_no_migration(view, volume)
    if changed.get(ADDRESS_FAMILY) != volume.options.get(ADDRESS_FAMILY):
        option_checks.check_family(changed, filter(None, map(view.peer, volume.peer_ids())))
    updated = name_search.noted(volume, volume_tls.with_options(volume, changed))
    check_group(request.group, volume, updated)
    careful_migration.check_change(view, volume, updated)
    compressed_migration.check_change(view, volume, updated)
    given = {name: value for name, value in wanted.items() if value != HIDDEN}
    hook = msgspec.structs.replace(around("set", volume), options=pairs(given))
    return change_volume(view, removed_acls.noted(volume, updated), hook=hook)


def check_group(name: str, before: model.Volume, after: model.Volume) -> None:
    """Refuse one of gd2raft's own groups on a volume that it would harm."""
    if name == tcp_timeouts.GROUP:
        _check_client_quorum(after)
    if name == read_mostly.GROUP and after.kind == "disperse":
        raise Refused(
            f"group {name} is only for replicated and distributed volumes: on the dispersed volume "
            f"{after.name}, a reader that loses its network could make other clients hang",
            code="bad-option",
        )
    if name == read_mostly.GROUP and multi_client.in_use(before.options):
        raise Refused(
            f"group {name} would let programs that share files in volume {before.name} under locks "
            "read outdated data",
            hint="use another volume, or first run "
            f"`gd2 volume reset {before.name} group multi-client-locking`",
            code="bad-option",
        )


def _check_client_quorum(volume: model.Volume) -> None:
    if tcp_timeouts.has_client_quorum(volume):
        return
    raise Refused(
        f"group {tcp_timeouts.GROUP} needs a client quorum, and volume {volume.name} has none",
        hint="without redundancy, short timeouts only turn a pause into errors; add copies first"
        if volume.kind == "distribute"
        else "a network break of a few seconds would cause a split-brain; use an arbiter or three "
        "copies, with cluster.quorum-type auto",
        code="no-client-quorum",
    )


def check_no_migration(view: View, volume: model.Volume) -> None:
    """Refuse parallel-readdir while files are being migrated, as glusterd does."""
    if (job := jobs.under_way(view, volume)) is not None:
        raise Refused(
            f"option {PARALLEL_READDIR} cannot be changed while a {job.kind.value} of volume "
            f"{volume.name} is in progress",
            hint=shrink.wait_or_stop(volume, view),
            code="job-under-way",
        )


def group_options(view: View, name: str) -> dict[str, str]:
    """Return the options of a built-in or user-defined group, or raise NotFound."""
    if not name:
        return {}
    if name in view.options.groups:
        return dict(view.options.groups[name])
    key = model.option_group_key(name)
    group = model.read(view.reader, key, model.OptionGroup) if len(key) < 300 else None
    if group is None:
        known = ", ".join(sorted(view.options.groups))
        raise NotFound(
            f"there is no option group {name[:80]!r}",
            hint=f"the built-in groups are {known}; to define your own, put a file in "
            "/var/lib/glusterd/groups (next to hooksdir) on the peer that receives the request",
            code="group-not-found",
        )
    return group.options


COMMAND = Command(
    name="volume-set",
    request=VolumeSet,
    role="operator",
    plan=plan_set,
    route=Route("POST", "/v1/volumes/{volume}/options", 200, "volume"),
    summary="Set options of a volume.",
)
