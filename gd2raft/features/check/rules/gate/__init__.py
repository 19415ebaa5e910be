"""The gate through which every action of a repair passes.

The rules propose actions from whatever evidence they have. The gate looks only at what an action
would replace and at what would remain. It imports no rule and reads no proof, so a rule that is
wrong cannot lose a file.

`losses` judges one action within its set, and the rules may consult it to learn that a choice is
needed. `clearance` has the last word about all actions at a path, and `unasked` tells it which of
them the daemon may carry out on its own. A repair performs nothing that lacks a clearance.

An action passes these tests, in this order:

1. Every brick of its set is online (`clearance`). An offline brick may have the newest copy.
2. It is not one of the actions that no choice can make safe (`losses._refusal`), such as the removal
   of a directory whose contents were never listed.
3. It gives nothing up, or an administrator has chosen it (`losses._cost`). A majority is not enough,
   because one power cut can shorten or zero several copies in the same way.
4. Unless it was chosen, it does not overwrite a copy from bricks that have all crashed or are still
   being filled (`losses._is_unwitnessed`). They may agree only because they lost the same change.
5. It passes tests 2 to 4 after the other actions at its path too (`clearance._objection`). Otherwise
   two removals could each rely on the copy that the other one removes.

An automatic repair must also pass `unasked`. The evidence can change while a plan waits, so
`repairer.py` runs the gate again under the lock that keeps clients from changing the file.

A `position` counts the bricks of one set, and a `brick` those of the whole volume.
"""
