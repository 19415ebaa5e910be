"""`./dev bench admin`: a random administrator finds the faults between features.

`draws` invents events from the pool's state, and `administrator` carries them out on the `servers`
while `contents` keeps writing. `outcomes`, `inspection` and `ending` have the checks. A `session`
is one run, and `trace` stores its events and cuts them down.
"""
