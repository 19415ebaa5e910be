"""The table of the volume options that gd2raft has in addition to GlusterFS's.

They are named `user.*`, which glusterd stores without reading, so a volume that has them can return
to glusterd. A feature adds its own through its manifest.
"""

from collections.abc import Iterable, Mapping

from gd2raft.core.guards import consent
from gd2raft.core.options.option_values import truth
from gd2raft.core.options.options import Option, OptionRefused, is_user_option, validate
from gd2raft.core.options.protections import DETECT_OVERWRITES, SYNC_NAMES
from gd2raft.core.plan import BadExtension
from gd2raft.core.wording import closest

PREFIX = "user."
SIMILARITY = 0.85
"""Another name that is this close to one of ours is taken for a misspelling."""

_ROWS = (
    Option(
        name=consent.VOLUME_OPTION,
        type="str",
        default="none",
        help="The harms that every command may cause to this volume, separated by commas, or none. This is "
        "for clients that cannot accept a harm themselves, such as `gluster` and heketi.",
    ),
    Option(
        name="user.automatic-repair",
        type="bool",
        default="on",
        help="Let an automatic check repair a crashed brick, link files and quota's counts. With "
        "off, the check only reports them.",
    ),
    Option(
        name="user.await-comparison",
        type="bool",
        default="on",
        help="Refuse to give up a working brick while its data would be left only on new bricks "
        "that have not been compared yet.",
    ),
    Option(
        name="user.careful-migration",
        type="bool",
        help="Choose who moves the files of a rebalance or a remove-brick: only gd2raft's own mover "
        "(on), or GlusterFS's process (off). If this is not set, gd2raft's mover goes first where "
        "it can, and GlusterFS's process takes what is left of a remove-brick, if no client is "
        "connected or the start has accept-loss.",
    ),
    Option(
        name=DETECT_OVERWRITES,
        type="bool",
        default="off",
        help="Let a mount notice that another client has overwritten a file that the mount itself has "
        "written. This applies only to a volume with safe defaults.",
    ),
    Option(
        name=SYNC_NAMES,
        type="bool",
        default="off",
        help="Give the directories of bricks on ext4 the attribute D, so that a power cut does not "
        "undo renames and deletions. Safe defaults turn this on. Setting it to off removes the "
        "attribute, which makes them faster.",
    ),
    Option(
        name="user.isolate-hung-bricks",
        type="bool",
        default="off",
        help="Stop a brick whose disk hangs while all other copies are good, so that clients no "
        "longer wait for it.",
    ),
    Option(
        name="user.protect-open-files",
        type="bool",
        default="off",
        help="Count every open file as the harm open-files, and not only those that stay open for "
        "reading and writing. No standing consent accepts it.",
    ),
    Option(
        name="user.watch-speed",
        type="bool",
        default="on",
        help="Measure the bricks and links once a minute while the volume is in use, so that "
        "health can name a slow one.",
    ),
)
OWN_OPTIONS = {option.name: option for option in _ROWS}

_WAIVERS = (
    consent.VOLUME_OPTION,
    SYNC_NAMES,
    "user.await-comparison",
    "user.watch-speed",
)
"""Their defaults are their safest values."""
_ACCESS = (
    "auth.",
    "ssl.",
    "client.ssl",
    "server.ssl",
    "server.root-squash",
    "server.all-squash",
    "server.anon",
)
_SAFER_OFF = ("user.automatic-repair", "user.isolate-hung-bricks")


def register(options: Iterable[Option]) -> None:
    """Add the options of features while the daemon starts. Raises BadExtension."""
    for option in options:
        if not is_user_option(option.name) or option.name.startswith(f"{PREFIX}xlator."):
            raise BadExtension(f"the volume option {option.name} needs a name such as {PREFIX}NAME")
        if OWN_OPTIONS.setdefault(option.name, option) is not option:
            raise BadExtension(
                f"the volume option {option.name} is defined twice; rename one, or uninstall its "
                "package"
            )


def checked(name: str, value: str) -> str:
    """Return the value to store for any `user.*` option. Raises OptionRefused."""
    if (option := OWN_OPTIONS.get(name)) is None:
        known = (each.removeprefix(PREFIX) for each in OWN_OPTIONS)
        if near := closest(name.removeprefix(PREFIX), known, cutoff=SIMILARITY):
            raise OptionRefused(f"option {name} does not exist; did you mean {PREFIX}{near[0]}?")
        return value
    return validate(option, value, "distribute")


def is_on(options: Mapping[str, str], name: str) -> bool:
    """Return a switch. A value that was stored unchecked, and is neither, counts as the safer one."""
    value = truth(options.get(name, OWN_OPTIONS[name].default))
    return name not in _SAFER_OFF if value is None else value


def protections(options: Mapping[str, str]) -> set[str]:
    """Return the protections and the limits on access, which a reset of all options leaves alone."""
    own = (name for name in options if name in OWN_OPTIONS and name not in _WAIVERS)
    access = (name for name in options if name.startswith(_ACCESS))
    return {*own, *(name for name in access if _limits(name, options[name]))}


def _limits(name: str, value: str) -> bool:
    if name.endswith(("allow", "reject")):
        return value != "*" or name.endswith("reject")
    return truth(value) is not False or not name.endswith(("ssl", "squash"))
