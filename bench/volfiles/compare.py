"""Defines the differences that `bench volfiles` reports, and the intended ones. It does no I/O.

Volfiles are equal when they are the same graph: blocks in order, types, subvolumes in order, and
options as sets.
"""

import re
from collections.abc import Callable, Iterator, Mapping
from types import MappingProxyType
from typing import NamedTuple

from bench.volfiles import deliberate
from bench.volfiles.cases import VolumeState, Words
from bench.volfiles.volfile_sides import Outcome
from gd2raft.core.copies import availability
from gd2raft.core.options.option_conflicts import IO_CACHE, ORDERED, implied
from gd2raft.core.options.option_values import in_seconds, truth
from gd2raft.core.options.own_options import protections
from gd2raft.core.security.secret_options import shown_options
from gd2raft.core.volumes import stored_format
from gd2volgen.tables import option_table

OF_THE_DISKS = frozenset({"shared-brick-count"})
"""Options that follow from a peer's disks."""
MAY_BE_OLD = (
    "quotad.vol",
    "bitd-server.vol",
    "scrub-server.vol",
    "-snapd.vol",
    "-rebalance.vol",
    "-shd.vol",
)
"""Obsolete files that glusterd leaves behind."""


class Block(NamedTuple):
    name: str
    type: str
    options: dict[str, str]
    subvolumes: tuple[str, ...]


def blocks_of(text: str) -> list[Block]:
    """The blocks of a volfile, in its order."""
    found: list[Block] = []
    name, kind, options, below = "", "", {}, ()  # type: str, str, dict[str, str], tuple[str, ...]
    for line in text.splitlines():
        word, _, rest = line.strip().partition(" ")
        if word == "volume":
            name, kind, options, below = rest, "", {}, ()
        elif word == "type":
            kind = rest
        elif word == "option":
            key, _, value = rest.partition(" ")
            options[key] = value.strip()
        elif word == "subvolumes":
            below = tuple(rest.split())
        elif word == "end-volume":
            found.append(
                Block(
                    name, kind, {k: v for k, v in options.items() if k not in OF_THE_DISKS}, below
                )
            )
    return found


def _without_added_xlators(blocks: list[Block]) -> list[Block]:
    below = {b.name: b.subvolumes[0] for b in blocks if deliberate.is_added_xlator(b.name)}
    return [
        block._replace(subvolumes=tuple(below.get(name, name) for name in block.subvolumes))
        for block in blocks
        if block.name not in below
    ]


def file_differences(theirs: str, ours: str, file: str = "") -> Iterator[str]:
    """Return the differences that are not deliberate, the most informative first."""
    want, have = blocks_of(theirs), _without_added_xlators(blocks_of(ours))
    names, own = [b[:2] for b in want], [b[:2] for b in have]
    if names != own:
        missing, extra = [b for b in names if b not in own], [b for b in own if b not in names]
        yield (
            f"blocks: glusterd also has {missing}, ours also has {extra}"
            if missing or extra
            else f"blocks in other order: {names} {own}"
        )
        return
    for one, other in zip(want, have, strict=True):
        if one.subvolumes != other.subvolumes:
            yield f"{one.name}: subvolumes {other.subvolumes}, glusterd {one.subvolumes}"
        for key in sorted(one.options.keys() | other.options.keys()):
            wanted, got = one.options.get(key), other.options.get(key)
            if wanted != got and not deliberate.is_added_option(file, one.type, key, got, wanted):
                yield f"{one.name} ({one.type}): {key} = {got!r}, glusterd {wanted!r}"


def volfile_differences(theirs: Mapping[str, str], ours: Mapping[str, str]) -> Iterator[str]:
    for name in sorted(theirs.keys() | ours.keys()):
        if name not in ours:
            if not name.endswith(MAY_BE_OLD) and ".client." not in name:
                yield f"{name}: ours makes no such file"
        elif name not in theirs:
            # glusterd makes these when they are needed
            if not name.endswith("-rebalance.vol") and ".client." not in name:
                yield f"{name}: glusterd makes no such file"
        else:
            found = file_differences(theirs[name], ours[name], name)
            yield from (f"{name}: {text}" for text in found)


