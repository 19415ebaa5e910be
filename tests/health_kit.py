"""Runs health checks on a state without a daemon."""

from gd2raft.core.monitoring.observations import ObservedView, PoolObservation


def run_checks(checks, view, **seen):
    """Return the findings of a pool that is well, apart from `seen`. An error is not isolated."""
    online = {peer.id for peer in view.peers()}
    well = {"quorum": True, "leader": "leader", "voters": 3, "online": online}
    observed = ObservedView(view, PoolObservation(**well | seen))
    return [finding for check in checks for finding in check.run(observed)]
