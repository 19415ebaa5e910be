"""Refuses `gd2 takeover undo` while the pool has sessions that glusterd cannot run."""

from collections.abc import Iterator

from gd2raft.commands.takeover_back import TakeoverBack
from gd2raft.core import model
from gd2raft.core.plan import Plan, Refused, View
from gd2raft.features.georep import records


def against_going_back(view: model.View) -> Iterator[str]:
    """Yield what glusterd could not continue after `gd2 takeover undo`, and how to remove it."""
    for session in records.sessions(view):
        if session.invited:
            name = f"{session.volume} {session.target}"
            yield f"session {name} was created from a token (stop it, then gd2 georep delete {name})"
    for each in records.secondaries(view):
        yield f"volume {each.volume} is an invited secondary (gd2 georep revoke {each.volume})"


def refuse_going_back(view: View, request: TakeoverBack, plan: Plan) -> Plan:
    if obstacles := list(against_going_back(view)):
        raise Refused(
            f"the cluster cannot return to glusterd: {'; '.join(obstacles)}",
            hint="glusterd continues only the sessions that `gluster volume geo-replication` creates",
            code="geo-replication",
        )
    return plan
