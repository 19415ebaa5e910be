"""Names that earlier releases offered to extensions and that gd2raft itself no longer uses.

They keep their released values. A module that once had one of them forwards to `lookup` from its
`__getattr__`, so `from MODULE import NAME` keeps working. Do not use them in new code.
"""

from collections.abc import Iterable, Mapping

from gd2raft.core import model
from gd2raft.core.plan import Refused
from gd2raft.core.volumes.option_values import truth

NAMES: Mapping[str, str] = {
    "peer-add": "PEER_ATTACH",
    "peers-add": "PEER_ATTACH",
    "peer-remove": "PEER_DETACH",
    "volume-expand": "VOLUME_ADD_BRICK",
    "volume-replace-brick": "BRICK_REPLACE",
    "volume-reset-brick-start": "BRICK_RESET_START",
    "volume-reset-brick-commit": "BRICK_RESET_COMMIT",
    "remove-brick-start": "VOLUME_REMOVE_BRICK_START",
    "remove-brick-commit": "VOLUME_REMOVE_BRICK_COMMIT",
    "remove-brick-stop": "VOLUME_REMOVE_BRICK_STOP",
    "rebalance-start": "VOLUME_REBALANCE_START",
    "rebalance-stop": "VOLUME_REBALANCE_STOP",
    "quota-limit": "QUOTA_SET_USAGE_LIMIT",
    "quota-remove": "QUOTA_REMOVE_USAGE_LIMIT",
}

ARGUMENTS: Mapping[str, str] = {
    "bitrot-edit": "signing_time signer_threads scrub_throttle scrub_frequency scrub",
    "cluster-voters": "voters replace_after_s",
    "device-add": "peer device size tags",
    "device-edit": "peer device state",
    "device-remove": "peer device force",
    "device-resync": "peer device",
    "device-tags": "peer device change_type tags",
    "health-mute": "seconds",
    "option-group-create": "name",
    "option-group-delete": "group",
    "client-rekey": "action force",
    "peer-edit": "zone address state tags",
    "peer-remove": "force keep_secret",
    "peer-replace": "addresses force",
    "quota-edit": "default_soft_limit soft_timeout hard_timeout alert_time",
    "quota-limit": "path size objects soft_percent",
    "quota-remove": "path objects",
    "rebalance-start": "option",
    "remove-brick-commit": "replica force",
    "remove-brick-start": "bricks replica",
    "remove-brick-stop": "bricks",
    "takeover-back": "peer",
    "transaction-abort": "transaction",
    "transaction-forget": "transaction",
    "transaction-resume": "transaction",
    "user-add": "volume",
    "volume-clone": "volume",
    "volume-edit": "metadata delete_metadata",
    "volume-expand": "replica arbiter size",
    "volume-reset-brick-commit": "peerid path",
    "volume-reset-brick-start": "peerid path",
    "volume-start": "force_start_bricks",
    "volume-tls": "tls",
}

QUOTA = ("features.quota", "features.inode-quota")


def name_of(command: str) -> str:
    """Return the event name of a command of release 0.5.0."""
    return NAMES.get(command) or command.upper().replace("-", "_")


def check_no_quota(source: model.Volume) -> None:
    """Refuse a volume that has quota."""
    if any(source.options.get(name, "off") not in ("off", "disable") for name in QUOTA):
        raise Refused(
            f"volume {source.name} has quota, and its limits and usage cannot be cloned",
            hint=f"if you do not need them, run `gd2 volume quota {source.name} disable`",
            code="quota",
        )


def idle_nfs_options(given: Iterable[str], options: Mapping[str, str]) -> str:
    """Return a warning if any `given` option is meant for Gluster's own NFS server, or else ""."""
    full = (name if "." in name else f"nfs.{name}" for name in given)
    idle = [
        name
        for name in full
        if name.startswith(("nfs.", "performance.nfs.")) and name in options
        if not (name == "nfs.disable" and truth(options[name]))
    ]
    if not idle:
        return ""
    return (
        f"{', '.join(idle)}: stored without effect, since gd2raft starts no NFS server; export the "
        "volume with NFS-Ganesha (Debian: nfs-ganesha-gluster)"
    )


class Validity:
    """A counter of changes, with the monotonic time until which cached values are valid."""

    def __init__(self) -> None:
        self.changes = 0
        self.until = 0.0

    def invalidate(self) -> None:
        self.changes += 1


def are_useful(volume_name: str, volume_type: model.VolumeType) -> bool:
    """Return whether release 1.0 gave a new volume short TCP timeouts."""
    return volume_type != "distribute" and volume_name != "gluster_shared_storage"


def set_command(volume_name: str, options: Mapping[str, str] | None = None) -> str:
    """Return the command that sets the options, by default the short TCP timeouts."""
    pairs = [("group", "fast-failover")] if options is None else options.items()
    return " ".join(("gd2", "volume", "set", volume_name, *map(" ".join, pairs)))


RETIRED: Mapping[str, Mapping[str, object]] = {
    "gd2raft.commands.volume_clone": {"QUOTA": QUOTA, "check_no_quota": check_no_quota},
    "gd2raft.core.findings": {
        "ALWAYS_TOLD": frozenset({"VOLUME_OFFLINE", "VOLUME_UNKNOWN", "TLS_UNUSABLE"}),
    },
    "gd2raft.core.monitoring.conditions": {
        "FOLLOWED": frozenset({"BRICK_FULL", "BRICK_OFFLINE", "SERVICE_OFFLINE"}),
    },
    "gd2raft.core.monitoring.expected": {
        "OF_COPIES": frozenset(
            {"PEER_OFFLINE", "BRICK_OFFLINE", "BRICK_HANGS", "BRICK_STALE", "HEAL_PENDING"}
        ),
        "OF_DAEMON": frozenset({"PEER_OFFLINE", "PEER_UNREACHABLE", "SINGLE_COPY"}),
        "OF_PROCESSES": frozenset(
            {"BRICK_OFFLINE", "SERVICE_OFFLINE", "BRICK_UNREACHABLE", "CLIENT_CUT_OFF"}
        ),
    },
    "gd2raft.core.monitoring.exposition": {"Validity": Validity},
    "gd2raft.core.volumes.options": {"idle_nfs_options": idle_nfs_options},
    "gd2raft.core.volumes.tcp_timeouts": {"are_useful": are_useful, "set_command": set_command},
    "gd2raft.core.transactions.command_events": {
        "NAMES": NAMES,
        "ARGUMENTS": ARGUMENTS,
        "name_of": name_of,
    },
}


def lookup(module: str, name: str) -> object:
    """Return a retired name of the module, or raise AttributeError."""
    if name not in RETIRED[module]:
        raise AttributeError(f"module {module!r} has no attribute {name!r}")
    return RETIRED[module][name]
