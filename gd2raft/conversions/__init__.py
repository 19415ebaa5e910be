"""Converts the state that earlier releases have stored, so that other code reads only today's form.

    stored_state    The commits that convert records and raise the pool to the oldest supported level.
    clone_steps     Unfinished transactions and undos that name the clone steps of 0.6.0 and earlier.
    conditions      Health conditions of 0.8.0 and earlier, whose details are only in their text.
    old_records     Lists the records for those two.
    after_upgrade   Checks that look once for damage that releases up to 1.3.0 did without a mark.
    missed_copies   Snapshots and clones that a takeover by those releases has left out.
    controllers     Lists those two for the daemon.

The first four are pure functions from records to changes, which peers/old_pool.py commits. The next
two are controllers, because they take long or read a peer's disks. The Raft log is never rewritten,
because peers compare their histories. Bricks can return years later, so their old formats are read
by the code that owns them.

The package `migration` is unrelated. It moves files between bricks.
"""