def seen_differences(theirs: VolumeState, ours: VolumeState) -> Iterator[str]:
    for name in ("state", "kind", "bricks", "replica", "arbiter", "disperse", "redundancy"):
        want, have = getattr(theirs, name), getattr(ours, name)
        if want != have:
            yield f"info: {name} is {have!r}, glusterd {want!r}"
    shown = shown_options(theirs.options)  # Secrets are compared in the volfiles.
    for key in sorted(shown.keys() | ours.options.keys()):
        if shown.get(key) != ours.options.get(key):
            yield f"info: option {key} = {ours.options.get(key)!r}, glusterd {shown.get(key)!r}"


def asked_xlators(theirs: Mapping[str, str]) -> frozenset[str]:
    """The types of xlators that glusterd asks about a value: those in its volfiles of bricks and
    clients.

    It asks none of the services, whose files may also be left from an earlier volume.
    """
    asked = [text for name, text in theirs.items() if not name.endswith(MAY_BE_OLD)]
    return frozenset(block.type for text in asked for block in blocks_of(text))


NEVER_LOOKED_AT = frozenset(
    {
        "client.keepalive-count",
        "client.keepalive-interval",
        "client.keepalive-time",
        "client.own-thread",
        "client.send-gids",
        "client.ssl",
        "client.tcp-user-timeout",
        "cluster.strict-readdir",
        "config.brick-threads",
        "config.client-threads",
        "geo-replication.ignore-pid-check",
        "server.keepalive-count",
        "server.keepalive-interval",
        "server.keepalive-time",
        "server.own-thread",
        "server.ssl",
        "transport.address-family",
        "transport.keepalive",
    }
)
"""Options that no xlator declares, so that glusterd takes any text for them (each was seen;
client.send-gids on distribute volumes).
"""


def _wrong_value(text: str) -> bool:
    return any(
        words in text
        for words in (
            "is not a valid",
            "is out of range",
            "is not valid, allowed are",
            "is neither a percentage",
            "is not a client xlator",
        )
    )


def _unchecked(text: str, xlators: frozenset[str]) -> bool:
    """Whether the option that ours refused is one whose value glusterd doesn't look at, in a volume
    of these xlators.
    """
    named = re.search(r'"option ([a-zA-Z0-9_.-]+): ', text.replace('\\"', '"'))
    option = option_table().options.get(named[1]) if named else None
    return option is not None and (
        option.name in NEVER_LOOKED_AT
        or not any(target.split()[0] in xlators for target in option.targets)
    )


NOT_COMPLETE = "committed, but its effect isn't complete yet"
"""After this error of ours the volume may differ although glusterd refused the command too.
"""


class Before(NamedTuple):
    """A volume before a command: the xlators that validate values in glusterd, and its options."""

    xlators: frozenset[str] = frozenset()
    options: Mapping[str, str] = MappingProxyType({})


class Deviation(NamedTuple):
    """An intended difference in what the two sides accept. `why` is shown in the summary."""

    why: str
    holds: Callable[[Words, Outcome, Outcome, Before], bool]
    """(command, glusterd's outcome, ours, the volume before the command)."""
    parts: bool = False
    """The volumes differ afterwards, so the case ends."""


def _set_to(words: Words, option: str) -> str | None:
    """Return the value that a `set` gives this option, by its full or short name."""
    pairs = dict(zip(words[2::2], words[3::2], strict=False)) if words[0] == "set" else {}
    return pairs.get(option, pairs.get(option.split(".", 1)[-1]))


UNUSABLE = re.compile(
    r"no client c|keep it off|clients hang|as 100 bytes|takes at most|'-\d+' is out of range, allowed is (0|-1) "
    r"|keepalive-[a-z]+: |client.tcp-user-timeout: |cache-priority: |certificate-depth: |network.compression.[a-z-]+: "
    r"|allowed is \S+ to (2147483647|4294967295)\b"  # GlusterFS reads these into 32 bits.
)
IMPLIED = "an option that works only with another sets that one too; glusterd leaves it to the administrator"


