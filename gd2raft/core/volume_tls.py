"""Which authority signs the certificates for volumes that talk TLS. PURE.

    volume-tls      Authority: while a volume talks TLS, or a machine was given a certificate for it

It goes with the last volume that needs it, so the next one is unknown to peers that have left.
"""

from __future__ import annotations

from collections.abc import Mapping

from gd2raft.core import model
from gd2raft.core.option_values import truth
from gd2raft.core.plan import Refused

KEY = "volume-tls"
OPTIONS = ("client.ssl", "server.ssl")
PEER_NAMES = "????????-????-????-????-????????????"
"""Matches the names in the certificates of peers, their ids. No client machine gets such a one."""


class Authority(model.Record, frozen=True, kw_only=True):
    """`name`: hexadecimal digits that nobody can guess."""

    name: str


def current(view: model.View) -> str:
    """ "" when there is none."""
    item = view.reader.get(KEY)
    return "" if item is None else model.load(KEY, item.value, Authority).name


def fixed_options(volume: model.Volume) -> tuple[str, ...]:
    """Those that can't change now: running bricks and clients would not follow."""
    return OPTIONS if volume.state is model.VolumeState.STARTED or volume.tls else ()


def check_options(volume: model.Volume, wanted: Mapping[str, str]) -> None:
    """`wanted`: all options that the volume is to have. Raises Refused."""
    for name in fixed_options(volume):
        if (on := bool(truth(wanted.get(name, "")))) == bool(truth(volume.options.get(name, ""))):
            continue
        way = f"gd2 volume tls {volume.name} {'on' if on else 'off'}"
        if volume.tls:
            why = f"volume {volume.name} has its TLS from the pool"
        else:
            why = f"volume {volume.name} is started, and its clients would lose it"
            way = f"stop the volume first; or, while clients write, {way}"
        raise Refused(f"option {name} can't change: {why}", hint=way, code="bad-option")


def with_peers_allowed(volume: model.Volume) -> Mapping[str, str]:
    """Its options for volfiles: a list of client machines must not shut out self-heal."""
    if not volume.tls or (allowed := volume.options.get("auth.ssl-allow", "*")) == "*":
        return volume.options
    return {**volume.options, "auth.ssl-allow": f"{allowed},{PEER_NAMES}"}
