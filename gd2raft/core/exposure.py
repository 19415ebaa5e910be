"""What a machine that has left the pool still knows, and only an administrator can change. PURE.

GlusterFS's processes keep the password and the certificates that they started with, and client
machines have their own files: so the keys of a volume change by a command, while it is stopped.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from gd2raft.core import model, secret_changes, users, volume_tls
from gd2raft.core.features import enabled
from gd2raft.core.option_values import truth

NAMES_SHOWN = 10


def is_guarded(volume: model.Volume) -> bool:
    """Whether its keys allow more than every machine may do anyway."""
    options = volume.options
    squashed = any(truth(options.get(f"server.{who}-squash", "")) for who in ("root", "all"))
    return bool(volume.tls) or squashed or options.get("auth.allow", "*") != "*"


def safe_authority(view: model.View, changed_at: int) -> str:
    """The pool's authority for volumes, if it is newer than that revision; else ""."""
    item = view.reader.get(volume_tls.KEY)
    return volume_tls.current(view) if item is not None and item.modified > changed_at else ""


def exposed_volumes(view: model.View) -> Iterator[model.Volume]:
    """The guarded ones whose keys are older than the last change of the pool's secret."""
    if not (changed_at := secret_changes.changed_at(view)):
        return
    safe = safe_authority(view, changed_at)
    for volume in filter(is_guarded, view.volumes()):
        item = view.reader.get(model.volume_key(volume.name))
        old_password = item is not None and max(item.created, volume.rekeyed) < changed_at
        if old_password or volume.tls not in ("", safe):
            yield volume


def warnings(view: model.View, *, kept: bool) -> Iterator[str]:
    """For who has let a peer go. `kept`: the pool's secret was not to change."""
    if kept or not enabled(view, "secret-changes"):
        when = "" if enabled(view, "secret-changes") else ", once all peers are upgraded"
        yield (
            "the pool's secret stays: whoever has a copy from that peer can still command this pool. "
            f"`gd2 cluster rekey` changes it{when}"
        )
        return
    yield (
        "the pool's secret changes within seconds, and with it tls/services/ca.pem: peers follow by themselves; "
        "renew copies that are elsewhere, such as GD2_AUTH_SECRET, from the file `auth` of a peer"
    )
    if old := [user.name for user in users.all_users(view) if not user.public_key]:
        yield f"secrets that 0.2.0 made end with it: `gd2 user renew` for {_some(old)}"
    if guarded := [volume.name for volume in view.volumes() if is_guarded(volume)]:
        yield f"the keys of volumes stay until `gd2 volume rekey`: {_some(guarded)}"


def _some(names: Sequence[str]) -> str:
    return ", ".join(names[:NAMES_SHOWN]) + (", ..." if len(names) > NAMES_SHOWN else "")
