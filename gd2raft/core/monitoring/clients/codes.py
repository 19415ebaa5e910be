"""The health codes for the machines that may mount volumes."""

from gd2raft.core.findings import Code, Severity

CLIENT_REFUSED = Code(
    "CLIENT_REFUSED",
    Severity.INFO,
    "In the last hour, a machine tried to mount a volume that does not admit it. A mount on a peer "
    "that uses another peer as its server is refused too.",
    "`gd2 client list` shows each machine with the command that admits it. Mount again afterwards. "
    "On a peer, mount from `localhost` as root instead.",
    "gd2 client list",
    on_request=True,
)
POOL_OPEN = Code(
    "POOL_OPEN",
    Severity.WARNING,
    "The pool was upgraded, taken over or restored from an older export, so it lacks the closed "
    "settings of a [new pool](../operate/clients.md). Any machine can mount a volume that has no `auth.allow`, or the API "
    "accepts plain HTTP or serves its metrics without a token.",
    "Run the commands that the finding shows. They admit every address that is in use, and "
    "close the pool for the rest (see /usr/share/doc/gd2raft/docs/operate/clients.md). To keep the "
    "pool open, run `gd2 health mute POOL_OPEN`.",
    "gd2 client list",
    is_inherited=True,
    on_request=True,
)
