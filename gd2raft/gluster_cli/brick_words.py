"""glusterd's error messages for refusals whose wording depends on a brick or a brick count.

REST has already refused the request. Each function returns glusterd's message, or "" if glusterd
has none for that case.
"""

from gd2raft.core.plan import CommandError
from gd2raft.gluster_cli.call import GlusterCall

OVERRIDE = "'force' at the end of the command if you want to override this behavior."
HAS_ARBITER = "Increasing replica count for arbiter volumes is not supported."
OF_PATH = {
    "mount-point": "The brick {host}:{path} is a mount point. "
    "Please create a sub-directory under the mount point and use that as the brick directory. "
    f"Or use {OVERRIDE}",
    "root-partition": "The brick {host}:{path} is being created "
    "in the root partition. It is recommended that you don't use the system's root partition for "
    f"storage backend. Or use {OVERRIDE}",
    "not-a-directory": "The provided path {path} which is already present, is not a directory",
    "no-parent": "Failed to create brick directory for brick "
    "{host}:{path}. Reason : No such file or directory ",
    "in-use": "{path} is already part of a volume",
    "in-use-not-empty": "{path} is already part of a volume",
    "parent-in-use": "parent directory {path} is already part of a volume",
}
"""Maps the reason why a brick's peer has rejected a path to glusterd's message."""


def named(call: GlusterCall) -> list[tuple[str, str]]:
    """Return the host and path of each brick that the command adds or removes."""
    keys = ("bricks", "ta-brick", "dst-brick")
    texts = [call.values.get(key, "") for key in keys]
    while text := call.values.get(f"brick{len(texts) - len(keys) + 1}"):
        texts.append(text)
    return [place(brick) for text in texts for brick in text.split()]


def place(brick: str) -> tuple[str, str]:
    """Split a brick into host and path, removing double and trailing slashes as the store does.

    >>> place("node1:/bricks//b/")
    ('node1', '/bricks/b')
    """
    host, _, path = brick.partition(":/")
    return host, "/" + "/".join(filter(None, path.split("/")))


def is_here(call: GlusterCall, host: str) -> bool:
    return any(peer.id == call.api.peer_id for peer in call.view().find_peers(host))


def staged_on(call: GlusterCall, host: str, words: str) -> str:
    """Add the prefix that glusterd uses when the refusal comes from another peer."""
    if is_here(call, host):
        return words
    if call.values.get("cmd-str", "").startswith("volume create"):
        return f"Staging failed on {host}. Error: {words}"
    return f"Pre Validation failed on {host}. {words}"


def _path_fault(error: CommandError) -> tuple[str, str]:
    """Return why a brick's peer has rejected a path, and that path."""
    return error.fields.get("kind", ""), error.fields.get("brick-path", "")


def bad_path(call: GlusterCall, error: CommandError) -> str:
    host = error.fields.get("peer", "")
    kind, path = _path_fault(error)
    return (
        staged_on(call, host, OF_PATH[kind].format(host=host, path=path)) if kind in OF_PATH else ""
    )


def still_running(call: GlusterCall, _error: CommandError) -> str:
    use = "Please use gluster volume reset-brick <volname> <dst-brick> start."
    return staged_on(call, named(call)[0][0], f"Source brick must be stopped. {use}")


def not_emptied(call: GlusterCall, error: CommandError) -> str:
    if _path_fault(error)[0] not in ("not-empty", "in-use-not-empty"):
        return bad_path(call, error)
    words = (
        "Brick not available.It may be containing or be contained by an existing brick."
        "Use 'force' option to override this."
    )
    return staged_on(call, named(call)[0][0], words)


def unknown_host(call: GlusterCall, _error: CommandError) -> str:
    hosts = [host for host, _ in named(call) if not call.view().find_peers(host)]
    return f"Host {hosts[0]} is not in 'Peer in Cluster' state" if hosts else ""


def taken(call: GlusterCall, _error: CommandError) -> str:
    """Report the first brick that equals, contains or lies inside an existing brick."""
    view = call.view()
    for host, path in named(call):
        if any(view.bricks_near(peer.id, path.rstrip("/")) for peer in view.find_peers(host)):
            words = "not available. Brick may be containing or be contained by an existing brick."
            return staged_on(call, host, f"Brick: {host}:{path} {words}")
    return ""


