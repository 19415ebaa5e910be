"""Publishes the brick lists on this peer's bricks that are later than the restored pool's state."""

from gd2raft.core import model
from gd2raft.core.kv import ABSENT, Commit, Expect, Put
from gd2raft.core.restored_bricks import brick_lists
from gd2raft.core.restored_bricks.brick_lists import Discovery
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.restored_bricks.start_check import StartCheck

NAME = "record of later brick lists"
COMMIT_S = 5.0


async def reconcile(context: FeatureContext) -> None:
    if not brick_lists.restored_at(context.view()):
        return
    for local in list(context.instance(StartCheck).bricks.known.values()):
        view, found = context.view(), local.brick_list
        volume = view.volume(local.volume.name) if found else None
        if found is None or volume is None or not brick_lists.is_news(view, volume, found):
            continue
        key = brick_lists.key_of(volume)
        item = view.reader.get(key)
        # If another peer has just published its list, that change calls this function again.
        unchanged = Expect(key, item.modified if item else ABSENT)
        put = Put(key, model.dump(Discovery(name=volume.name, found=found)))
        await context.store.commit(Commit((unchanged,), (put,)), timeout_s=COMMIT_S)


CONTROLLER = Controller(name=NAME, reconcile=reconcile, watches=(brick_lists.BRICK_LISTS,))
