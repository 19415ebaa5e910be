"""Looks up volume options by name, validates their values and determines their defaults.

The option table is passed in as an argument. gd2volgen defines it and the daemon loads it. This
module knows nothing about callers or about how values get into volfiles. A value is stored as it
was given and appears verbatim in volfiles, where GlusterFS interprets it. Address lists are the
exception (see client_addresses.py).
"""

import re
from collections.abc import Iterable, Mapping
from typing import Literal

import msgspec

from gd2raft.core.guards import consent
from gd2raft.core.options import client_addresses
from gd2raft.core.options.option_values import (
    ValueRefused,
    as_meant,
    check_value,
    in_seconds,
    integer,
    truth,
)
from gd2raft.core.records import VolumeType
from gd2raft.core.wording import closest

VALUE_BYTES_MAX = 4096
NAME_CHARS_MAX = 255
TEXTS = frozenset({"any", "str", "path", "xlator", "dot-name", "address-list", "priority-list"})
"""The option types whose values may be free text."""
VOLFILE_KEYWORDS = frozenset({"volume", "type", "option", "subvolumes", "subvolumeS", "end-volume"})
USER_XLATOR = "user.xlator."
FIPS = "storage.fips-mode-rchecksum"
GRANULAR_HEAL = "cluster.granular-entry-heal"
TRASH_DIRECTORY = "features.trash-dir"


class OptionRefused(ValueError):
    """An option or value cannot be set. The message says what is allowed or what to run instead."""


class Option(msgspec.Struct, frozen=True, rename="kebab", forbid_unknown_fields=True, kw_only=True):
    """One volume option. The comment at the top of options.toml explains each field."""

    name: str
    type: str = "any"
    values: tuple[str, ...] = ()
    min: float | None = None
    max: int | float | None = None
    default: str = ""
    default_11: str | None = None
    stored: Literal["", "seconds"] = ""
    value: str | None = None
    targets: tuple[str, ...] = ()
    scope: Literal["volume", "pool"] = "volume"
    only: VolumeType | None = None
    op_version: int = 1
    set_by: str = ""
    needs: str = ""
    excludes: tuple[str, ...] = ()
    overruled_by: str = ""
    never_reset: bool = False
    force: bool = False
    client: bool = False
    documented: bool = True
    help: str = ""


class OptionTable(msgspec.Struct, frozen=True):
    """All options by full name in the order of application, and GlusterFS's built-in groups."""

    options: Mapping[str, Option]
    groups: Mapping[str, Mapping[str, str]] = {}


def with_defaults_of_11(table: OptionTable) -> OptionTable:
    """Return the table with the defaults of GlusterFS 11."""
    changed = {
        name: msgspec.structs.replace(option, default=option.default_11)
        for name, option in table.options.items()
        if option.default_11 is not None
    }
    return OptionTable({**table.options, **changed}, table.groups)


def full_name(table: OptionTable, name: str) -> str | None:
    """Return the name of the option that `find` would return, without the cost of suggestions."""
    candidates = _candidates(table, name)
    return candidates[0] if len(candidates) == 1 else None


def _candidates(table: OptionTable, name: str) -> list[str]:
    if name in table.options:
        return [name]
    if "." in name:
        return []
    return [full for full in table.options if full.split(".", 1)[-1] == name]


def find(table: OptionTable, name: str) -> Option:
    """Return the option called `name`.

    A name without a dot also matches the part of a full name after its first dot, if that is
    unambiguous. Otherwise raise OptionRefused with the candidates or with suggestions.
    """
    candidates = _candidates(table, name)
    if len(candidates) == 1:
        return table.options[candidates[0]]
    if candidates:
        raise OptionRefused(
            f"option {_shown(name)} is ambiguous: it may be {_listed(candidates)}; "
            "give the full name"
        )
    raise OptionRefused(f"option {_shown(name)} does not exist{_suggestion(table, name)}")


