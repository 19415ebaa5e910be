"""Real daemons, bricks and mounts for end-to-end tests.

The kit must not import gd2raft's modules. It drives the programs as users do.
"""
