"""The hidden names that self-heal leaves on a brick do not wait for its next periodic pass."""

import os
import uuid

import pytest
from kit import stale_copies
from kit.pool import MakePool

from bench.rig.waiting import until
from gd2raft.core.volumes.brick_layout import HEAL_DIRECTORY, handle_of

pytestmark = pytest.mark.real


def test_a_hidden_name_is_removed_and_the_file_is_not(make_pool: MakePool) -> None:
    pool = make_pool(2).start().form()
    root, brick = stale_copies.filled(pool, "v", {}, replica=2), pool[0].brick_directory("v")
    until(lambda: any(brick.glob(f"{HEAL_DIRECTORY}*")), "self-heal has made its first pass")
    (hidden,) = brick.glob(f"{HEAL_DIRECTORY}*")
    for name in ("kept", "also kept", "deleted"):
        (root / name).write_text(name)
        gfid = str(uuid.UUID(bytes=os.getxattr(brick / name, "trusted.gfid")))
        (hidden / gfid).hardlink_to(brick / name)
        if name == "deleted":
            (root / name).unlink()
        until(lambda: not any(hidden.iterdir()), "the hidden name is gone", 60.0)
    assert not (brick / handle_of(gfid)).exists()
    assert (brick / "kept").read_text() == (pool.mount("v").path / "kept").read_text() == "kept"
