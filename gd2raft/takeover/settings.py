"""Translates the options of glusterd.vol into the equivalent keys of gd2raft's configuration.

The keys are saved in the state directory (config.FROM_GLUSTERD), and the daemon reads them before
its configuration file. That file is not modified, because it belongs to the administrator and
Ansible may overwrite it.
"""

import json
from collections.abc import Mapping
from pathlib import Path

import msgspec

from gd2raft.config import CLIENT_PORT, FROM_GLUSTERD, PEER_PORT, Config, default_of, join_address
from gd2raft.core.addresses import is_any
from gd2raft.core.glusterd.workdir import WORKDIR
from gd2raft.durable_files import write_durably
from gd2raft.gluster import glusterd_directory
from gd2raft.gluster.glusterd_volfile import read as read
from gd2raft.takeover import services

PORT, BIND = "transport.socket.listen-port", "transport.socket.bind-address"
FAMILY, SOCKET = "transport.address-family", "glusterd-sockfile"
KEPT = (PORT, BIND, FAMILY, SOCKET, "working-directory", "base-port", "max-port")
KEPT_PREFIXES = ("mountbroker-root", "mountbroker-geo-replication.")
STOCK = {
    "transport-type": ("socket", "socket,rdma"),
    "transport.socket.keepalive-time": ("10",),
    "transport.socket.keepalive-interval": ("2",),
    "transport.socket.read-fail-log": ("off",),
    "transport.rdma.listen-port": ("24008",),
    "ping-timeout": ("0",),
    "event-threads": ("1",),
}
"""The other options in the glusterd.vol that GlusterFS ships, which no site has chosen."""


def lost(options: Mapping[str, str]) -> tuple[str, ...]:
    """Return the names of the site's own options that have no effect in gd2raft.

    >>> lost({"base-port": "50000", "ping-timeout": "0", "event-threads": "4", "lock-timer": "60"})
    ('event-threads', 'lock-timer')
    """
    names = []
    for name, value in options.items():
        is_kept = name in KEPT or name.startswith(KEPT_PREFIXES)
        if not is_kept and value not in STOCK.get(name, ()):
            names.append(name)
    return tuple(names)


def workdir(options: Mapping[str, str]) -> Path:
    return Path(options.get("working-directory", WORKDIR))


def port(options: Mapping[str, str]) -> int:
    return _number(options, PORT, CLIENT_PORT)


def _number(options: Mapping[str, str], name: str, default: int) -> int:
    try:
        return int(options.get(name, default))
    except ValueError:
        raise glusterd_directory.DirectoryError(
            f"{services.VOLFILE}: {name} is {options[name]!r}, but a number is needed; correct "
            "that option, and repeat this command"
        ) from None


def keys(options: Mapping[str, str]) -> dict[str, str | int]:
    """Return the configuration keys whose values differ from gd2raft's defaults.

    >>> keys({"base-port": "50000", "max-port": "60999", BIND: "fd00::1"})
    {'baseport': 50000, 'clientaddress': '[fd00::1]:24007', 'peeraddress': '[fd00::1]:24008'}
    """
    host = "" if is_any(options.get(BIND, "")) else options.get(BIND, "")
    found: dict[str, str | int] = {
        "baseport": _number(options, "base-port", default_of("baseport")),
        "maxport": _number(options, "max-port", 65535),
        "clientaddress": join_address(host, port(options)),
        "peeraddress": join_address(host, PEER_PORT),
        "hooksdir": str(workdir(options) / "hooks"),
        "glusterdsocket": options.get(SOCKET, default_of("glusterdsocket")),
    }
    return {key: value for key, value in found.items() if value != default_of(key)}


def applied(config: Config, options: Mapping[str, str]) -> Config:
    """Return the daemon's future configuration. The administrator's own keys take precedence."""
    unset = {k: v for k, v in keys(options).items() if getattr(config, k) == default_of(k)}
    return msgspec.structs.replace(config, **unset)


def lines(options: Mapping[str, str]) -> list[str]:
    return [f"{k} = {json.dumps(v, ensure_ascii=False)}" for k, v in keys(options).items()]


def save(state: Path, options: Mapping[str, str]) -> None:
    head = f"# From {services.VOLFILE}. The same key in the configuration file takes precedence."
    write_durably(state / FROM_GLUSTERD, "\n".join([head, *lines(options), ""]).encode())
