"""Translate gluster's `volume create` arguments into the body of POST /v1/volumes.

The server computes the layout. This module only parses arguments and performs no I/O.
"""

from typing import Any

from gd2cli.sizes import parse_size
from gd2cli.words import ALL, Grammar, Parsed, Word, WordError, flags, number, parse_tags

FLAGS = {
    "create-brick-dir": "Create the last directory of each brick path. This is the default.",
    "reuse-bricks": "Accept the bricks of a deleted volume.",
    "allow-root-dir": "Accept a brick on the root partition.",
    "allow-mount-as-brick": "Accept a mount point as a brick.",
}
SIZES = {
    "size": "The volume's capacity, such as 100GiB. The bricks are placed on devices.",
    "max-brick-size": "The largest size of a single brick.",
    "average-file-size": "The expected size of a file, which decides the size of arbiter bricks.",
}
BY_SIZE = (
    "distribute",
    "max-brick-size",
    "average-file-size",
    "zones",
    "snapshot-factor",
    "provisioner",
    "tags",
)
"""Keywords that are valid only together with size."""
COUNTS = ("replica", "arbiter", "thin-arbiter", "disperse", "disperse-data", "disperse-redundancy")


def brick_problem(text: str) -> str:
    """Describe what is wrong with a brick argument, or return "" if it looks like PEER:/path.

    >>> brick_problem("node1:/b/1"), brick_problem("[fd00::1]:/b"), brick_problem("node1:b")
    ('', '', "brick 'node1:b' has no absolute path: PEER:/path")
    """
    peer, colon, _ = text.partition(":/")
    if colon and peer:
        return ""
    if text.startswith(("/", ":/")):
        return f"brick {text!r} does not name a peer: use PEER:/path"
    if ":" in text:
        return f"brick {text!r} has no absolute path: PEER:/path"
    return f"{text!r} is neither a brick (PEER:/path) nor a known keyword"


def name_problem(text: str) -> str:
    """Describe what is wrong with a volume name, or return "".

    >>> name_problem("-x")
    "a volume name cannot begin with '-': '-x'"
    """
    return f"a volume name cannot begin with '-': {text!r}" if text.startswith("-") else ""


QUORUM = "cluster.quorum-type"
CREATE = Grammar(
    usage="VOLUME [replica N [arbiter 1 | thin-arbiter 1]] [cluster.quorum-type auto] [disperse [N]] [disperse-data N] "
    "[redundancy N] [transport tcp] [group NAME] [owner UID:GID] [allow ADDRESS,...] "
    "[snapshots PERIOD=N,...] BRICK... [force]"
    " | VOLUME size SIZE [replica ...] [zones strict] [distribute N] [max-brick-size SIZE] "
    "[average-file-size SIZE] [snapshot-factor N]"
    " [provisioner lvm|loop] [tags NAME=VALUE,...] [group NAME] [owner ...] [allow ...] "
    "[snapshots ...] [--dry-run]",
    names=("VOLUME",),
    words=(
        Word("replica", "count", help="The number of copies of each file."),
        Word(
            "arbiter",
            "count",
            after="replica",
            example="replica 2 arbiter 1",
            help="The last brick of each set stores only metadata, and breaks ties.",
        ),
        Word(
            "thin-arbiter",
            "count",
            after="replica",
            example="replica 2 thin-arbiter 1",
            help="One additional brick breaks ties for all sets, and stores no files.",
        ),
        Word(
            QUORUM,
            "text",
            help="With auto, replica 2 has no split-brain, but stops without its first brick.",
        ),
        Word("disperse", "count?", help="Use erasure coding, with this many bricks in each set."),
        Word("disperse-data", "count", help="The number of data bricks in each disperse set."),
        Word(
            "disperse-redundancy",
            "count",
            aliases=("redundancy",),
            help="The number of bricks that each disperse set can lose.",
        ),
        Word("transport", "text", help="The network transport. Only tcp is supported."),
        Word("group", "text", help="Apply this option group, such as read-mostly or virt."),
        Word("owner", "text", help="The user and group of the root directory, as in 2001:2001."),
        Word("allow", "text", help="Admit only these addresses and networks, not the pool's list."),
        Word(
            "snapshots",
            "text",
            help="Take hourly, daily, weekly or monthly snapshots, and keep this many, as in "
            "hourly=24,daily=7. On LVM, the snapshot factor is then 1.5 by default.",
        ),
        Word("force", help="Skip the checks of the bricks' locations, such as the root partition."),
        *(Word(name, "text", help=text) for name, text in SIZES.items()),
        Word("distribute", "count", help="The number of sets over which the size is spread."),
        Word("zones", "text", help="With strict, the bricks of a set must be in different zones."),
        Word(
            "snapshot-factor",
            "text",
            help="Reserve this multiple of each brick's size, to leave room for snapshots.",
        ),
        Word("provisioner", "text", help="Use only devices of this kind."),
        Word("tags", "text", help="Use only devices that have these tags."),
        Word("dry-run", flag_only=True, help="Show the placement without creating anything."),
        *flags(FLAGS, flag_only=True),
    ),
    rest="BRICK",
    rest_check=brick_problem,
    name_check=name_problem,
)


