"""Removes the progress of a volume's refills together with the volume."""

from msgspec.structs import replace

from gd2raft.core import plan
from gd2raft.core.copies.refills import PROGRESS
from gd2raft.core.plan import Plan, Request, View


def delete_volume(view: View, request: Request, planned: Plan) -> Plan:
    if view.reader.get(key := PROGRESS + planned.result["volume"]) is None:
        return planned
    return replace(planned, changes=(*planned.changes, plan.delete(key)))
