"""Validate volume options against the option table and against the volume's bricks.

This module performs no I/O.
"""

from collections.abc import Iterable, Mapping

from gd2raft.commands import op_versions, refusals, subvolume_options
from gd2raft.commands.subvolume_options import clients
from gd2raft.core import model
from gd2raft.core.addresses import hosts_of, ip_address
from gd2raft.core.model import Peer, Volume
from gd2raft.core.options import idle_options, option_conflicts, options, own_options
from gd2raft.core.options.option_conflicts import implied
from gd2raft.core.options.option_values import ValueRefused, integer
from gd2raft.core.options.options import ADDRESS_FAMILY, user_xlators
from gd2raft.core.plan import Refused, View
from gd2raft.core.security.option_reach import SECRET_OPTIONS
from gd2raft.core.security.secret_options import HIDDEN
from gd2raft.core.wording import some

READ_SUBVOLUME = "cluster.read-subvolume"
READ_INDEX = "cluster.read-subvolume-index"
QUORUM = "cluster.quorum-count"
DIRECTORY_SPREAD = "cluster.subvols-per-directory"
DISPERSE_QUORUM = "disperse.quorum-count"
HEAL_TIMEOUT = "cluster.heal-timeout"
DISPERSE_HEAL_TIMEOUT_MIN = 60
BELOW_A_USERS_XLATOR = (
    *(
        "posix",
        "arbiter",
        "trash",
        "changelog",
        "bitrot-stub",
        "access-control",
        "locks",
        "simple-quota",
        "worm",
        "read-only",
        "leases",
        "upcall",
    ),
    *(
        "io-threads",
        "selinux",
        "marker",
        "barrier",
        "index",
        "quota",
        "cdc",
        "namespace",
        "sdfs",
        "io-stats",
    ),
)
"""The brick xlators above which `user.xlator.NAME` can insert an xlator.

Each is accepted whether or not the volume's graph contains it.
"""


def with_options(
    view: View,
    stored: dict[str, str],
    wanted: dict[str, str],
    volume_type: model.VolumeType,
    *,
    replicas: int,
) -> dict[str, str]:
    """Return `stored` updated with the wanted options.

    Raises Refused if an option is invalid, either alone or in combination with the others.
    """
    changed = dict(stored)
    names = []
    after = idle_options.after_change(view.options, stored, wanted)
    with refusals.of_options(refusals.OPTIONS_HELP):
        for name, value in wanted.items():
            full, kept = idle_options.resolve(
                view.options,
                op_versions.meant(view, name),
                value,
                volume_type,
                after,
                replicas=replicas if volume_type == "replicate" else 1,
            )
            if full in view.options.options:
                op_versions.check_option(view, view.options.options[full])
            elif options.is_user_option(full):
                kept = own_options.checked(full, kept)
            changed[full] = unmasked(full, kept, stored)
            names.append(full)
        options.check_together(view.options, changed, names)
    changed |= implied({name: changed[name] for name in names}, stored)
    check_usable(view, stored, changed)
    return changed


def unmasked(name: str, value: str, stored: Mapping[str, str]) -> str:
    """Return the stored secret if a client sends back the mask that it was shown. Raises Refused."""
    if name not in SECRET_OPTIONS or value != HIDDEN:
        return value
    if name not in stored:
        raise Refused(
            f"option {name}: {HIDDEN} only stands in for a secret, and none is stored",
            hint="give the real value; a pool file can read it with !env or !file",
            code="bad-option",
        )
    return stored[name]


def check(volume: Volume, changed: Mapping[str, str]) -> None:
    """Refuse option values that do not fit the volume's layout, as glusterd does.

    `changed` maps full option names to values that are already valid for their types.
    """
    _check_user_xlators(changed)
    subvolume_options.check(volume, changed)
    if volume.kind == "replicate":
        _check_replicas(volume, changed)
    if (name := changed.get(READ_SUBVOLUME)) is not None and name not in (known := clients(volume)):
        raise Refused(
            f"option {READ_SUBVOLUME}: {name[:300]!r} is not a client xlator of volume "
            f"{volume.name}",
            hint=f"use one of {some(known, 6)}",
            code="bad-option",
        )
    if (count := number(changed, DIRECTORY_SPREAD)) is not None and count > (
        subvols := distributed_over(volume)
    ):
        raise Refused(
            f"option {DIRECTORY_SPREAD}: {count} is more than the {subvols} subvolumes of volume "
            f"{volume.name}; use a smaller number",
            code="bad-option",
        )
    if (
        volume.kind == "disperse"
        and (seconds := number(changed, HEAL_TIMEOUT)) is not None
        and seconds < DISPERSE_HEAL_TIMEOUT_MIN
    ):
        raise Refused(
            f"option {HEAL_TIMEOUT}: {seconds} is out of range; a disperse volume requires "
            f"{DISPERSE_HEAL_TIMEOUT_MIN} or more",
            code="bad-option",
        )
    if volume.kind == "disperse" and (quorum := number(changed, DISPERSE_QUORUM)) is not None:
        low, high = (
            volume.subvols[0].disperse_count - volume.subvols[0].redundancy_count,
            volume.subvols[0].disperse_count,
        )
        if not low <= quorum <= high:
            raise Refused(
                f"option {DISPERSE_QUORUM}: {quorum} is out of range; this volume accepts {low} "
                f"to {high}",
                code="bad-option",
            )


