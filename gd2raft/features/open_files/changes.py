"""Changes the stored list of a volume's endangered files."""

import time
from collections.abc import Callable

from msgspec.structs import replace

from gd2raft.core import model, plan
from gd2raft.core.kv import ABSENT, Expect
from gd2raft.core.volumes.open_files import OpenFiles
from gd2raft.feature_context import FeatureContext
from gd2raft.features.open_files.records import PREFIX, Endangered

COMMIT_S, ATTEMPTS = 10.0, 5


async def update(
    context: FeatureContext, volume: str, change: Callable[[OpenFiles], OpenFiles]
) -> bool:
    """Change a volume's list, which all of its peers share. Return False if others kept winning."""
    key = PREFIX + volume
    for _ in range(ATTEMPTS):
        view = context.view()
        item = view.reader.get(key)
        old = model.read(view.reader, key, Endangered)
        old = old or Endangered(volume=volume, since=time.time(), open=OpenFiles())
        if (files := change(old.open)) == old.open:
            return True
        made = plan.put(view, key, replace(old, open=files)) if files.files else plan.delete(key)
        commit = plan.make_commit(
            view.reader, (Expect(key, item.modified if item else ABSENT),), (made,)
        )
        if (await context.store.commit(commit, timeout_s=COMMIT_S)).outcome == "done":
            return True
        await context.store.linearizable(timeout_s=COMMIT_S)
    return False
