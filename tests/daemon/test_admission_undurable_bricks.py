"""A command warns that an older volume's new brick on ext4 is slower than the one it replaces."""

import asyncio

import pytest
from shapes_kit import Initiator, replaced, shaped

from gd2raft.core.guards.effects import BricksChanged
from gd2raft.core.options.protections import SYNC_NAMES
from gd2raft.daemon.admission import undurable_bricks
from gd2raft.devices.durable_names import Disk

pytestmark = pytest.mark.fast


@pytest.mark.parametrize(
    ("fields", "fstype", "is_told"),
    [
        ({}, "ext4", True),
        ({}, "xfs", False),
        ({"safe_defaults": True}, "ext4", False),
        ({"options": {SYNC_NAMES: "off"}}, "ext4", False),
    ],
)
def test_only_a_protection_that_nobody_has_chosen_is_mentioned(fields, fstype, is_told):
    disk = Disk("/", fstype, is_root=False, loses_names=fstype == "ext4")
    initiator = Initiator([], {7: disk})
    before = shaped(**fields)
    after = replaced(before)
    effect = BricksChanged(before, after, (list(after.bricks())[2],))
    found = asyncio.run(undurable_bricks.RULE.check(initiator, effect, None))
    assert [f"{SYNC_NAMES} off`" in text for text in found] == [True] * is_told