def _check_replicas(volume: Volume, changed: Mapping[str, str]) -> None:
    if READ_SUBVOLUME in changed and len(volume.subvols) > 1:
        raise Refused(
            f"option {READ_SUBVOLUME} names a brick of one replica set, so no client can mount a "
            "volume with several sets",
            hint=f"use {READ_INDEX}, which selects a brick in each set",
            code="bad-option",
        )
    for name, most in ((READ_INDEX, volume.replicas - 1), (QUORUM, volume.replicas)):
        if (value := number(changed, name) or 0) > most:
            raise Refused(
                f"option {name}: {value} is out of range; replica {volume.replicas} takes at most "
                f"{most}",
                code="bad-option",
            )


def check_reshaped(volume: Volume) -> None:
    """Raise Refused if an existing option would make the volume unusable with its new layout."""
    names = [subvolume_options.LOCAL_VOLUME, subvolume_options.PATTERN]
    if volume.kind == "replicate":
        names += [READ_SUBVOLUME, READ_INDEX]
        if volume.options.get("cluster.quorum-type") == "fixed":
            names.append(QUORUM)
    for name in names:
        if name not in volume.options:
            continue
        try:
            check(volume, {name: volume.options[name]})
        except Refused as refusal:
            raise Refused(
                f"after this change no client could use the volume: {refusal.message}",
                hint=f"reset the option first: gd2 volume reset {volume.name} {name}",
                code="bad-option",
            ) from None


def check_usable(view: View, before: Mapping[str, str], after: Mapping[str, str]) -> None:
    """Raise Refused if the change introduces a conflict between options.

    Existing conflicts are reported by `gd2 health` and must not block other changes.
    """
    # Only compression depends on the peers' versions, and a pool can have thousands of peers.
    peers = view.peers() if option_conflicts.COMPRESSION in after else ()
    op_version = max((peer.op_version_max for peer in peers), default=0)
    known = set(option_conflicts.conflicts(before, op_version))
    for conflict in option_conflicts.conflicts(after, op_version):
        if conflict not in known:
            raise Refused(conflict, code="bad-option")
    for message in idle_options.awakened(view.options, before, after):
        raise Refused(message, code="bad-option")


def _check_user_xlators(changed: Mapping[str, str]) -> None:
    """Check the position that `user.xlator.NAME` names. `user.xlator.NAME.OPTION` is unchecked."""
    for name in user_xlators(changed):
        if (value := changed[name]) not in BELOW_A_USERS_XLATOR:
            raise Refused(
                f"option {name[:300]}: {value[:300]!r} is not a brick xlator above which a custom "
                "xlator can be inserted",
                hint=f"use one of {', '.join(BELOW_A_USERS_XLATOR)}",
                code="bad-option",
            )


def distributed_over(volume: Volume) -> int:
    """Return the number of subvolumes over which directories are distributed."""
    return sum(1 for _ in volume.bricks()) if volume.kind == "distribute" else len(volume.subvols)


def number(changed: Mapping[str, str], name: str) -> int | None:
    try:
        return integer(changed[name]) if name in changed else None
    except ValueRefused:
        return None  # The option table has already validated the value.


def check_family(options: Mapping[str, str], peers: Iterable[Peer]) -> None:
    """Raise Refused if a peer has reported its addresses and none is in the volume's family."""
    family = options.get(ADDRESS_FAMILY, "inet")
    version = 6 if family == "inet6" else 4
    for peer in peers:
        versions = {address.version for address in map(ip_address, hosts_of(peer)) if address}
        if any(map(ip_address, peer.own_names)) and version not in versions:
            raise Refused(
                f"with {ADDRESS_FAMILY} {family} no client would reach the bricks of {peer.name}, "
                f"because it has no IPv{version} address",
                hint="add such an address to the peer first; the pool detects it within 15 seconds",
                code="bad-option",
            )


def check_one_family(hosts: Iterable[str]) -> None:
    """Raise Refused if the bricks mix IPv4 and IPv6 addresses, because a volume uses one family."""
    by_version = {address.version: address for address in map(ip_address, hosts) if address}
    if len(by_version) > 1:
        raise Refused(
            f"no client would reach both {by_version[4]} and {by_version[6]}, because a volume "
            "uses either IPv4 or IPv6",
            hint="specify all bricks by addresses of one family, or by names that resolve to "
            "that family",
            code="bad-brick",
        )
