"""What a peer reports about the process and the file system of one of its bricks."""

import msgspec


class SizeInfo(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """Sizes in bytes."""

    capacity: int = 0
    used: int = 0
    free: int = 0


class BrickFacts(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The status of a brick, as reported by its peer.

    The defaults describe a brick whose peer is unreachable, which is treated as offline. `error`
    explains why a brick is offline.
    """

    online: bool = False
    pid: int = 0
    port: int = 0
    fs_type: str = ""
    mount_opts: str = ""
    device: str = ""
    size: SizeInfo = SizeInfo()
    error: str = ""
    inodes: int = 0
    inodes_free: int = 0
    block_size: int = 0
