"""Identifies the shared storage volume, which only peers may mount.

As under glusterd, the name alone decides. The volume's bricks admit only clients that present its
internal password, and only root on a peer receives a volfile that contains the password.
"""

NAME = "gluster_shared_storage"
BRICK_DIRECTORY = "ss_brick"
"""Its brick on each peer, which is the only brick inside glusterd's working directory."""
REKEY_COMMAND = f"gd2 volume rekey {NAME} force"
"""Changes the password and replaces the daemon's mounts, which lose their locks."""
LOCK_DIRECTORY = "ctdb"
"""It does not exist below the bare mount point, so CTDB can never lock a local file."""
CLUSTER_LOCK = f"/{LOCK_DIRECTORY}/lock"
"""The file that CTDB's leader locks while the pool has shares."""


def is_for_peers_only(volume_name: str) -> bool:
    return volume_name == NAME