def offline(call: GlusterCall, _error: CommandError) -> str:
    view, online = call.view(), call.api.online()
    for host, path in named(call):
        if any(peer.id not in online for peer in view.find_peers(host)):
            if "brick1" in call.values:
                return f"Host node of the brick {host}:{path} is down"
            return f"Host {host} not connected"
    return ""


def not_of_volume(call: GlusterCall, error: CommandError) -> str:
    """Report a brick that is not in the volume. Like glusterd, check the brick count first."""
    if words := count_to_remove(call, error):
        return words
    view, name = call.view(), call.text("volname")
    volume = view.volume(name)
    have = {(b.peer_id, b.path) for s in volume.subvols for b in s.bricks} if volume else set()
    for host, path in named(call):
        if (owner := view.find_owner(host)) is None or (owner.id, path) not in have:
            return f"Incorrect brick {host}:{path} for volume {name}"
    return ""


def same_peer(call: GlusterCall, _error: CommandError) -> str:
    volume = call.view().volume(call.text("volname"))
    dispersed = call.number("disperse-count") or (volume and volume.kind == "disperse")
    return (
        f"Multiple bricks of a {'disperse' if dispersed else 'replicate'} volume are present on "
        "the same server. This setup is not optimal. Bricks should be on different nodes to have "
        f"best fault tolerant configuration. Use {OVERRIDE} "
    )


def count_to_add(call: GlusterCall, _error: CommandError) -> str:
    if (volume := call.view().volume(call.text("volname"))) is None:
        return ""
    count, wanted = call.number("count"), call.number("replica-count")
    size = volume.set_size
    sets = sum(len(subvol.bricks) for subvol in volume.subvols) // size
    if wanted and volume.kind == "disperse":
        return f"Volume {volume.name} cannot be converted from dispersed to replicated-dispersed"
    if wanted in (0, size) and count % size:
        return f"Incorrect number of bricks supplied {count} with count {size}"
    if 0 < wanted < size:
        return f"Incorrect replica count ({wanted}) supplied. Volume already has ({size})"
    if wanted > size and count != sets * (wanted - size):
        return f"Incorrect number of bricks ({count}) supplied for replica count ({wanted})."
    if wanted > size and volume.subvols[0].arbiter_count:
        return HAS_ARBITER
    return ""


def count_to_remove(call: GlusterCall, error: CommandError) -> str:
    if (volume := call.view().volume(call.text("volname"))) is None:
        return ""
    count, wanted = call.number("count"), call.number("replica-count")
    size, sets, name = volume.set_size, len(volume.subvols), volume.name
    kind = "replica" if volume.kind == "replicate" else volume.kind
    if wanted and volume.kind != "replicate":
        return f"replica count ({wanted}) option given for non replicate volume {name}"
    if wanted > size:
        return (
            f"given replica count ({wanted}) option is more than volume {name}'s "
            f"replica count ({size})"
        )
    if wanted == size and count % size:
        return (
            f"number of bricks provided ({count}) is not valid. need at least {size} (or {size}xN)"
        )
    if 0 < wanted < size:
        least = sets * (size - wanted)
        words = f"need {least}(xN) bricks for reducing replica count of the volume"
        if count % least:
            return f"{words} from {size} to {wanted}"
        if error.fields.get("kind") == "arbiter-stays":
            return (
                "Remove arbiter brick(s) only when converting from arbiter to replica 2 subvolume."
            )
        uneven = f"Remove exactly {size - wanted} brick(s) from each subvolume."
        return uneven if error.code == "bad-layout" else ""
    if not wanted and sets == 1 and volume.kind == "replicate":
        return (
            "Removing bricks from replicate configuration is not allowed without reducing "
            "replica count explicitly."
        )
    if count % size:
        return f"Remove brick incorrect brick count of {count} for {kind} {size}"
    return f"Bricks not from same subvol for {kind}" if error.code == "bad-layout" else ""
