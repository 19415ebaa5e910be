"""The steps of the quota commands and their arguments."""

from gd2raft.core.plan import Arguments, StepKind


class SetLimit(Arguments, frozen=True, kw_only=True):
    """Set a quota limit on a directory through a mount, or remove the limit if `value` is empty.

    `name` is limit-set (bytes) or limit-objects. `value` is in the quota xlator's format, in hex.
    `gone` means that the directory has been deleted and is expected not to exist.
    """

    volume: str
    gfid: str
    path: str
    name: str
    value: str = ""
    gone: bool = False


class LimitRoot(Arguments, frozen=True, kw_only=True):
    """Apply the quota limits of the volume's root to the root of a new brick.

    `attributes` maps the names of extended attributes to their values in hex.
    """

    volume: str
    path: str
    attributes: dict[str, str]


SET_LIMIT = StepKind(
    "quota.limit",
    SetLimit,
    undoable=True,
    timeout_s=50,
    left="directory {path} of volume {volume} may already have the new quota limit",
)
LIMIT_ROOT = StepKind(
    "quota.root",
    LimitRoot,
    timeout_s=30,
    missed="the quota limits of the volume's root were not applied to brick {path}",
)
