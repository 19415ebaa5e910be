"""The warnings of `share add` and `share set`."""

from collections.abc import Iterator

from gd2raft.core import model
from gd2raft.core.options import client_addresses, tcp_timeouts
from gd2raft.core.security import client_lists, exposure
from gd2raft.core.volumes import previous_versions
from gd2raft.features.share import records


def open_volume(view: model.View, name: str) -> str:
    """Say that the clients of shares can mount a volume directly, or return "" if they cannot.

    A floating address stands for those clients, because it is in their network.
    """
    setup, volume = records.setup(view), view.volume(name)
    if setup is None or volume is None or not exposure.is_clear(volume):
        return ""
    for ip in (each.partition("/")[0] for each in setup.addresses):
        is_allowed = client_addresses.allowed_anywhere(
            client_lists.applied(view, volume).options, ip
        )
        if is_allowed and not client_addresses.rejected(volume.options, [ip]):
            return (
                f"any machine in the clients' network can mount volume {name} directly, and read "
                "its shared files without a password"
            )
    return ""


def how_to_close(name: str) -> str:
    return (
        f"Admit only the peers with `gd2 volume set {name} auth.allow {client_lists.NOBODY}`. If "
        "other machines mount the volume, list their addresses in that command instead."
    )


def remarks(
    view: model.View,
    share: records.Share,
    volume: model.Volume | None = None,
    *,
    wants_versions: bool,
    clears_users: bool,
) -> tuple[str, ...]:
    """Return the remarks on a share, and on the `volume` of a new one, as the command leaves them.

    Each ends with a full stop, at which the dashboard tells them apart.
    """
    found = [
        *(_of_volume(view, volume) if volume else ()),
        *_of_share(view, share, wants_versions, clears_users),
    ]
    return tuple(text.removesuffix(".") + "." for text in found)


def _of_share(
    view: model.View, share: records.Share, wants_versions: bool, clears_users: bool
) -> Iterator[str]:
    if wants_versions and not previous_versions.are_activated_on_create(view):
        yield (
            "Previous Versions shows only activated snapshots. To activate each new one, run "
            "`gd2 snapshot config activate-on-create enable`"
        )
    if clears_users and share.admitted:
        yield f"share {share.name} still admits only its readers and writers. `users @all` admits all"
    if share.read_only and share.writers:
        yield f"share {share.name} is read-only, so its writers cannot write either"


def _of_volume(view: model.View, volume: model.Volume) -> Iterator[str]:
    if what := open_volume(view, volume.name):
        yield f"{what}. {how_to_close(volume.name)}"
    if any(len({brick.peer_id for brick in each.bricks}) < 3 for each in volume.subvols):
        yield (
            f"volume {volume.name} has a set of bricks on fewer than three peers, so the share "
            "may not survive the loss of a server or a split of the network"
        )
    if tcp_timeouts.in_use(volume.options):
        yield (
            f"the share fails over quickly because of short timeouts. If other programs that use "
            f"locks mount the volume, consider `gd2 volume reset {volume.name} group {tcp_timeouts.GROUP}`"
        )
    elif not tcp_timeouts.has_client_quorum(volume):
        yield (
            f"volume {volume.name} has no client quorum, so it keeps its timeouts. By default, "
            "the share pauses for over 40 seconds when a server loses power"
        )
