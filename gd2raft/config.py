"""Loads the daemon's configuration from a TOML file and from flags.

The keys have GlusterD2's names. Every key is also a flag, and a flag overrides the file. A
ConfigError is one line that names the key, its source and the allowed values.
"""

import argparse
import contextlib
import functools
import os
import tomllib
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import msgspec

from gd2raft import __version__
from gd2raft.core.addresses import PEER_PORT as PEER_PORT
from gd2raft.core.addresses import ZONE_CHARS_MAX, is_any
from gd2raft.core.addresses import join_address as join_address
from gd2raft.core.text_file import NotText, decoded, without_mark
from gd2raft.timeouts import MULTIPLIER_MAX

CLIENT_PORT = 24007
LEVELS = ("DEBUG", "INFO", "WARNING", "ERROR")
LEVELS_OF_GLUSTERD2 = {"TRACE": "DEBUG", "WARN": "WARNING", "FATAL": "ERROR", "PANIC": "ERROR"}
SERVICE_CONFIG = "/etc/gd2raft/gd2raft.toml"
"""The configuration file that the systemd service uses."""
JOIN_SECRET = "/etc/gd2raft/join-secret"
FROM_GLUSTERD = "from-glusterd.toml"
"""Settings that `gd2 takeover` found in glusterd.vol, saved in the state directory.

The configuration file and flags override them.
"""
HARD_SPACE = "\xa0"
"""The no-break space, which appears in text copied from web pages and is invalid in TOML."""


class ConfigError(Exception):
    """The configuration is invalid."""


DASHED = {
    name: name.replace("_", "-")
    for name in ("heketi_admin_key", "heketi_user_key", "cert_file", "key_file")
}


class Config(msgspec.Struct, frozen=True, kw_only=True, rename=DASHED):
    """All keys with their defaults. An address without a host listens on all addresses."""

    localstatedir: str = "/var/lib/gd2raft"
    rundir: str = "/run/gd2raft"
    logdir: str = "/var/log/gd2raft"
    logfile: str = "gd2raft.log"
    loglevel: str = "INFO"
    peeraddress: str = f":{PEER_PORT}"
    clientaddress: str = f":{CLIENT_PORT}"
    baseport: int = 49152
    maxport: int = 60999
    restauth: bool = True
    cert_file: str = ""
    key_file: str = ""
    zone: str = ""
    hooksdir: str = "/var/lib/glusterd/hooks"
    joinsecretfile: str = ""
    globalthreading: bool = False
    timeoutmultiplier: int = 1
    store: str = "raft"
    etcdendpoints: str = ""
    etcdprefix: str = "/gd2raft"
    etcdcafile: str = ""
    etcdcertfile: str = ""
    etcdkeyfile: str = ""
    heketi_admin_key: str = ""
    heketi_user_key: str = ""
    glusterdsocket: str = "/run/glusterd.socket"
    glusterdworkdir: str = ""
    glusterdrundir: str = ""
    glusterdlogdir: str = ""
    config: str = ""

    def join_secret_path(self) -> str:
        """Return the file of the join secret, or "". The default file may appear at any time."""
        return self.joinsecretfile or (JOIN_SECRET if os.path.exists(JOIN_SECRET) else "")

    @property
    def state(self) -> Path:
        return Path(self.localstatedir)

    @property
    def peer_host(self) -> str:
        """Return the host on which the peer RPC listens, or "" for all addresses."""
        return split_address(self.peeraddress)[0]

    @property
    def peer_port(self) -> int:
        return split_address(self.peeraddress)[1]

    @property
    def client_host(self) -> str:
        """Return the host on which REST and GlusterFS RPC listen, or "" for all addresses."""
        return split_address(self.clientaddress)[0]

    @property
    def client_port(self) -> int:
        return split_address(self.clientaddress)[1]


