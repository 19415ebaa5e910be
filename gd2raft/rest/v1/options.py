"""Builds the replies that show options, from stored values and the option table's defaults."""

from __future__ import annotations

from collections.abc import Mapping

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.plan import NotFound
from gd2raft.core.security.secret_options import shown_options
from gd2raft.core.volumes.options import Option, OptionRefused, OptionTable, default_of, find
from gd2raft.rest.schemas import GlobalOptionInfo, OptionHelp, OptionInfo


def without_secrets(volume: model.Volume) -> model.Volume:
    return replace(volume, options=shown_options(volume.options))


def volume_options(table: OptionTable, volume: model.Volume, op_version: int) -> list[OptionInfo]:
    """Return every option that applies to the volume, plus any others that are set on it."""
    volume = without_secrets(volume)
    kind = volume.subvols[0].type.value
    possible = [o for o in table.options.values() if o.scope == "volume" and o.only in (None, kind)]
    shown = {o.name: _info(o, volume, op_version) for o in possible}
    for name in volume.options:
        if name not in shown:
            shown[name] = _info(
                table.options.get(name, Option(name=name, documented=False)), volume, op_version
            )
    return list(shown.values())


def volume_option(
    table: OptionTable, volume: model.Volume, op_version: int, name: str
) -> OptionInfo:
    """Return one option. Raise NotFound, with suggestions, if the name is unknown."""
    if name in volume.options and name not in table.options:
        return _info(Option(name=name, documented=False), volume, op_version)
    try:
        return _info(find(table, name), volume, op_version)
    except OptionRefused as error:
        raise NotFound(str(error), code="option-not-found") from None


def _info(option: Option, volume: model.Volume, op_version: int) -> OptionInfo:
    subvol = volume.subvols[0]
    default = default_of(option, subvol.type.value, subvol.replica_count)
    if option.op_version > op_version:  # The pool's op-version is too low for it.
        default = ""
    value = volume.options.get(option.name)
    return OptionInfo(
        name=option.name,
        value=default if value is None else value,
        modified=value is not None,
        default_value=default,
        option_level="Basic" if option.documented else "Advanced",
    )


def global_options(table: OptionTable, view: model.View) -> list[GlobalOptionInfo]:
    """Return every known or stored pool-wide option, including the pool's op-versions."""
    stored = {**view.global_options(), **op_versions(view)}
    defaults = {o.name: default_of(o) for o in table.options.values() if o.scope == "pool"}
    names = [*defaults, *[name for name in stored if name not in defaults]]
    return [
        GlobalOptionInfo(
            key=name,
            value=stored.get(name, defaults.get(name, "")),
            default=defaults.get(name, ""),
            modified=name in stored,
        )
        for name in names
    ]


def op_versions(view: model.View) -> Mapping[str, str]:
    """Return the pool's current op-version and the highest one that all peers support."""
    cluster, peers = view.cluster(), view.peers()
    if cluster is None or not peers:
        return {}
    return {
        "cluster.op-version": str(cluster.op_version),
        "cluster.max-op-version": str(min(p.op_version_max for p in peers)),
    }


def option_help(table: OptionTable) -> list[OptionHelp]:
    """Return all options that can be set on a volume or on the pool."""
    return [
        OptionHelp(
            name=o.name,
            type=o.type,
            values=list(o.values),
            default_value=default_of(o),
            scope=o.scope,
            documented=o.documented,
            help=o.help,
        )
        for o in table.options.values()
    ]
