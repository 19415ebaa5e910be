"""Builds the replies that show options, from stored values and the option table's defaults."""

from collections.abc import Collection, Iterable, Mapping

from msgspec.structs import replace

from gd2raft.commands import lookup
from gd2raft.core import model
from gd2raft.core.copies import refills
from gd2raft.core.options import heal_tuning, protections
from gd2raft.core.options.options import Option, OptionRefused, OptionTable, default_of, find
from gd2raft.core.options.own_options import OWN_OPTIONS
from gd2raft.core.plan import NotFound
from gd2raft.core.security import client_lists, rest_options
from gd2raft.core.security.secret_options import shown_options
from gd2raft.core.volumes import jobs, open_files
from gd2raft.rest.schemas import GlobalOptionInfo, OptionHelp, OptionInfo


def without_secrets(volume: model.Volume) -> model.Volume:
    return replace(volume, options=shown_options(volume.options))


def _in_effect(view: model.View, volume: model.Volume, online: Collection[str]) -> dict[str, str]:
    """Return the volume's options together with the defaults that we change for it now."""
    served = jobs.for_clients(
        view, heal_tuning.for_brick(client_lists.applied(view, volume)), online
    )
    found = open_files.for_clients(view, served).options
    refilled = (volume.subvols[number] for number, _, _ in refills.running(view, volume))
    for peer_id in {brick.peer_id for subvol in refilled for brick in subvol.bricks}:
        for defaults in heal_tuning.for_sets(view, volume, peer_id).values():
            found = defaults | found
    return found


def of_kind(options: Iterable[Option], volume: model.Volume) -> list[Option]:
    """Return the options that a volume of this type can have."""
    kinds = (None, volume.kind)
    return [option for option in options if option.scope == "volume" and option.only in kinds]


def volume_options(
    table: OptionTable, view: model.View, volume: model.Volume, online: Collection[str] = ()
) -> list[OptionInfo]:
    """Return every option that applies to the volume, plus any others that are set on it."""
    volume = without_secrets(volume)
    possible = of_kind(table.options.values(), volume)
    shown = {option.name: option for option in possible} | OWN_OPTIONS
    for name in volume.options:
        shown.setdefault(name, table.options.get(name, Option(name=name, documented=False)))
    return _infos(shown.values(), view, volume, online)


def volume_option(
    table: OptionTable, view: model.View, volume: model.Volume, name: str, online: Collection[str]
) -> OptionInfo:
    """Return one option. Raise NotFound, with suggestions, if the name is unknown."""
    if name in OWN_OPTIONS:
        return _infos([OWN_OPTIONS[name]], view, volume, online)[0]
    if name in volume.options and name not in table.options:
        return _infos([Option(name=name, documented=False)], view, volume, online)[0]
    try:
        return _infos([find(table, name)], view, volume, online)[0]
    except OptionRefused as error:
        raise NotFound(str(error), code="option-not-found") from None


def _infos(
    options: Iterable[Option], view: model.View, volume: model.Volume, online: Collection[str]
) -> list[OptionInfo]:
    subvol, values, op_version = (
        volume.subvols[0],
        _in_effect(view, volume, online),
        lookup.op_version(view),
    )
    protected = protections.default_options(volume)

    def info(option: Option) -> OptionInfo:
        usual = default_of(option, subvol.type.value, subvol.replica_count)
        default = protected.get(option.name, usual)
        if option.op_version > op_version:  # The pool's op-version is too low for it.
            default = ""
        return OptionInfo(
            name=option.name,
            value=values.get(option.name, default),
            modified=option.name in volume.options,
            default_value=default,
            option_level="Basic" if option.documented else "Advanced",
        )

    return list(map(info, options))


def global_options(table: OptionTable, view: model.View) -> list[GlobalOptionInfo]:
    """Return every known or stored pool-wide option, including the pool's op-versions."""
    stored = {**view.global_options(), **op_versions(view)}
    defaults = {o.name: default_of(o) for o in table.options.values() if o.scope == "pool"}
    defaults |= rest_options.defaults(view)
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
        for o in (*table.options.values(), *OWN_OPTIONS.values())
    ]
