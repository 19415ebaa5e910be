"""Handles the removal of auth.reject and auth.ssl-allow from a started volume.

If a volfile has no list, a brick of GlusterFS 9 to 11 falls back to the list that it started with.
A removed auth.reject is therefore written as a list that matches no one. The only replacement for
auth.ssl-allow is `*`, which admits clients from any address. It is written only if auth.allow also
admits every address. Otherwise the user gets a warning.
"""

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.options.client_addresses import ALLOW, REJECT, SSL_ALLOW, as_glusterfs_reads
from gd2raft.core.security import former_peers
from gd2raft.core.security.client_lists import NOBODY


def noted(before: model.Volume, after: model.Volume) -> model.Volume:
    """Return `after` with `lifted` naming the lists that were removed while it was started."""
    if before.state is not model.VolumeState.STARTED:
        return after
    had, has = as_glusterfs_reads(before.options), as_glusterfs_reads(after.options)
    lifted = (n for n in (REJECT, SSL_ALLOW) if (n in had or n in before.lifted) and n not in has)
    return replace(after, lifted=tuple(lifted))


def for_brick(view: model.View, volume: model.Volume, *, running: bool = True) -> model.Volume:
    """Return the volume with replacements for its removed lists, as brick volfiles need them.

    A brick may also have started while a former peer was being rejected. A brick that is not
    `running` yet must not get `*`, because it would later fall back to that.
    """
    if running and SSL_ALLOW in volume.lifted and volume.options.get(ALLOW, "*") == "*":
        volume = replace(volume, options={SSL_ALLOW: "*", **volume.options})
    if REJECT in volume.options:
        return volume
    if REJECT in volume.lifted or view.reader.list(former_peers.FORMER_PEERS, limit=1):
        return replace(volume, options=volume.options | {REJECT: NOBODY})
    return volume


def still_in_effect(volume: model.Volume) -> str:
    """Return a warning if a removed auth.ssl-allow is still in effect, or else ""."""
    if SSL_ALLOW not in volume.lifted or volume.options.get(ALLOW, "*") == "*":
        return ""
    text = (
        f"bricks that started with {SSL_ALLOW} keep that list until volume {volume.name} is "
        "stopped and started"
    )
    return f"{text}, and {ALLOW} does not apply to them"
