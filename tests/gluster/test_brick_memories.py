"""A peer remembers the generations of its present bricks, and of no others."""

import asyncio
from types import SimpleNamespace

import pytest
from stamps_kit import Machine

from gd2raft.core.restored_bricks.generations import Memory
from gd2raft.daemon.controllers.restored_bricks import publication
from gd2raft.gluster.restored_bricks import stamp_file
from gd2raft.gluster.restored_bricks.local_brick import LocalBricks
from gd2raft.gluster.restored_bricks.start_check import StartCheck


@pytest.fixture
def machine(tmp_path, monkeypatch):
    machine = Machine(tmp_path, monkeypatch)
    start_check = SimpleNamespace(bricks=LocalBricks(machine))
    machine.instance = lambda kind: start_check
    (machine.state_dir / stamp_file.MEMORIES).mkdir(parents=True)
    return machine


def remembered(machine):
    machine.instance(StartCheck).bricks._memory_thread.shutdown()
    return [path.name for path in (machine.state_dir / stamp_file.MEMORIES).iterdir()]


def test_a_brick_that_left_while_the_daemon_was_stopped_is_forgotten(machine):
    stamp_file.remember(machine.state_dir, "gone", Memory())
    asyncio.run(publication.reconcile(machine))
    assert remembered(machine) == []


def test_a_late_write_does_not_bring_a_forgotten_brick_back(machine):
    bricks = machine.instance(StartCheck).bricks
    volume = machine.view().volume("v")
    staying, leaving, *_ = (bricks.of(volume, brick) for brick in volume.bricks())
    bricks.keep_only({staying.brick.id})
    staying.forget_directory()
    leaving.forget_directory()
    assert remembered(machine) == [staying.brick.id]