def validate(
    option: Option,
    value: str,
    volume_type: VolumeType | None = None,
    op_version: int | None = None,
    replicas: int = 0,
) -> str:
    """Return the value to store, without insignificant spaces and zeros, or raise OptionRefused.

    `volume_type` is None for an option of the whole pool. `replicas` is the replica count, or 0 if
    it is irrelevant.
    """
    _check_scope(option, volume_type)
    if option.set_by:
        raise OptionRefused(f"option {option.name} cannot be set directly: use {option.set_by!r}")
    if op_version is not None:
        check_op_version(option, op_version)
    value = as_meant(option.type, without_idle_spaces(option.type, value))
    _check_text(option, value)
    if option.stored == "seconds":
        value = in_seconds(value)
    elif option.type == "str":  # Most xlators compare case-sensitively.
        value = next((word for word in option.values if word.lower() == value.lower()), value)
    try:
        check_value(option.type, value, option.values, option.min, option.max)
        if option.name in (consent.POOL_OPTION, consent.VOLUME_OPTION):
            consent.check_standing(value)
        if option.type == "address-list":
            client_addresses.check(value, rejects=option.name == client_addresses.REJECT)
    except consent.NotStanding as error:
        raise OptionRefused(f"option {option.name}: {error}") from None
    except (ValueRefused, client_addresses.AddressRefused) as error:
        raise OptionRefused(f"option {option.name}: {value!r} {error}") from None
    if option.name == TRASH_DIRECTORY and ("/" in value or value in (".", "..", ".glusterfs")):
        raise OptionRefused(
            f"option {option.name}: {value!r} is not allowed; give the name of a directory in the "
            "volume's root, without a slash"
        )
    if option.name == "cluster.quorum-count" and replicas and integer(value) > replicas:
        raise OptionRefused(
            f"option {option.name}: {value!r} is out of range, allowed is 1 to {replicas}, "
            "the replica count"
        )
    return value


def without_idle_spaces(kind: str, value: str) -> str:
    """Remove insignificant spaces from a value.

    The `gluster` command drops every space. This function keeps spaces between words of free text,
    because dropping them would change the text. Such a value is then refused.

    >>> without_idle_spaces("size", "64 MB"), without_idle_spaces("str", " a, b c ")
    ('64MB', 'a,b c')
    """
    words = value.split()
    if kind in TEXTS and len(words) > 1:
        return "".join(map(str.strip, re.split(r"([,|()])", value)))
    return "".join(words)


def check_op_version(option: Option, op_version: int) -> None:
    """Raise OptionRefused if the option needs a higher op-version than the pool has."""
    if option.op_version > op_version:
        raise OptionRefused(
            f"option {option.name} needs op-version {option.op_version}, but the pool is at "
            f"{op_version}: upgrade GlusterFS on all peers, then raise cluster.op-version"
        )


def check_together(table: OptionTable, options: Mapping[str, str], changed: Iterable[str]) -> None:
    """Raise OptionRefused if a changed option conflicts with the volume's other options.

    An option can need another one, exclude it or be overruled by it. `options` holds the volume's
    options after the change. Only the names in `changed` are checked.
    """
    for name in changed:
        option = table.options.get(name)
        if option is None:
            continue
        if option.needs and not is_on(table, options, option.needs):
            raise OptionRefused(f"option {name} needs {option.needs} to be on: enable that first")
        on = [other for other in option.excludes if is_on(table, options, other)]
        if on and is_on(table, options, name):
            raise OptionRefused(
                f"option {name} can't be on together with {on[0]}: turn that off first"
            )
        if option.overruled_by and is_on(table, options, option.overruled_by):
            raise OptionRefused(
                f"option {name} has no effect while {option.overruled_by} is on: turn that off "
                "first, or omit this option"
            )
        idle = [
            other
            for other in options
            if other in table.options and table.options[other].overruled_by == name
        ]
        if idle and is_on(table, options, name):
            raise OptionRefused(
                f"option {name} can't be on while {idle[0]} is set, because that option would "
                f"then have no effect: reset {idle[0]} first"
            )


def is_on(table: OptionTable, options: Mapping[str, str], name: str) -> bool:
    """Return whether a boolean option is on, using its default if the volume does not set it."""
    value = options.get(name)
    option = table.options.get(name)
    if value is None and option is not None:
        value = option.value if option.value is not None else option.default
    return truth(value or "") is True


def default_of(option: Option, volume_type: VolumeType | None = None, replicas: int = 0) -> str:
    """Return what `volume get` shows for an unset option, or "(null)" if there is no default."""
    if option.name == "cluster.quorum-type":
        return "auto" if volume_type == "replicate" and replicas != 2 else "none"
    if option.name == "performance.client-io-threads":
        return "off" if volume_type == "replicate" else "on"
    return option.default if option.value is None else option.value


ADDRESS_FAMILY = "transport.address-family"


def glusterd_defaults(volume_type: VolumeType) -> dict[str, str]:
    """Return the options that glusterd gives a new volume of this type."""
    options = {FIPS: "on", ADDRESS_FAMILY: "inet", "nfs.disable": "on"}
    if volume_type == "replicate":
        options |= {GRANULAR_HEAL: "on", "performance.client-io-threads": "off"}
    return options


def restored_on_reset(volume_type: VolumeType, ever_started: bool) -> dict[str, str]:
    """Return the initial options that a reset restores, as observed with glusterd.

    client-io-threads is never restored, and granular-entry-heal only before the first start.
    """
    left = {"performance.client-io-threads", *([GRANULAR_HEAL] if ever_started else [])}
    return {
        name: value for name, value in glusterd_defaults(volume_type).items() if name not in left
    }


