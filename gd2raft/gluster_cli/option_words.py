"""glusterd's error messages for options that `volume set` refuses.

This module makes no decisions and performs no I/O. REST has already refused the option. Each
function returns glusterd's message, or "" if glusterd has none for that reason.
"""

import re
from collections.abc import Callable, Mapping

from gd2raft.core import model
from gd2raft.core.options import option_values, options
from gd2raft.core.options.option_values import ValueRefused, truth
from gd2raft.core.options.options import Option

INVALID = "Error, Validation Failed"
USE_BITROT = {
    "features.bitrot": "{enable|disable}",
    "features.scrub-freq": "scrub-frequency {hourly|daily|weekly|biweekly|monthly}",
    "features.scrub": "scrub {pause|resume}",
    "features.scrub-throttle": "scrub-throttle  {lazy|normal|aggressive}",
}
USE_HEAL = (
    " 'gluster volume set <VOLNAME> cluster.granular-entry-heal {enable, disable}' is not "
    "supported. Use 'gluster volume heal <VOLNAME> granular-entry-heal {enable, disable}' instead."
)
AFTER_REBALANCE = "performance.parallel-readdir option should be set after rebalance is complete"
NOT_BY_HAND = {
    "cluster.max-op-version": "Not a valid option to set",
    "ganesha.enable": "The option nfs-ganesha should be enabled before setting ganesha.enable.",
}
QUOTAS = ("features.quota", "features.inode-quota")
NEEDS = {
    "features.quota": "Cannot set {name}. Enable quota first.",
    "features.trash": "Trash translator is not enabled. Use volume set {volume} trash on",
    "cluster.brick-multiplex": "Brick-multiplexing is not enabled. "
    "Please enable brick multiplexing before trying to set this option.",
}
OTHER_TYPE = {
    "cluster.self-heal-daemon": "Volume {volume} is not of replicate type",
    "cluster.disperse-self-heal-daemon": "Volume {volume} is not of disperse type",
    "cluster.lock-migration": "Lock migration is a experimental feature. "
    "Currently works with pure distribute volume only",
}
NO_NUMBER = 'invalid number format "{value}" in option "{key}"'
OF_TYPE = {
    **dict.fromkeys(("int", "size", "double", "mode"), NO_NUMBER),
    "bool": "option {key} {value}: '{value}' is not a valid boolean value",
    "time": 'invalid time format "{value}" in "option {key}"',
    "percent": 'invalid percent format "{value}" in "option {key}"',
    "percent-or-size": 'invalid number format "{value}" in "option {key}"',
    "path": "option {key} {value}: '{value}' is not an absolute path name",
    "address-list": "option {key} {value}: '{value}' is not a valid internet-address-list",
    "dot-name": "{name} expects value starting with '.' ",
}
"""An xlator's message for an unparsable value, by type. `key` is its name for the option."""
OF_OPTION = {
    **dict.fromkeys(
        (
            "client.strict-locks",
            "cluster.brick-graceful-cleanup",
            "cluster.brick-multiplex",
            "cluster.localtime-logging",
            "ctime.noatime",
            "features.ctime",
            "features.enforce-mandatory-lock",
            "features.uss",
            "features.worm",
            "features.worm-file-level",
            "features.worm-files-deletable",
            "performance.parallel-readdir",
        ),
        "{value} is not a valid boolean value. {name} expects a valid boolean value.",
    ),
    **dict.fromkeys(
        ("cluster.quorum-count", "disperse.quorum-count"),
        "{value} is not an integer. {name} expects a valid integer value.",
    ),
    **dict.fromkeys(
        ("features.default-retention-period", "features.auto-commit-period"),
        "{value} is not a valid uint64_t value. {name} expects a valid uint64_t value.",
    ),
    **dict.fromkeys(
        (
            "features.cloudsync",
            "features.tag-namespaces",
            "geo-replication.indexing",
            "performance.rda-cache-limit",
        ),
        INVALID,
    ),
    "cluster.daemon-log-level": "Invalid option({value}). "
    "Valid options are 'INFO' or 'WARNING' or 'ERROR' or 'DEBUG' or  'TRACE'",
    "config.transport": "transport-type {value} does not exist",
    "features.retention-mode": "The value of retention mode should be either relax or enterprise. "
    "But the value of {name} is {value}",
    "features.trash-dir": "Path is not allowed as option",
    "locks.mandatory-locking": "Invalid option value '{value}': "
    "Available options are 'off', 'file', 'forced' or 'optimal'",
    "server.statedump-path": "Failed: {value} is not a directory",
    "transport.listen-backlog": "{value} is not a compatible value. "
    "{name} expects an integer value.",
}
"""The message for an unparsable value of the options that glusterd validates itself."""
NUMBERS: Mapping[str, Callable[[str], float]] = {
    "int": option_values.integer,
    "time": option_values.integer,
    "size": option_values.size_bytes,
}