HELP = {
    "localstatedir": "directory for the Raft log, log snapshots, identity and secrets",
    "rundir": "directory for the pid files and sockets of bricks and services, and for the API's socket",
    "logdir": "directory for log files",
    "logfile": "the daemon's log file, relative to logdir; '-' means stderr",
    "loglevel": "one of " + ", ".join(LEVELS),
    "peeraddress": "HOST:PORT for the peer RPC; without a host, the pool uses the address at which this "
    "peer was probed",
    "clientaddress": "HOST:PORT that the REST API and GlusterFS RPC share",
    "baseport": "lowest port that a brick may listen on",
    "maxport": "highest port that a brick may listen on; firewalls must let clients reach the whole "
    "range",
    "restauth": "true or false: require JWT authentication for the REST API",
    "cert-file": "your own certificate for HTTPS, followed by its chain, in PEM format; by default, "
    "the pool issues one",
    "key-file": "the private key for cert-file, without a passphrase",
    "zone": "failure zone of this peer; by default, its own id",
    "hooksdir": "directory for scripts that run before and after commands, in glusterd's layout: "
    "HOOKSDIR/1/OPERATION/{pre,post}",
    "joinsecretfile": "file with the secret that both sides of `gd2 peer probe` must know; by "
    f"default, {JOIN_SECRET} if it exists",
    "globalthreading": "true or false: run this peer's services, such as the self-heal daemon, with "
    "GlusterFS's global thread pool, as `glusterd --global-threading` does",
    "timeoutmultiplier": f"1 to {MULTIPLIER_MAX}: on slow or overloaded machines, wait this many times as "
    "long for leases, elections and the steps of commands; failures are noticed that much later",
    "store": "where the pool's state is kept: raft (in the daemons themselves) or etcd; must be the "
    "same on all peers",
    "etcdendpoints": "with store = etcd: comma-separated http(s)://HOST:PORT addresses of the etcd members",
    "etcdprefix": "with store = etcd: the pool's keys begin with PREFIX/POOL-ID/",
    "etcdcafile": "with store = etcd: CA certificates for verifying etcd; by default, the system's",
    "etcdcertfile": "with store = etcd: this peer's client certificate, if etcd requires one",
    "etcdkeyfile": "with store = etcd: the private key for etcdcertfile",
    "heketi-admin-key": "key for the admin role of the heketi API, the same on all peers; by default, the pool's "
    "secret, as for /v1",
    "heketi-user-key": "key for the user role of the heketi API, the same on all peers; by default, the role is "
    "disabled",
    "glusterdsocket": "Unix socket that replaces glusterd's for root's `gluster` command; \"\" disables it",
    "glusterdworkdir": "directory for copies of glusterd's volume files; by default, /var/lib/glusterd if the "
    "daemon listens on /run/glusterd.socket",
    "glusterdrundir": "directory for links to pid files under glusterd's names; by default, /run/gluster if "
    "the daemon listens on /run/glusterd.socket",
    "glusterdlogdir": "directory for cmd_history.log and for links to logs under glusterd's names; by default, "
    "/var/log/glusterfs if the daemon listens on /run/glusterd.socket",
}

GLUSTERD_DIRECTORIES = ("glusterdworkdir", "glusterdrundir", "glusterdlogdir")
STORES = ("raft", "etcd")
ONLY_WITH_ETCD = ("etcdendpoints", "etcdprefix", "etcdcafile", "etcdcertfile", "etcdkeyfile")

TOML_TYPES = {
    str: "a quoted string",
    bool: "true or false",
    int: "a number",
    float: "a decimal number",
    list: "a list",
    dict: "a table",
}

MEANINGLESS = frozenset(
    {
        "noembed",
        "etcdcurls",
        "etcdpurls",
        "etcdlogfile",
        "finder",
        "templatesdir",
        "profiling",
        "statedump",
        "joinneedstoken",
        "join-needs-token",
    }
)
"""Keys of GlusterD2 and of earlier releases that have no effect. They are accepted with a warning.
"""


def load(arguments: Sequence[str]) -> tuple[Config, list[str]]:
    """Return the configuration for a command line, and any warnings.

    Raises ConfigError, or SystemExit for --help and --version.
    """
    flags = vars(parser().parse_args(arguments))
    path = flags.pop("config") or ""
    stored, warnings = read_file(Path(path)) if path else ({}, [])
    if not arguments and os.path.exists(SERVICE_CONFIG):
        warnings.append(f"{SERVICE_CONFIG} is not read; pass it with --config to use it")
    for key in MEANINGLESS & flags.keys():
        if flags.pop(key) is not None:
            warnings.append(f"flag --{key} has no effect in gd2raft")
    merged = {**stored, **{k: v for k, v in flags.items() if v is not None}, "config": path}
    taken_over = Path(str(merged.get("localstatedir", default_of("localstatedir")))) / FROM_GLUSTERD
    if os.path.exists(taken_over):
        merged = read_file(taken_over)[0] | merged
    if merged.get("store") != "etcd":
        warnings += [
            f'{key} has no effect without store = "etcd"'
            for key in ONLY_WITH_ETCD
            if merged.pop(key, "")
        ]
    return checked(merged, path), warnings


