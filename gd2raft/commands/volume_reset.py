"""volume reset: restore options of a volume to their defaults."""

from msgspec.structs import replace

from gd2raft.commands import lookup, op_versions, option_checks, refusals
from gd2raft.commands.hooked import around
from gd2raft.commands.volume_change import change_volume
from gd2raft.core import model
from gd2raft.core.copies import availability
from gd2raft.core.options import name_search, options, own_options
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.security import removed_acls, volume_tls
from gd2raft.core.security.inputs import VolumeText
from gd2raft.core.volumes import stored_format


class VolumeReset(Request, frozen=True, kw_only=True):
    """`options` names the options to reset. Alternatively, `all` resets every unprotected option.

    `force` includes protected options. Options that are marked never-reset are always kept.
    `all` also keeps those that stored files can depend on, such as features.shard, and those that
    protect the volume or limit access to it, such as auth.allow.

    Naming a valid option that is not set is refused, as in GlusterD2. With `if_set` it is ignored,
    as in glusterd.
    """

    volume: str
    options: list[VolumeText] = []
    force: bool = False
    all: bool = False
    if_set: bool = False


def _chosen_quorum(volume: model.Volume) -> set[str]:
    """Return the option without which two copies would have needed consent."""
    is_pair = volume.safe_defaults and volume.kind == "replicate" and volume.set_size == 2
    has_quorum = volume.options.get(availability.TYPE) == "auto"
    return {availability.TYPE} if is_pair and has_quorum else set()


def plan_reset(view: View, request: VolumeReset, ids: Ids) -> Plan:
    volume = lookup.volume(view, request.volume)
    check_chosen(request.options, request.all)
    chosen = [named(view, volume, name, request) for name in request.options]
    remarks = []
    if request.all:
        chosen = [key for key in volume.options if resettable(view, key, request.force)]
        formats = stored_format.kept_by_reset(volume.options)
        fixed = set(volume_tls.fixed_options(volume))
        protections = own_options.protections(volume.options) - fixed | _chosen_quorum(volume)
        chosen = [key for key in chosen if key not in {*fixed, *formats, *protections}]
        if formats:
            remarks.append(
                f"stored files can depend on these options, so they stay set: {', '.join(sorted(formats))}"
            )
        if protections:
            remarks.append(
                "these options protect the volume or limit access to it, so they stay set until you "
                f"reset them by name: {', '.join(sorted(protections))}"
            )
    updated = volume_tls.with_options(volume, without(volume, set(chosen)))
    updated = name_search.noted(volume, updated)
    option_checks.check_usable(view, volume.options, updated.options)
    if updated.options.get(options.ADDRESS_FAMILY) != volume.options.get(options.ADDRESS_FAMILY):
        option_checks.check_family(updated.options, filter(None, map(view.peer, volume.peer_ids())))
    planned = change_volume(view, removed_acls.noted(volume, updated), hook=around("reset", volume))
    return replace(planned, concerns=tuple(remarks))


def check_chosen(names: list[str], everything: bool) -> None:
    """Raise Refused unless the request selects options. An empty list never means all."""
    if names and everything:
        raise Refused(
            "both options and all were specified",
            hint="specify only one of them",
            code="bad-option",
        )
    if not names and not everything:
        raise Refused(
            "no options were specified",
            hint='specify "options", or "all": true to reset every option',
            code="bad-option",
        )


def without(volume: model.Volume, chosen: set[str]) -> dict[str, str]:
    """Return the volume's options without the chosen ones.

    If any option is removed, some defaults are also restored, as glusterd was observed to do.
    """
    if not chosen & volume.options.keys():
        return volume.options
    kept = {k: v for k, v in volume.options.items() if k not in chosen}
    restored = options.restored_on_reset(volume.kind, volume.state is not model.VolumeState.CREATED)
    if len(chosen) > 1 and volume.options.get(options.ADDRESS_FAMILY) == "inet6":
        restored[options.ADDRESS_FAMILY] = "inet6"  # Its peers have no IPv4 addresses.
    again = (options.FIPS, options.GRANULAR_HEAL)
    return kept | {k: v for k, v in restored.items() if k not in kept or k in again}


def named(view: View, volume: model.Volume, name: str, request: VolumeReset) -> str:
    if name in volume.options and name not in view.options.options:
        return name  # This is a user.* option, or one that a newer daemon set.
    if name in own_options.OWN_OPTIONS and request.if_set:
        return name
    if options.is_user_option(name):
        raise not_set(volume, name)
    with refusals.of_options():
        option = options.find(view.options, op_versions.meant(view, name))
        if option.name not in volume.options:
            options.check_op_version(option, lookup.op_version(view))
    if option.scope != "volume":
        raise Refused(
            f"option {option.name} is not valid for a single volume",
            hint="reset it for the whole pool with `gd2 volume reset all OPTION`",
            code="bad-option",
        )
    is_set = option.name in volume.options
    if not is_set and not request.if_set:
        raise not_set(volume, option.name)
    if option.never_reset:
        raise Refused(
            f"option {option.name} cannot be reset; change it with the command `{option.set_by}` "
            "instead",
            code="never-reset",
        )
    if is_set and options.reset_keeps(option, request.force):
        raise Refused(
            f"option {option.name} is protected", hint="reset it with force", code="needs-force"
        )
    return option.name


def not_set(volume: model.Volume, name: str) -> Refused:
    return Refused(
        f"option {name[:300]} is not set on volume {volume.name}",
        hint="there is nothing to reset",
        code="not-set",
    )


def resettable(view: View, key: str, force: bool) -> bool:
    if options.is_user_option(key):
        return True
    option = view.options.options.get(key)
    return option is not None and not options.reset_keeps(option, force)


COMMAND = Command(
    name="volume-reset",
    request=VolumeReset,
    role="operator",
    plan=plan_reset,
    route=Route("DELETE", "/v1/volumes/{volume}/options", 200, "volume"),
    summary="Reset options of a volume.",
)
