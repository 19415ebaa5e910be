"""Options of an xlator that is turned off, whose range applies only once the xlator is turned on.

glusterd checks a range by building the graph, so it accepts any number for an xlator that is not in
the graph. Playbooks rely on that, for example to set a window of 0B with write-behind off.
"""

from collections.abc import Iterator, Mapping

import msgspec

from gd2raft.core.options import options
from gd2raft.core.options.option_values import ValueRefused, check_value
from gd2raft.core.options.options import Option, OptionTable
from gd2raft.core.records import VolumeType

SWITCHES = {
    "features/shard": ("features.shard",),
    "performance/io-cache": ("performance.io-cache",),
    "performance/md-cache": ("performance.stat-prefetch",),
    "performance/nl-cache": ("performance.nl-cache",),
    "performance/quick-read": ("performance.quick-read",),
    "performance/read-ahead": ("performance.read-ahead",),
    "performance/readdir-ahead": ("performance.readdir-ahead", "performance.parallel-readdir"),
    "performance/write-behind": ("performance.write-behind",),
}
"""The xlators that have options with a range, and the options that put each into a graph."""


def is_idle(table: OptionTable, option: Option, volume_options: Mapping[str, str]) -> bool:
    """Return whether every xlator that reads the option is turned off."""
    for target in option.targets:
        switches = SWITCHES.get(target.split()[0])
        if switches is None or any(options.is_on(table, volume_options, s) for s in switches):
            return False
    return bool(option.targets)


def after_change(
    table: OptionTable, stored: Mapping[str, str], wanted: Mapping[str, str | None]
) -> dict[str, str]:
    """Return a volume's options after a change that is not validated yet. None resets an option."""
    after = dict(stored)
    for name, value in wanted.items():
        if (full_name := options.full_name(table, name)) is None:
            continue
        if value is None:
            after.pop(full_name, None)
        else:
            after[full_name] = value
    return after


def resolve(
    table: OptionTable,
    name: str,
    value: str,
    volume_type: VolumeType | None,
    after: Mapping[str, str],
    replicas: int = 0,
) -> tuple[str, str]:
    """Do what `options.resolve` does, but ignore the range of an option that is idle in `after`."""
    if not options.is_user_option(name):
        option = options.find(table, name)
        if is_idle(table, option, after):
            unbounded = msgspec.structs.replace(option, min=None, max=None)
            return option.name, options.validate(unbounded, value, volume_type)
    return options.resolve(table, name, value, volume_type, replicas=replicas)


def awakened(
    table: OptionTable, before: Mapping[str, str], after: Mapping[str, str]
) -> Iterator[str]:
    """Yield a message for each value that is out of range and whose xlator the change turns on."""
    for name, value in after.items():
        option = table.options.get(name)
        if option is None or not is_idle(table, option, before) or is_idle(table, option, after):
            continue
        try:
            check_value(option.type, value, option.values, option.min, option.max)
        except ValueRefused as error:
            yield (
                f"no client could mount with that xlator on, because option {name}: {value!r} "
                f"{error}; set or reset {name} first"
            )