def of_daemon(file: str) -> Config:
    """Load the configuration for an offline command, by default from the service's file.

    Raises ConfigError.
    """
    file = file or (SERVICE_CONFIG if os.path.exists(SERVICE_CONFIG) else "")
    return load(["--config", file] if file else [])[0]


@functools.cache
def parser() -> argparse.ArgumentParser:
    made = argparse.ArgumentParser(
        prog="gd2raft", description="The management daemon of a GlusterFS pool.", allow_abbrev=False
    )
    made.add_argument("--version", action="version", version=f"gd2raft {__version__}")
    made.add_argument("--config", metavar="FILE", help="configuration file in TOML format")
    for key, text in HELP.items():
        made.add_argument(f"--{key}", dest=key, metavar="VALUE", help=f"{text} [{default_of(key)}]")
    for key in sorted(MEANINGLESS):
        made.add_argument(f"--{key}", dest=key, nargs="?", const="", help=argparse.SUPPRESS)
    return made


def default_of(key: str) -> Any:
    """
    >>> default_of("heketi-user-key"), default_of("loglevel")
    ('', 'INFO')
    """
    return getattr(Config(), key.replace("-", "_"))


def read_file(path: Path) -> tuple[dict[str, Any], list[str]]:
    try:
        data = tomllib.loads(decoded(path.read_bytes()).replace(HARD_SPACE, " "))
    except OSError as error:
        raise ConfigError(
            f"configuration file {path} cannot be read: {error.strerror}; check the path and its "
            "permissions"
        ) from error
    except NotText as error:
        raise ConfigError(f"configuration file {path} {error}") from error
    except tomllib.TOMLDecodeError as error:
        raise ConfigError(
            f"configuration file {path} is not valid TOML: {error}; correct that line, and start "
            "the daemon again"
        ) from error
    warnings = []
    for key in list(data):
        if key in MEANINGLESS:
            warnings.append(f"{path}: {key} has no effect in gd2raft")
        elif key not in HELP:
            warnings.append(f"{path}: unknown key {key!r} is ignored")
        else:
            continue
        del data[key]
    return data, warnings


def checked(values: dict[str, Any], path: str) -> Config:
    for key, value in values.items():
        if key == "timeoutmultiplier":
            values[key] = _multiplier(value)
        elif isinstance(value, str) and key in ("restauth", "globalthreading"):
            values[key] = _truth(key, value)
        elif isinstance(value, str) and key in ("baseport", "maxport"):
            values[key] = _port(key, value)
        elif isinstance(value, str) and key in ("peeraddress", "clientaddress"):
            values[key] = _listening(key, value)
        elif isinstance(value, list) and key == "etcdendpoints":
            values[key] = ",".join(map(str, value))
    check_types(values, path)
    if level := values.get("loglevel"):
        level = level.strip().upper()
        values["loglevel"] = LEVELS_OF_GLUSTERD2.get(level, level)
    config = msgspec.convert(values, Config)
    if not 0 < config.baseport <= config.maxport < 65536:
        raise ConfigError(
            f"baseport is {config.baseport} and maxport is {config.maxport}: both must be from 1 "
            "to 65535, and maxport must not be below baseport"
        )
    hosts = {config.peer_host, config.client_host} - {""}
    if config.peer_port == config.client_port and len(hosts) < 2:
        raise ConfigError(
            f"peeraddress and clientaddress both use port {config.peer_port}: they need different "
            "ports"
        )
    if config.loglevel not in LEVELS:
        raise ConfigError(f"loglevel is {config.loglevel!r}: it must be one of {', '.join(LEVELS)}")
    if len(config.zone) > ZONE_CHARS_MAX:
        raise ConfigError(f"zone has {len(config.zone)} characters: the limit is {ZONE_CHARS_MAX}")
    if not config.zone.isprintable():
        raise ConfigError(f"zone is {config.zone!r}: it must contain only printable characters")
    if bool(config.cert_file) != bool(config.key_file):
        raise ConfigError("cert-file and key-file belong together: set both or neither")
    check_store(config)
    if config.joinsecretfile:
        # Fail now if the secret is unreadable, so that it does not merely appear to be in effect.
        read_secret(config.joinsecretfile)
    optional = [key for key in GLUSTERD_DIRECTORIES if getattr(config, key)]
    for key in ("localstatedir", "rundir", "logdir", "hooksdir", *optional):
        if not getattr(config, key).startswith("/"):
            raise ConfigError(f"{key} is {getattr(config, key)!r}: it must be an absolute path")
    return config


