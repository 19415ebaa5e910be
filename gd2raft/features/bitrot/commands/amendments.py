"""What bitrot adds to the plans of other commands."""

from gd2raft.commands import lookup
from gd2raft.commands.volume_reset import VolumeReset
from gd2raft.core.amend import planned_volume, with_planned_options
from gd2raft.core.plan import Plan, View
from gd2raft.features.bitrot.commands import common as bitrot


def reset_scrub_state(view: View, request: VolumeReset, plan: Plan) -> Plan:
    """Reset the scrubber's state together with features.bitrot, as glusterd does."""
    volume = lookup.volume(view, request.volume)
    options = planned_volume(plan, volume.name).options
    if bitrot.ON not in volume.options or bitrot.ON in options:
        return plan
    options.pop(bitrot.SCRUB, None)
    return with_planned_options(plan, volume.name, options)
