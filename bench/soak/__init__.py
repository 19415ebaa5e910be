"""Keeps a pool busy for a long time, and checks that it loses no data and does not grow.

`rounds` and `background` use the pool, `samples` measures it, and `growth` compares the samples.
The pool, the workload and the judge are those of the integrity benchmark.
"""