def sets_more(words: Words) -> bool:
    """See IMPLIED. Sharding is left out, because its cases continue with the option on both sides."""
    given = {name: value for name in option_table().options if (value := _set_to(words, name))}
    return bool(implied(given, {IO_CACHE: "on", ORDERED: "off"}))


IN_SECONDS = "keepalive times and some timeouts are stored in seconds; glusterd keeps the unit"


def drops_unit(words: Words) -> bool:
    """See IN_SECONDS."""
    timed = (name for name, option in option_table().options.items() if option.stored == "seconds")
    return any((value := _set_to(words, name)) and in_seconds(value) != value for name in timed)


RESPELLED = (
    "a word from an option's list of values is accepted in upper or lower case and stored as "
    "GlusterFS spells it; glusterd refuses the other spelling or stores it as typed"
)


def respells(words: Words) -> bool:
    """See RESPELLED."""
    return any(
        value not in option.values and value.lower() in map(str.lower, option.values)
        for name, option in option_table().options.items()
        if option.type == "str" and (value := _set_to(words, name))
    )


KEPT_BY_RESET = (
    "a reset of all options keeps the limits on access, the quorum of two copies and the options "
    "that stored files depend on; glusterd removes them"
)


def kept_by_reset(words: Words, before: VolumeState) -> dict[str, str]:
    """Return the options that must survive this command on our side. See KEPT_BY_RESET."""
    if words[0] != "reset" or words[2:] not in ((), ("force",), ("all",), ("all", "force")):
        return {}
    names = protections(before.options) | stored_format.kept_by_reset(before.options)
    if before.replica == 2 and before.options.get(availability.TYPE) == "auto":
        names.add(availability.TYPE)
    return {name: before.options[name] for name in names}


def _is_nfs(name: str) -> bool:
    return f"nfs.{name.removeprefix('nfs.')}" in option_table().options


