"""A brick that is trusted while the start check waits for its witness starts at once."""

import asyncio
import os
import uuid
from pathlib import Path
from types import SimpleNamespace

import msgspec
import pytest
from memory_store import MemoryStore

from gd2raft.core import model
from gd2raft.core.kv import Commit, Put
from gd2raft.core.restored_bricks import generations
from gd2raft.core.restored_bricks.generations import Memory, Stamp
from gd2raft.core.volumes.brick_layout import STAMP
from gd2raft.gluster.restored_bricks import stamp_file
from gd2raft.gluster.restored_bricks.exchange import Exchange, Report, Reports
from gd2raft.gluster.restored_bricks.start_check import STALE, StartCheck
from gd2raft.process.specs import ProcessStatus, Refusal
from gd2raft.queries.kind import Answered

pytestmark = pytest.mark.root

VOLUME_ID = uuid.UUID(int=1)
BACKUP = Stamp(brick="a").started("run", 0).advanced(at=1, source=False, port=0)
LATEST = BACKUP.advanced(at=2, source=False, port=0).own
NEWER = Reports([Report("v", Stamp(brick="b", seen={"a": LATEST}), running=False)])
ANSWERS = {"silent": Answered(error="down"), "newer": Answered(value=msgspec.to_builtins(NEWER))}


def restored_brick(state: Path) -> model.Brick:
    path = state / "brick"
    (path / STAMP).parent.mkdir(parents=True)
    os.setxattr(path, "trusted.glusterfs.volume-id", VOLUME_ID.bytes)
    stamp_file.write(str(path), BACKUP)
    stamp_file.remember(state, "a", Memory(last=LATEST))
    return model.Brick(id="a", peer_id="a", path=str(path), index=0)


async def store_volume(store: MemoryStore, *bricks: model.Brick) -> None:
    subvol = model.Subvolume(type=model.SubvolumeType.REPLICATE, bricks=bricks, replica_count=2)
    volume = model.Volume(
        id=str(VOLUME_ID),
        name="v",
        state=model.VolumeState.STARTED,
        username="",
        password="",
        subvols=(subvol,),
    )
    records = {
        model.volume_key("v"): volume,
        model.brick_key("a", bricks[0].path): model.BrickClaim(volume="v", brick="a"),
    }
    puts = tuple(Put(key, model.dump(record)) for key, record in records.items())
    await store.commit(Commit(put=puts), timeout_s=1)


@pytest.mark.parametrize("witness", ANSWERS)
@pytest.mark.parametrize("asker", ["start", "health"])
def test_a_hearing_that_began_before_the_trust_does_not_hold_the_brick(tmp_path, witness, asker):
    brick, other = restored_brick(tmp_path), model.Brick(id="b", peer_id="b", path="/b", index=1)

    async def scenario():
        store, withdrawn = MemoryStore(), []
        await store_volume(store, brick, other)
        context = SimpleNamespace(
            peer_id="a",
            state_dir=tmp_path,
            instance=lambda factory: factory(context),
            view=lambda: model.View(store),
            online=lambda: frozenset("ab"),
            processes=SimpleNamespace(
                status=lambda key: ProcessStatus(key=key),
                withdraw=withdrawn.append,
                port_of=lambda key: 0,
            ),
        )

        async def stay_silent(*_):
            return ANSWERS["silent"]

        async def trust_and_answer(*_):
            await store_volume(store, generations.rewritten(brick), generations.left_behind(other))
            assert not start_check.holds(brick.path)
            return ANSWERS[witness]

        start_check = StartCheck(context)
        try:
            start_check.exchange = Exchange(start_check.bricks, stay_silent)
            with pytest.raises(Refusal, match=STALE):
                await start_check.admit(brick.path)

            start_check.exchange = Exchange(start_check.bricks, trust_and_answer)
            if asker == "start":
                await start_check.admit(brick.path)
            else:
                assert not await start_check.is_stale(context.view().volume("v"), brick)
            assert not start_check.holds(brick.path) and not withdrawn
        finally:
            await start_check.bricks.close()

    asyncio.run(scenario())
