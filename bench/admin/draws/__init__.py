"""Invents commands whose arguments fit the pool's state.

Each module has the draws for one subject, and `coverage` accounts for every command of `gd2`. A
draw returns one command, or the few that the manual gives as one procedure. It need not be sure
that they are accepted, because refusals are checked too.
"""
