"""Planned work on a peer: `ok-to-stop`, maintenance mode, and the guard on commands that take a
brick away.

survey.py collects the state of bricks from their peers. verdict.py judges it with the availability
model, and commands.py stores the result in `Peer.maintenance`. The daemon follows that record: the
autopilot hands over leadership, the reconciler stops the peer's processes, and health silences the
expected findings. After the work, healing.py drives self-heal and removes the record.
zone_commands.py stores the record for all peers of a zone at once.

isolation.py and hung_bricks.py apply the same judgement to a brick that hangs.
"""
