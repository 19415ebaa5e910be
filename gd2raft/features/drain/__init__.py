"""Retiring peers, living or dead: `peer drain` and `peer detach zone`.

commands.py stores the order in `Peer.drain`, and the evacuation moves the bricks
(daemon/controllers/device_evacuation/). forecast.py predicts what it will do, preview.py tries
those moves, and progress.py reads from the state what it has done. Both take the things that stay from stays.py, and the
commands that move those from advice.py. zone_detach.py removes the empty peers of a zone.
"""
