"""Replace a peer's log with the state of another history of the same pool.

A log snapshot of that history is first stored as the file ADOPTED. That single write decides. The
next RaftStore.open() then replaces the log, and repeats the work if a crash interrupted it.
"""

import random

import msgspec

from gd2raft.store.raft import snapshot, wal
from gd2raft.store.raft.disk import Disk
from gd2raft.store.raft.log import Config, HardState, Log
from gd2raft.store.raft.storage import SNAPSHOT, WAL

ADOPTED = "raft.adopted"


async def stage(disk: Disk, data: bytes, founder: str, rng: random.Random) -> None:
    """Archive the current log and store the log snapshot. Raises OSError or DiskFull.

    A learner's state names no voter until the voters change for the first time. Until then, the
    pool's founder is the only voter. `founder` is its id if it is this peer, and "" otherwise.
    """
    meta, frozen = await disk.compute(lambda: snapshot.decode("from a peer", data))
    if founder and not meta.config.voters:
        meta = msgspec.structs.replace(meta, config=Config(0, (founder,)))
    await disk.archive([WAL, SNAPSHOT], f"left-{rng.randbytes(4).hex()}")
    await disk.replace(ADOPTED, snapshot.encode(meta, frozen))


async def finish(disk: Disk, peer: str, rng: random.Random) -> None:
    """Replace the log if a log snapshot was staged. The peer keeps its term and its vote."""
    if (data := await disk.read_later(ADOPTED)) is None:
        return
    meta, _ = snapshot.decode(disk.path(ADOPTED), data)
    old, header, _, _ = wal.recover(disk.path(WAL), await disk.read_later(WAL) or b"", peer)
    hard = old.hard if old.hard.term >= meta.term else HardState(meta.term, "")
    identity = wal.Identity(header.pool, peer, header.format)
    log = Log(meta.index, meta.term, meta.config, hard)
    await disk.replace(SNAPSHOT, [data])
    await disk.replace(WAL, [wal.encode_file(identity, rng.randbytes(8), log)[0]])
    await disk.remove(ADOPTED)