def create_body(parsed: Parsed) -> dict[str, Any]:
    """Build the request body from the parsed arguments, or raise WordError.

    >>> from gd2cli.words import parse
    >>> create_body(parse(CREATE, ["v1", "replica", "2", "n1:/b", "n2:/b"]))["replica"]
    2
    """
    if parsed.text("size"):
        return _by_size(parsed)
    if not parsed.rest:
        raise WordError(
            "no bricks were specified",
            "specify at least one PEER:/path, or a size, such as size 20GiB",
        )
    if alone := [name for name in BY_SIZE if name in parsed.values]:
        raise WordError(
            f"{alone[0]} needs a size and cannot be combined with bricks", "for example size 20GiB"
        )
    body: dict[str, Any] = {"name": parsed.name(0), "bricks": list(parsed.rest), **_counts(parsed)}
    body |= _texts(parsed, "transport", "group") | _options(parsed) | _team(parsed)
    return {**body, **parsed.given("force"), "flags": brick_flags(parsed)}


def brick_flags(parsed: Parsed) -> dict[str, bool]:
    """Return the brick flags. create-brick-dir is always set, because gluster users expect it."""
    return {flag: True for flag in FLAGS if flag == "create-brick-dir" or parsed.flag(flag)}


def _by_size(parsed: Parsed) -> dict[str, Any]:
    if parsed.rest:
        raise WordError("both a size and bricks were specified", "leave one of them out")
    body: dict[str, Any] = {"name": parsed.name(0), **_counts(parsed)}
    body |= {name: parse_size(name, parsed.text(name)) for name in SIZES if parsed.text(name)}
    body |= _texts(parsed, "transport", "provisioner", "group") | _options(parsed) | _team(parsed)
    if parsed.count("distribute"):
        body["distribute"] = parsed.count("distribute")
    if zones := parsed.text("zones"):
        if zones != "strict":
            raise WordError(
                f"zones {zones!r} is not known",
                "the only value is strict, which puts the bricks of a set in different zones; a "
                "peer without a zone counts as its own zone",
            )
        body["subvolume-zones-overlap"] = False
    if factor := parsed.text("snapshot-factor"):
        body |= {"snapshot": True, "snapshot-reserve-factor": _factor(factor)}
    if tags := parsed.text("tags"):
        body["device-tags"] = parse_tags(tags)
    return body


def _texts(parsed: Parsed, *names: str) -> dict[str, str]:
    return {name: parsed.text(name) for name in names if parsed.text(name)}


def _options(parsed: Parsed) -> dict[str, dict[str, str]]:
    return {"options": options} if (options := _texts(parsed, QUORUM)) else {}


def _team(parsed: Parsed) -> dict[str, Any]:
    body: dict[str, Any] = {**parsed.given("owner")}
    if "allow" in parsed.values:
        body["allow"] = parsed.text("allow").split(",")
    if "snapshots" in parsed.values:
        body["snapshot-schedule"] = _schedule(parsed.text("snapshots"))
    return body


def _schedule(text: str) -> dict[str, int]:
    """
    >>> _schedule("hourly=24,daily=7")
    {'hourly': 24, 'daily': 7}
    """
    keep = {}
    for part in text.split(","):
        period, equals, count = part.partition("=")
        if not equals or period in keep:
            raise WordError(
                f"snapshots {text!r} is not a schedule", "for example hourly=24,daily=7"
            )
        keep[period] = number(count, "a number of snapshots")
    return keep


def _factor(text: str) -> float:
    try:
        return float(text)
    except ValueError:
        raise WordError(f"snapshot-factor {text!r} is not a number", "for example 1.5") from None


def _counts(parsed: Parsed) -> dict[str, int]:
    counts = {name: parsed.count(name) for name in COUNTS if parsed.count(name)}
    if counts.get("disperse") == ALL:
        # A bare `disperse` means all bricks, unless data and redundancy say how many make a set.
        if parsed.text("size") and "disperse-data" not in counts:
            raise WordError(
                "the number of bricks in a disperse set was not specified", "for example disperse 3"
            )
        if "disperse-data" in counts and "disperse-redundancy" in counts:
            del counts["disperse"]
        else:
            counts["disperse"] = len(parsed.rest)
    return counts
