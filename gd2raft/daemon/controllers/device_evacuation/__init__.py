"""Moves bricks off failed devices and drained peers with replace-brick, on the leader.

All progress is in the state, so a new leader continues the work. A device is `failed`, a new brick
is `filling` until self-heal has finished, and the old brick's space is kept until the new one
has also been compared with the rest of its set.

Dead bricks go first. A working brick moves only while the rest of its set is online and complete,
and each peer fills only a few bricks at once (core/storage/evacuation.py). If a brick cannot be
moved yet, the reason is stored in the device's note and the move is retried. Even a dead brick
waits while its move would endanger open files. A lost device is removed once it has no bricks,
because nothing can be cleaned up on its disk.

The bricks of a drained peer move in the same way, including those in directories if the drain names
a new peer. They are not in danger, so a working one also waits while its move has a warning, and for
a suitable zone (core/storage/drains.py). The reason is stored as the brick's hold. The same applies
to the bricks of a volume that is ordered to move to other devices (core/storage/volume_moves.py).
"""
