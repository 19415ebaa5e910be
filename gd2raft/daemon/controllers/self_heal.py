"""Runs healing/controller.py for each brick of this peer that has work for self-heal."""

from gd2raft.extension.controller import Key, KeyedController
from gd2raft.feature_context import FeatureContext
from gd2raft.healing.controller import NAME, Healing
from gd2raft.observe.bricks.local_watch import LocalWatch


def controller(context: FeatureContext, local: LocalWatch) -> KeyedController:
    """Return the controller. It follows the disks, so `local` wakes it instead of the state."""
    healing = Healing(context, local)
    local.on_look = lambda: context.wake(NAME)
    return KeyedController(
        name=NAME,
        keys=lambda _, name: [Key(name, path) for path in healing.unhealed(name)],
        reconcile=lambda _, key: healing.reconcile(key.subject, key.part),
        subjects=lambda _: [volume.name for volume, _, _ in local.unhealed()],
        forget=lambda _, key: healing.forget(key.part),
    )
