"""auth.reject and auth.ssl-allow, once they are taken off a started volume. PURE.

A brick (9 to 11) falls back on the list that it started with whenever its volfile has none. So an
empty auth.reject is written as one that matches nobody. For auth.ssl-allow there is only `*`, which
lets in from any address: it is written while auth.allow does so too, else the user is told.
"""

from __future__ import annotations

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.security import former_peers
from gd2raft.core.volumes.client_addresses import ALLOW, REJECT, SSL_ALLOW, as_glusterfs_reads

NOBODY = "0.0.0.0"


def noted(before: model.Volume, after: model.Volume) -> model.Volume:
    """`after`, with the lists that it has lost."""
    if before.state is not model.VolumeState.STARTED:
        return after
    had, has = as_glusterfs_reads(before.options), as_glusterfs_reads(after.options)
    lifted = (n for n in (REJECT, SSL_ALLOW) if (n in had or n in before.lifted) and n not in has)
    return replace(after, lifted=tuple(lifted))


def for_brick(view: model.View, volume: model.Volume, *, running: bool = True) -> model.Volume:
    """The volume as the volfiles of its bricks have it. These may also have started while a former
    peer was shut out. One that is not `running` yet must not get a `*` to fall back on.
    """
    if running and SSL_ALLOW in volume.lifted and volume.options.get(ALLOW, "*") == "*":
        volume = replace(volume, options={SSL_ALLOW: "*", **volume.options})
    if REJECT in volume.options:
        return volume
    if REJECT in volume.lifted or view.reader.list(former_peers.FORMER_PEERS, limit=1):
        return replace(volume, options=volume.options | {REJECT: NOBODY})
    return volume


def still_in_effect(volume: model.Volume) -> str:
    """What the user must do; "" for nothing."""
    if SSL_ALLOW not in volume.lifted or volume.options.get(ALLOW, "*") == "*":
        return ""
    text = f"bricks that started with {SSL_ALLOW} keep that list until volume {volume.name} is stopped and started"
    return f"{text}, and {ALLOW} doesn't count there"
