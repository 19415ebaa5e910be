"""The rules by which bricks are compared and repaired. Nothing here does I/O.

`evidence` describes what the bricks hold under one path. `judge` turns that evidence
and an administrator's choice into `verdicts`. It asks one question after the other: where a
directory belongs (`directories`), which file the name stands for (`names`), which copies have the
right `data` and `attributes`, and how the name is spread over the sets (`distribution`). The rules
only propose actions, and the `gate` decides which of them may run. A check stores the
results as `sites`, from which `plan` selects and orders the actions of a repair. `coverage` keeps
the repair within that plan.
"""
