"""The `options` of the pool and of each volume."""

import contextlib
from collections.abc import Callable, Iterator, Mapping

from msgspec.structs import replace

from gd2raft.commands import lookup, op_versions, refusals
from gd2raft.commands.cluster_reset import ClusterReset
from gd2raft.commands.cluster_set import OP_VERSION, ClusterSet
from gd2raft.commands.option_checks import unmasked
from gd2raft.commands.volume_reset import VolumeReset
from gd2raft.commands.volume_set import VolumeSet, check_group, group_options
from gd2raft.core import model
from gd2raft.core.options import idle_options, option_values, options, tcp_timeouts
from gd2raft.core.options.ineffective_options import SHARD, UNSHARDED
from gd2raft.core.plan import NotFound, View
from gd2raft.core.pool_file import Action, Invalid, PoolSection, located
from gd2raft.core.security import volume_tls
from gd2raft.core.security.secret_options import shown_options

Options = dict[str, str | None]
"""None resets an option to its default."""
Given = dict[str, str | list[str] | None]
"""Options as a file gives them. A list stands for its entries with commas between them."""

READERS: dict[str, Callable[[str], object]] = {
    "int": option_values.integer,
    "str-or-int": option_values.integer,
    "mode": option_values.integer,
    "size": option_values.size_bytes,
    "percent-or-size": option_values.size_bytes,
    "percent": option_values.percentage,
    "time": option_values.seconds,
}


def canonical(option: options.Option | None, text: str) -> object:
    """Return a value that is equal for all spellings of one setting, such as `on` and `yes`.

    >>> canonical(options.Option(name="a", type="size"), "1 KB")
    1024.0
    """
    if option is None:
        return text
    text = option_values.as_meant(option.type, options.without_idle_spaces(option.type, text))
    if option.type == "bool":
        return text if (value := option_values.truth(text)) is None else value
    if option.stored == "seconds":
        text = option_values.in_seconds(text)
    with contextlib.suppress(KeyError, option_values.ValueRefused):
        return READERS[option.type](text)
    return text.lower() if option.values else text


def joined(given: Given) -> Options:
    """Return the options as `gd2 volume set` takes them.

    >>> joined({"auth.allow": ["app1", "192.0.2.0/24"], "a": "b"})
    {'auth.allow': 'app1,192.0.2.0/24', 'a': 'b'}
    """
    return {key: ",".join(each) if isinstance(each, list) else each for key, each in given.items()}


def _differences(
    view: View, stored: Mapping[str, str], wanted: Options, kind: model.VolumeType | None
) -> Options:
    """Return the wanted options that differ from the stored ones, validated and by full name."""
    found: Options = {}
    seen: set[str] = set()
    after = idle_options.after_change(view.options, stored, wanted)
    for key, value in wanted.items():
        with located(key), refusals.of_options(refusals.OPTIONS_HELP):
            if value is None and ":" in key and key not in stored:
                raise Invalid(f"{key[:300]!r} has no value", hint="put a space after the colon")
            name = _stored_name(view, stored, key)
            if name in seen:
                raise Invalid(f"option {name} is given twice", hint="remove one of the two")
            seen.add(name)
            value = value and unmasked(name, value, stored)
            if _differs(view.options.options.get(name), stored.get(name), value):
                if value is not None:
                    _, value = idle_options.resolve(view.options, name, value, kind, after)
                found[name] = value
    return found


def _differs(option: options.Option | None, stored: str | None, wanted: str | None) -> bool:
    if stored is None or wanted is None:
        return stored != wanted
    return canonical(option, stored) != canonical(option, wanted)


def _stored_name(view: View, stored: Mapping[str, str], key: str) -> str:
    if key in stored or options.is_user_option(key):
        return key
    if key == "group":
        raise Invalid(
            "group is not an option", hint="put `group: NAME` next to the options of a volume"
        )
    return options.find(view.options, op_versions.meant(view, key)).name


def _pairs(values: Mapping[str, str]) -> Iterator[str]:
    return (text for pair in shown_options(values).items() for text in pair)


def with_group(view: View, volume: model.Volume, group: str, wanted: Options) -> Options:
    """Return the wanted options, preceded by those of the group that they do not override."""
    if not group:
        return wanted
    with located("options"):
        changes = _differences(view, volume.options, wanted, volume.kind)
    given = {_stored_name(view, volume.options, key) for key in wanted}
    try:
        found = tcp_timeouts.preserved(group_options(view, group), volume.options)
    except NotFound as error:
        hint = "name a built-in group or one that is stored in the pool, but not a group file"
        raise Invalid(error.message, at=("group",), hint=hint) from None
    found = {name: value for name, value in found.items() if name not in given}
    after = {k: v for k, v in {**volume.options, **found, **changes}.items() if v is not None}
    with located("group"):
        check_group(group, volume, replace(volume, options=after))
    return {**found, **wanted}


def of_volume(
    view: View, volume: model.Volume, wanted: Options, *, features_ready: bool
) -> Iterator[Action]:
    """Yield the option changes. Options that need a feature wait until `features_ready`."""
    name, at = volume.name, ("options",)
    restored = options.restored_on_reset(volume.kind, volume.state is not model.VolumeState.CREATED)
    with located(*at):
        differing = _differences(view, volume.options, wanted, volume.kind)
    if not features_ready:
        differing = {k: v for k, v in differing.items() if not _needs_feature(view, k)}
    for key, value in differing.items():
        if value is None and volume.options[key] != restored.get(key):
            request = VolumeReset(volume=name, options=[key], force=True)
            arguments = ("volume", "reset", name, key, "force")
            yield Action(request, arguments, (*at, key), _harm(volume, {key: None}))
    if values := {key: value for key, value in differing.items() if value is not None}:
        words = ("volume", "set", name, *_pairs(values))
        yield Action(VolumeSet(volume=name, options=values), words, at, _harm(volume, values))


def _harm(volume: model.Volume, changes: Mapping[str, str | None]) -> str:
    """Return how the changes damage existing files, or "" if they do not."""
    was_on = option_values.truth(volume.options.get(SHARD, "off"))
    turns_off = was_on and SHARD in changes and not option_values.truth(changes[SHARD] or "off")
    if turns_off and volume.state is not model.VolumeState.CREATED:
        return f"turns off sharding on volume {volume.name}, so {UNSHARDED}"
    return ""


def _needs_feature(view: View, name: str) -> bool:
    table = view.options.options
    return name in table and table[name].needs in table and bool(table[table[name].needs].set_by)


def export_volume(view: View, volume: model.Volume) -> Options:
    """Return the options that an administrator has set with `volume set`."""
    initial, table = options.glusterd_defaults(volume.kind), view.options.options
    return {
        name: value
        for name, value in sorted(shown_options(volume.options).items())
        if initial.get(name) != value and name not in volume_tls.fixed_options(volume)
        if not (name in table and table[name].set_by)
    }


def _of_pool(view: View, wanted: Given) -> Iterator[Action]:
    stored = {**view.global_options(), OP_VERSION: str(lookup.op_version(view))}
    differing = _differences(view, stored, joined(wanted), None)
    for key in (key for key, value in differing.items() if value is None):
        yield Action(ClusterReset(options=[key]), ("volume", "reset", "all", key), (key,))
    if values := {key: value for key, value in differing.items() if value is not None}:
        yield Action(ClusterSet(options=values), ("cluster", "set", *_pairs(values)))


SECTION = PoolSection(
    key="options",
    type=Given,
    summary="Pool-wide options, as in `gd2 cluster set`. The value null resets an option.",
    export=lambda view: dict(sorted(view.global_options().items())),
    actions=_of_pool,
)