def wrong_scope(option: Option, *, of_pool: bool) -> str:
    if of_pool == (option.scope == "pool"):
        return ""
    return f"Not a valid option for {'all volumes' if of_pool else 'single volume'}"


def wrong_command(option: Option, value: str) -> str:
    if use := USE_BITROT.get(option.name):
        return (
            f" 'gluster volume set <VOLNAME> {option.name}' is invalid command. "
            f"Use 'gluster volume bitrot <VOLNAME> {use}' instead."
        )
    if option.name not in QUOTAS:
        return NOT_BY_HAND.get(option.name, "")
    if (on := truth(value)) is None:
        return INVALID
    use = f"{option.name.partition('.')[2]} <VOLNAME> enable" if on else "quota <VOLNAME> disable"
    return (
        f" 'gluster volume set <VOLNAME> {option.name} {value}' is deprecated. "
        f"Use 'gluster volume {use}' instead."
    )


def wrong_volume(option: Option, volume: model.Volume | None, have: Mapping[str, str]) -> str:
    """Report a missing prerequisite or the wrong volume type. `have` holds the current options."""
    words = ""
    if option.needs and not truth(have.get(option.needs, "")):
        words = NEEDS.get(option.needs, "")
    elif volume is not None and option.only not in (None, volume.kind):
        words = OTHER_TYPE.get(option.name, "Cannot set {name} for a non-{kind} volume.")
    return words.format(name=option.name, volume=volume and volume.name, kind=option.only)


def wrong_value(option: Option, value: str, volume: model.Volume | None) -> str:
    replicas = volume.replicas if volume else 0
    if option.set_by or is_valid(option, value, volume):
        return ""
    key = xlator_key(option, volume)
    if option.name == "cluster.quorum-count" and value.isdecimal():
        return f"{value} in {option.name} {value} is out of range [1 - {replicas}]"
    if found := out_of_range(option, key, value):
        return found
    if (words := OF_OPTION.get(option.name)) is None:
        if option.values:
            possible = ", ".join(option.values)
            return (
                f"option {key} {value}: '{value}' is not valid (possible options are {possible}.)"
            )
        if option.type == "bool" and not option.targets:
            return INVALID  # The option enables an xlator.
        words = OF_TYPE.get(option.type, "")
    return words.format(name=option.name, key=key, value=value)


def is_valid(option: Option, value: str, volume: model.Volume | None) -> bool:
    kind, replicas = (volume.kind, volume.replicas) if volume else (None, 0)
    try:
        options.validate(option, value, kind, replicas=replicas)
    except options.OptionRefused:
        return False
    return True


def xlator_key(option: Option, volume: model.Volume | None) -> str:
    if option.type == "address-list" and volume is not None:
        return f"auth.addr.{volume.subvols[0].bricks[0].path}.{option.name.partition('.')[2]}"
    return option.targets[0].split()[1] if option.targets else option.name.partition(".")[2]


def out_of_range(option: Option, key: str, value: str) -> str:
    """
    >>> out_of_range(Option(name="a.b", type="size", min=4096, max=8192), "b", "1KB")
    "'1024' in 'option b 1KB' is out of range [4096 - 8192]"
    """
    where, low, high = f"in 'option {key} {value}'", option.min, option.max
    if option.type.startswith("percent") and re.fullmatch(r"-?[0-9]+(\.[0-9]+)?%?", value):
        return f"'{float(value.rstrip('%')):f}' {where} is out of range [0 - 100]"
    try:
        number = int(NUMBERS[option.type](value))
    except KeyError, ValueRefused:
        return ""
    if number < 0 and option.type == "time":
        return ""
    if high is not None:
        return f"'{number}' {where} is out of range [{low or 0:.0f} - {high:.0f}]"
    return f"'{number}' {where} is smaller than minimum value '{low or 0:.0f}'"


def wrong_op_version(view: model.View, value: str, *, of_pool: bool) -> str:
    name, cluster = "cluster.op-version", view.cluster()
    current = cluster.op_version if cluster else 0
    if not of_pool:
        return f'Option "{name}" is not valid for a single volume'
    if not re.fullmatch(r"[0-9]{1,10}", value):
        return NO_NUMBER.format(value=value, key=name)
    if int(value) > current:
        return (
            f"Required op_version ({value}) is not supported. Max supported op version is {current}"
        )
    return (
        f"Required op-version ({value}) should not be equal or lower than current "
        f"cluster op-version ({current})."
    )