def reset_keeps(option: Option, force: bool) -> bool:
    """Return whether `volume reset` without a name keeps this option.

    `force` also resets protected options, but not those marked never-reset.
    """
    return option.never_reset or (option.force and not force)


def is_user_option(name: str) -> bool:
    """Return whether `name` is a free-form `user.NAME` option.

    Such options are stored for other programs. No xlator sees them, except for `user.xlator.*`.
    """
    return name.startswith("user.") and len(name) > len("user.")


def user_xlators(names: Iterable[str]) -> dict[str, str]:
    """Return the xlators that these options add to the bricks, by option name.

    >>> user_xlators(["user.xlator.mine", "user.xlator.mine.depth", "user.note"])
    {'user.xlator.mine': 'mine'}
    """
    found = {name: name.removeprefix(USER_XLATOR) for name in names if name.startswith(USER_XLATOR)}
    return {name: xlator for name, xlator in found.items() if "." not in xlator}


def resolve(
    table: OptionTable, name: str, value: str, volume_type: VolumeType | None = None, **bounds: int
) -> tuple[str, str]:
    """Return the full name and the value to store for user input, including `user.*` options.

    Raise OptionRefused if either is invalid.
    """
    if is_user_option(name):
        user_option = Option(name=name)
        _check_text(user_option, value)
        if len(name) > NAME_CHARS_MAX or any(
            char.isspace() or not char.isprintable() for char in name
        ):
            raise OptionRefused(
                f"option {_shown(name)}: a name has at most {NAME_CHARS_MAX} characters and "
                "no spaces"
            )
        return name, value
    option = find(table, name)
    return option.name, validate(option, value, volume_type, **bounds)


def _check_scope(option: Option, volume_type: VolumeType | None) -> None:
    if option.scope == "pool" and volume_type is not None:
        raise OptionRefused(
            f"option {option.name} is not valid for a single volume: set it for all volumes"
        )
    if option.scope == "volume" and volume_type is None:
        raise OptionRefused(
            f"option {option.name} is not valid for all volumes: set it on each volume"
        )
    if option.only and volume_type is not None and volume_type != option.only:
        raise OptionRefused(
            f"option {option.name} is for {option.only} volumes, and this is a {volume_type} volume"
        )


def _check_text(option: Option, value: str) -> None:
    if not value.strip():
        raise OptionRefused(
            f"option {option.name}: the value is empty; give a value, or reset the option to "
            "restore its default"
        )
    if len(value.encode()) > VALUE_BYTES_MAX:
        raise OptionRefused(
            f"option {option.name}: the value has more than {VALUE_BYTES_MAX} bytes; use a "
            "shorter value"
        )
    if any(ord(char) < 32 or ord(char) == 127 for char in value):
        raise OptionRefused(
            f"option {option.name}: the value has line breaks or control characters; remove them"
        )
    if not goes_into_volfiles(option.name):
        return
    if bad := f"the keyword {value}" if value in VOLFILE_KEYWORDS else unsafe_in_volfile(value):
        raise OptionRefused(
            f"option {option.name}: the value has {bad}, "
            f"which volfiles can't carry{_instead(option)}"
        )


def _instead(option: Option) -> str:
    """Suggest how to write the value in a form that a volfile can contain."""
    if option.name.endswith("-regex"):
        return "; write it without quotes, with [.] for \\. and [[:space:]] for a space"
    if option.name == client_addresses.SSL_ALLOW:
        return "; put commas between names, and [[:space:]] for a space in one"
    return "; put commas between addresses" if option.type == "address-list" else ""


def goes_into_volfiles(name: str) -> bool:
    return not is_user_option(name) or name.startswith(USER_XLATOR)


def unsafe_in_volfile(text: str) -> str:
    """Describe what makes `text` unsafe in a volfile, or return "" if it is safe.

    GlusterFS reads values without quoting, and runs anything in backticks as a command.

    >>> unsafe_in_volfile("a`reboot`"), unsafe_in_volfile("64MB")
    ("'`'", '')
    """
    for char in '`"\\':
        if char in text:
            return repr(char)
    if any(char.isspace() for char in text):
        return "white space"
    return "'#' at its start" if text.startswith("#") else ""


def _suggestion(table: OptionTable, name: str) -> str:
    near = closest(name[:NAME_CHARS_MAX], table.options, most=3, cutoff=0.75)
    if not near and "." not in name:
        short = {full.split(".", 1)[-1]: full for full in table.options}
        near = [
            short[match] for match in closest(name[:NAME_CHARS_MAX], short, most=3, cutoff=0.75)
        ]
    return f"; did you mean {_listed(near)}?" if near else ""


def _listed(names: list[str]) -> str:
    return " or ".join([", ".join(names[:-1]), names[-1]]) if len(names) > 1 else names[0]


def _shown(name: str) -> str:
    return repr(name if len(name) <= NAME_CHARS_MAX else name[:NAME_CHARS_MAX] + "...")