def check_types(values: dict[str, Any], path: str) -> None:
    """Raise ConfigError for a value of the wrong type, which can only come from the file."""
    for key, value in values.items():
        wanted = type(default_of(key))
        if not isinstance(value, wanted):
            example = (
                f"{key} = {str(default_of(key)).lower()}"
                if wanted is not str
                else f'{key} = "{default_of(key) or "..."}"'
            )
            found = (
                f"{TOML_TYPES.get(type(value), 'a ' + type(value).__name__)}, {str(value)[:60]!r}"
            )
            raise ConfigError(
                f"{path}: {key} should be {TOML_TYPES[wanted]}, as in {example}, but is {found}"
            )


def read_secret(path: str) -> bytes:
    """Read the join secret, which is never empty and never cached. Raises ConfigError."""
    try:
        secret = Path(path).read_bytes()
    except OSError as error:
        raise ConfigError(f"joinsecretfile {path} cannot be read: {error.strerror}") from error
    with contextlib.suppress(UnicodeDecodeError):  # Random bytes may start like a byte order mark.
        secret = without_mark(secret)
    if not (secret := secret.strip()):
        raise ConfigError(
            f"joinsecretfile {path} is empty: write the same secret into it on all peers, or "
            "remove the file and the setting"
        )
    return secret


def check_store(config: Config) -> None:
    if config.store not in STORES:
        raise ConfigError(f"store is {config.store!r}: it must be one of {', '.join(STORES)}")
    if config.store == "etcd" and not config.etcdendpoints.strip(", "):
        raise ConfigError(
            'store = "etcd" needs etcdendpoints, as in etcdendpoints = "http://10.0.0.1:2379,http://10.0.0.2:2379"'
        )
    if not config.etcdprefix.startswith("/") or not config.etcdprefix.isprintable():
        raise ConfigError(
            f"etcdprefix is {config.etcdprefix!r}: it must begin with / and contain only "
            "printable characters"
        )
    if bool(config.etcdcertfile) != bool(config.etcdkeyfile):
        raise ConfigError("etcdcertfile and etcdkeyfile belong together: set both or neither")


def _port(key: str, text: str) -> int:
    if not text.isascii() or not text.isdigit():
        raise ConfigError(f"{key} is {text!r}: a port is a number from 1 to 65535")
    return int(text)


def _multiplier(value: object) -> int:
    if (text := str(value)) not in map(str, range(1, MULTIPLIER_MAX + 1)):
        raise ConfigError(
            f"timeoutmultiplier is {text[:60]!r}: it must be a whole number from 1 to {MULTIPLIER_MAX}"
        )
    return int(text)


def _listening(key: str, address: str) -> str:
    """Drop a wildcard host, so that 0.0.0.0:24008 and [::]:24008 both become :24008."""
    host, port = split_address(address, key)
    return f":{port}" if is_any(host) else address


def _truth(key: str, text: str) -> bool:
    if text.lower() in ("true", "yes", "on", "1"):
        return True
    if text.lower() in ("false", "no", "off", "0"):
        return False
    raise ConfigError(f"{key} is {text!r}: it must be true or false")


def split_address(address: str, what: str = "address") -> tuple[str, int]:
    """
    >>> split_address("10.0.0.1:24007"), split_address(":24007"), split_address("[::1]:1")
    (('10.0.0.1', 24007), ('', 24007), ('::1', 1))
    """
    host, colon, port = address.rpartition(":")
    if not colon or not port.isdigit() or not 0 < int(port) < 65536:
        raise ConfigError(
            f"{what} is {address!r}: it must be HOST:PORT, with a port from 1 to 65535"
        )
    return host.strip("[]"), int(port)
