"""The option group `fast-failover`, and the rule for when short timeouts are unsafe.

The group's TCP timers expire only if the other machine's kernel stops accepting packets, whereas a
short network.ping-timeout would also disconnect a brick that is merely busy. No timer can tell a
dead machine from a break in the network, so no volume has them by default.
"""

import contextlib
from collections.abc import Collection, Mapping

from gd2raft.core import model
from gd2raft.core.copies.availability import COUNT, TYPE
from gd2raft.core.options.option_values import ValueRefused, seconds

GROUP = "fast-failover"
PING_TIMEOUT = "network.ping-timeout"
SHORT_BELOW_S = 20
"""The shortest timeout that one of GlusterFS's own groups sets."""

# On a LAN, Linux retransmits about 3.3 s and 6.6 s after a loss, so a timeout of 7 s survives a
# much longer break than one of 6 s. It ignores the keepalive count once there is a user timeout.
_TIMERS = {"tcp-user-timeout": "7", "keepalive-time": "2", "keepalive-interval": "1"}
OF_CLIENTS = {f"client.{name}": value for name, value in _TIMERS.items()}
OPTIONS = OF_CLIENTS | {f"server.{name}": value for name, value in _TIMERS.items()}
CLIENT_TIMEOUT = "client.tcp-user-timeout"
_VIRT = {"features.shard": "on", "server.tcp-user-timeout": "20", "server.keepalive-time": "10"}


def has_client_quorum(volume: model.Volume) -> bool:
    """Return whether the volume is redundant, and only one side of a divided set can write."""
    if volume.kind != "replicate":
        return volume.kind == "disperse"
    copies = len(volume.subvols[0].bricks)
    kind = volume.options.get(TYPE, "none" if copies == 2 else "auto")
    if kind == "fixed":
        count = volume.options.get(COUNT, "")
        return count.isdecimal() and 2 * int(count) > copies
    return kind == "auto"


def short_timeouts(stored: Mapping[str, str]) -> list[str]:
    """Return the options that end a silent connection in less than SHORT_BELOW_S.

    >>> short_timeouts({"network.ping-timeout": "5s", "server.tcp-user-timeout": "0"})
    ['network.ping-timeout']
    >>> short_timeouts({"client.keepalive-time": "2", "client.keepalive-interval": "1"})
    ['client.keepalive-time']
    """

    def value(name: str, default: int) -> int:
        with contextlib.suppress(KeyError, ValueRefused):
            return seconds(stored[name])
        return default

    limits_s = {}
    for side, default_s in (("client", 0), ("server", 42)):
        timeout, idle = f"{side}.tcp-user-timeout", f"{side}.keepalive-time"
        limits_s[timeout] = value(timeout, default_s)
        if limits_s[timeout] <= 0:
            probes_s = value(f"{side}.keepalive-interval", 2) * value(f"{side}.keepalive-count", 9)
            limits_s[idle] = value(idle, 20) + max(probes_s, 0)
    limits_s[PING_TIMEOUT] = value(PING_TIMEOUT, 42)
    return [name for name, limit_s in limits_s.items() if 0 < limit_s < SHORT_BELOW_S]


def danger(volume: model.Volume) -> str:
    """Describe what short timeouts without a client quorum can do to the volume, or return "".

    A single copy cannot diverge, so it is reported only if it has kept the group's timers.
    """
    if has_client_quorum(volume) or not (short := short_timeouts(volume.options)):
        return ""
    if volume.kind == "distribute" and not in_use(volume.options):
        return ""
    harm = "a split-brain" if volume.kind == "replicate" else "errors"
    return (
        f"volume {volume.name} has a short {short[0]} but no client quorum, so a network break of "
        f"a few seconds can cause {harm} and give one lock to two clients"
    )


def reset_command(volume: model.Volume) -> str:
    """Return the command that removes the short timeout that `danger` names."""
    is_ping = short_timeouts(volume.options) == [PING_TIMEOUT]
    return f"gd2 volume reset {volume.name} {PING_TIMEOUT if is_ping else f'group {GROUP}'}"


def price(volume_name: str) -> str:
    return (
        "with short timeouts, a network break of more than about 4 seconds no longer only pauses "
        f"the mounts of volume {volume_name}: a client that is cut off gets errors and loses its "
        "locks without notice, so two programs can hold one lock"
    )


def in_use(stored: Mapping[str, str]) -> set[str]:
    """Return the options that hold our timers, or none if the clients' timers are different."""
    found = {name for name, _ in OPTIONS.items() & stored.items()}
    return found if found >= OF_CLIENTS.keys() else set()


def preserved(group: Mapping[str, str], stored: Mapping[str, str]) -> dict[str, str]:
    """Return a group's options, without those with which `virt` would lengthen our timers.

    The group is recognized by its contents, because `gluster` expands it and does not send its name.
    """
    kept = in_use(stored) if _VIRT.items() <= group.items() else ()
    return {name: value for name, value in group.items() if name not in kept}


def awaiting_remount(changed: Collection[str]) -> str:
    """Return a warning if a change of these options does not reach running mounts, or ""."""
    warning = "existing mounts keep their old timeouts until you mount them again"
    return warning if CLIENT_TIMEOUT in changed else ""
