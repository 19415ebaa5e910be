"""The gate through which every action of a repair passes.

The rules propose actions from whatever evidence they have. The gate looks only at what an action
would replace and at what would remain. It imports no rule and reads no proof, so a rule that is
wrong cannot lose a file.

`losses` judges one action within its set, and the rules may consult it to learn that a choice is
needed. `clearance` has the last word about all actions at a path, and `unasked` tells it which of
them the daemon may carry out on its own. A repair performs nothing that lacks a clearance.
"""
