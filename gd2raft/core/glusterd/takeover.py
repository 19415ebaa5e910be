"""Tracks which peers run glusterd while a cluster moves to gd2raft, or back, one peer at a time.

While any peer runs glusterd, configuration changes are refused, because glusterd would not learn of
them. I/O, self-heal and mounting continue. The record exists from the first peer's takeover until
`gd2 takeover finish`.

Keys:
    takeover    Takeover
"""

import hashlib
from collections.abc import Iterator

import msgspec

from gd2raft.core import model
from gd2raft.core.options import own_bricks
from gd2raft.core.options.client_addresses import as_glusterfs_reads
from gd2raft.core.plan import Refused, Unavailable, View
from gd2raft.core.pool import server_quorum
from gd2raft.core.restored_bricks import restored_copies
from gd2raft.core.storage import disk_copies
from gd2raft.core.volumes import jobs
from gd2raft.core.wording import counted

KEY = "takeover"
JOURNAL, ARCHIVE = "takeover.json", "glusterd.tar.gz"
"""The files in a peer's state directory with its progress, and with glusterd's final directory."""
ALLOWED = frozenset({"takeover-back", "takeover-finish", "peer-edit", "cluster-voters"})
NAMED_MAX = 5
LINE_BYTES_MAX = 8190
"""The maximum length of a NAME=VALUE line in glusterd's files."""
NOT_IN_11 = ("nfs.", "cluster.readdir-failover")
"""Options that glusterd 11 drops when it rewrites a volume shortly after starting.

That changes the checksum, and a glusterd that has dropped them rejects one that has not.
"""


class Takeover(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """The state of a takeover.

    `glusterds` lists the ids of the peers that currently run glusterd. `back` means that the
    cluster is returning to glusterd, so the state is frozen as all glusterds will receive it.
    `unchanged` means that the peers have never all run gd2raft, so glusterd's directories are still
    up to date.
    """

    glusterds: tuple[str, ...] = ()
    back: bool = False
    unchanged: bool = False

    @property
    def under_way(self) -> bool:
        return self.back or bool(self.glusterds)


def of(reader: model.Reader) -> Takeover | None:
    return model.read(reader, KEY, Takeover)


def check(view: View, command: str) -> None:
    """Raise Refused if a takeover is in progress and does not allow this command."""
    found = of(view.reader)
    if found is None or not found.under_way or command in ALLOWED:
        return
    if command.startswith("transaction-"):
        return
    raise Refused(
        "configuration changes are refused while the cluster is moving "
        f"{'back to glusterd' if found.back else 'from glusterd to gd2raft'}"
        f" (glusterd runs on {counted(len(found.glusterds), 'peer')}{named(view, found)})",
        hint=way_on(found),
        code="takeover",
    )


def way_on(found: Takeover) -> str:
    if found.back:
        return "run `gd2 takeover undo` on each peer that still runs gd2raft (gd2 takeover status)"
    return "take over those peers with `gd2 takeover run`, or go back with `gd2 takeover undo`"


def explain(reader: model.Reader, error: Unavailable) -> None:
    """Raise a clearer Unavailable if quorum was lost because voters are returning to glusterd."""
    if error.code == "no-quorum" and (found := of(reader)) is not None and found.back:
        raise Unavailable(
            "no quorum: configuration changes are refused while the cluster is moving back to "
            "glusterd",
            hint=way_on(found),
            fields={"takeover": "back"},
        ) from error


def named(view: model.View, found: Takeover) -> str:
    names = sorted(map(view.host, found.glusterds))[:NAMED_MAX]
    return f": {', '.join(names)}" if names else ""


def digest(view: model.View, without: tuple[str, ...] = ()) -> str:
    """Return a digest of the configuration that all peers share, whichever daemon they run.

    Only peers can compute it, because it covers the volumes' passwords. The server quorum type is
    excluded because it differs between peers during a takeover, and so are the options that begin
    as one of `without` does.
    """
    ignored = (server_quorum.TYPE, *without)
    volumes = {
        v.name: (
            (v.id, v.password, v.state.value),
            [(brick.peer_id, brick.path) for brick in v.bricks()],
            {name: value for name, value in v.options.items() if not name.startswith(ignored)},
        )
        for v in view.volumes()
    }
    alike = (sorted(peer.id for peer in view.peers()), dict(view.global_options()), volumes)
    return hashlib.sha256(msgspec.json.encode(alike, order="sorted")).hexdigest()


def options_for_glusterd(view: model.View, volume: model.Volume) -> dict[str, str]:
    """Return the options as the bricks have them now, because glusterd does not translate them."""
    return dict(as_glusterfs_reads({**volume.options, **own_bricks.allowing(view, volume)}))


def against_going_back(view: model.View) -> Iterator[str]:
    """Yield each obstacle to returning to glusterd, with advice on how to remove it."""
    copies = (copy for peer in view.peers() for copy in disk_copies.of_peer(view, peer.id))
    yield from dict.fromkeys(filter(None, map(_against_copy, copies)))
    for volume in view.volumes():
        name = volume.name
        if any(brick.decommissioned for brick in volume.bricks()):
            yield (
                f"bricks are being removed from volume {name} "
                f"(gd2 volume remove-brick {name} ... commit, or stop)"
            )
        elif jobs.under_way(view, volume):
            yield f"volume {name} is being rebalanced (wait, or gd2 volume rebalance {name} stop)"
        if any(brick.reset for brick in volume.bricks()):
            yield (
                f"a brick of volume {name} is being reset (gd2 volume reset-brick "
                f"{name} ... commit)"
            )
        for brick, _ in restored_copies.of_volume(view, volume):
            refill = restored_copies.command(view, volume, brick, "refill")
            yield f"glusterd would start a stale brick of volume {name} ({refill})"
        for option, value in options_for_glusterd(view, volume).items():
            if len(f"{option}={value}".encode()) > LINE_BYTES_MAX:
                yield (
                    f"{option} of volume {name} is too long for glusterd once expanded (shorten "
                    "it; networks of /8, /16 and /24 take the least space)"
                )
        if volume.running_tls:
            yield (
                f"TLS options of volume {name} are not in effect yet (revert them, or stop the "
                "volume)"
            )
        if volume.tls:
            yield f"volume {name} uses certificates of the pool (gd2 volume tls {name} off)"
        # From the third set on, glusterd 10.3 puts the thin arbiter in the place of a brick.
        if len(volume.subvols) > 2 and volume.subvols[0].thin_arbiter:
            yield (
                f"volume {name} has a thin arbiter and more than two sets, which glusterd would "
                "group wrongly (copy its files to another volume and delete it)"
            )


def _against_copy(copy: disk_copies.DiskCopy) -> str:
    """Return why glusterd could not use a disk copy, or "" if it can."""
    remedy = "copy its files to another volume and delete it" if copy.is_brick else "delete it"
    if copy.leaving:
        return f"{copy.owner} is still being deleted (wait, or see gd2 health)"
    if copy.location is not None and copy.location.backend != "lvm":
        where = "btrfs" if copy.location.backend == "btrfs" else "a loop device"
        return f"{copy.owner} is on {where}, and glusterd supports only LVM ({remedy})"
    if copy.mounted and copy.path != copy.natural_path:
        remedy = remedy if copy.is_brick else "deactivate it"
        return f"{copy.owner} is mounted differently than glusterd would mount it ({remedy})"
    return ""