INTENDED: tuple[Deviation, ...] = (
    Deviation(
        "a value that GlusterFS misreads, or with which the volume can't be used, is refused (bench options); glusterd accepts it",
        lambda words, theirs, ours, before: (
            theirs.accepted and '"bad-option"' in ours.text and bool(UNUSABLE.search(ours.text))
        ),
        parts=True,
    ),
    Deviation(
        RESPELLED,
        lambda words, theirs, ours, before: ours.accepted and respells(words),
        parts=True,
    ),
    Deviation(
        "config.transport is tcp only, as GlusterFS 10.3 has no rdma any more; glusterd makes volfiles for it, and leaves them there",
        lambda words, theirs, ours, before: (
            theirs.accepted
            and '"bad-option"' in ours.text
            and "rdma" in (_set_to(words, "config.transport") or "")
        ),
        parts=True,
    ),
    Deviation(
        "features.limit-usage is set by `volume quota`; glusterd takes it, does not show it, and puts it into volfiles where nothing reads it",
        lambda words, theirs, ours, before: (
            theirs.accepted
            and '"bad-option"' in ours.text
            and _set_to(words, "features.limit-usage") is not None
        ),
        parts=True,
    ),
    Deviation(
        "a value of the wrong type or range is refused; glusterd accepts any text for an option that none of the volume's xlators declares",
        lambda words, theirs, ours, before: (
            words[0] == "set"
            and theirs.accepted
            and '"bad-option"' in ours.text
            and _wrong_value(ours.text)
            and _unchecked(ours.text, before.xlators)
        ),
    ),
    Deviation(
        "a stopped volume gets no further copies, a distribute volume neither: glusterd refuses only replicated ones, and the files of the others are missing from mounts afterwards",
        lambda words, theirs, ours, before: (
            words[0] == "add-brick" and theirs.accepted and '"stopped"' in ours.text
        ),
        parts=True,
    ),
    Deviation(
        "a volume over rdma is refused, as GlusterFS 10.3 has no such transport any more; glusterd makes it",
        lambda words, theirs, ours, before: (
            words[0] == "create"
            and "transport" in words
            and theirs.accepted
            and '"bad-transport"' in ours.text
        ),
    ),
    Deviation(
        "cluster.granular-entry-heal is set as any other option; glusterd has it set by `volume heal` only",
        lambda words, theirs, ours, before: (
            words[0] == "set"
            and ours.accepted
            and "cluster.granular-entry-heal {enable, disable}" in theirs.text
        ),
    ),
    Deviation(
        "cluster.rebal-throttle takes any number of threads; glusterd knows the cores of its own machine only",
        lambda words, theirs, ours, before: (
            words[0] == "set"
            and ours.accepted
            and "cluster.rebal-throttle should be within" in theirs.text
        ),
    ),
    Deviation(
        "nfs.* options are stored and do nothing, as with glusterd 10.3; glusterd 11.1 of Debian doesn't know them",
        lambda words, theirs, ours, before: (
            ours.accepted and "does not exist" in theirs.text and any(map(_is_nfs, words[2::2]))
        ),
        parts=True,
    ),
    Deviation(
        "the rest.* options exist only in gd2raft",
        lambda words, theirs, ours, before: ours.accepted and "option : rest." in theirs.text,
    ),
    Deviation(
        "the option accept exists only in gd2raft",
        lambda words, theirs, ours, before: ours.accepted and "option : accept" in theirs.text,
    ),
    Deviation(
        "the evacuation.* options exist only in gd2raft",
        lambda words, theirs, ours, before: ours.accepted and "option : evacuation." in theirs.text,
    ),
    Deviation(
        "a directory that is not empty cannot replace a brick, because self-heal would trust its contents; glusterd accepts it",
        lambda words, theirs, ours, before: (
            words[0] == "replace-brick" and theirs.accepted and "is not empty" in ours.text
        ),
        parts=True,
    ),
    Deviation(
        "a user.* option can be reset alone; glusterd sets it, and then says that it does not exist",
        lambda words, theirs, ours, before: (
            words[0] == "reset" and words[2].startswith("user.") and "does not exist" in theirs.text
        ),
    ),
    Deviation(
        "a brick of a set that is being emptied is not replaced; glusterd puts a new brick there that the remove-brick doesn't know",
        lambda words, theirs, ours, before: (
            words[0] == "replace-brick"
            and theirs.accepted
            and '"remove-brick-pending"' in ours.text
        ),
    ),
    Deviation(
        "no other brick is removed by force while a remove-brick is pending; glusterd removes it, says of the pending one that "
        "it was never started, and commits it all the same",
        lambda words, theirs, ours, before: (
            words[0] == "remove-brick"
            and words[-1] == "force"
            and theirs.accepted
            and '"remove-brick-pending"' in ours.text
        ),
        parts=True,
    ),
    Deviation(
        "config.memory-accounting changes nothing; with it, glusterd starts bricks with an argument that glusterfsd 10.3 doesn't know, so that none runs",
        lambda words, theirs, ours, before: (
            words[0] == "start"
            and ours.accepted
            and "Commit failed on" in theirs.text
            and truth(before.options.get("config.memory-accounting", "")) is True
        ),
        parts=True,
    ),
)


def intended(words: Words, theirs: Outcome, ours: Outcome, before: Before) -> Deviation | None:
    return next((d for d in INTENDED if d.holds(words, theirs, ours, before)), None)


DEBUG_XLATORS = ("debug.trace", "debug.error-gen", "debug.delay-gen")
ONE_DEBUG_XLATOR = (
    "each debug xlator is where its option says; glusterd puts all that are set at each of these places, twice when it is the same one, "
    "which no process can load"
)


HALF_WRITTEN = (
    "a command that both refuse changes nothing; what glusterd notices only at its commit (two options that exclude each other) is in its "
    "files of the bricks by then"
)
"""This lasts until its next successful command, which rewrites them."""


def volfiles_meant_to_differ(seen: VolumeState, theirs: Outcome, ours: Outcome) -> str | None:
    """Why the volfiles of a volume with these options differ on purpose, after a command with these
    outcomes.
    """
    if sum(name in seen.options for name in DEBUG_XLATORS) > 1:
        return ONE_DEBUG_XLATOR
    return (
        HALF_WRITTEN
        if not theirs.accepted and not ours.accepted and "Commit failed on" in theirs.text
        else None
    )
