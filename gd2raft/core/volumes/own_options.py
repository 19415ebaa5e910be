"""Describes the volume options that gd2raft has in addition to GlusterFS's.

They are named `user.*`, which glusterd stores without reading, so a volume that has them can return
to glusterd. This table serves only `gd2 volume set help` and the dashboard. The code that obeys an
option also reads and checks its value.
"""

from gd2raft.core.volumes.options import Option

OWN_OPTIONS = (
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
        "it can, and GlusterFS's process takes what is left of a remove-brick.",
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
        help="Refuse a command that would endanger open files, unless a person confirms it. Set "
        "this on every volume that holds a database.",
    ),
    Option(
        name="user.watch-speed",
        type="bool",
        default="on",
        help="Measure the bricks and links once a minute while the volume is in use, so that "
        "health can name a slow one.",
    ),
)
