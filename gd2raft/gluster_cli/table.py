"""The table that maps each RPC procedure of `gluster` to its handler.

A handler translates the request's dict into REST requests and returns the dict that `gluster`
prints.
"""

from collections.abc import Mapping
from functools import partial

from gd2raft.gluster_cli import (
    get_state,
    heal,
    missing,
    options,
    peers,
    profile,
    rebalance,
    status,
    system,
    upkeep,
    volume_changes,
    volume_info,
)
from gd2raft.gluster_cli.procedure import Procedure

PROCEDURES: Mapping[int | str, Procedure] = {
    1: Procedure(peers.probe, changes=True, echo=False),
    2: Procedure(peers.detach, changes=True, echo=False),
    3: Procedure(peers.peer_list, for_all=True, echo=False),
    4: Procedure(volume_changes.create, changes=True),
    5: Procedure(volume_info.volume_info, for_all=True, echo=False),
    7: Procedure(volume_changes.delete, changes=True),
    8: Procedure(volume_changes.start, changes=True),
    9: Procedure(volume_changes.stop, changes=True),
    11: Procedure(rebalance.rebalance, changes=True),
    12: Procedure(options.set_options, changes=True),
    13: Procedure(volume_changes.add_brick, changes=True),
    14: Procedure(volume_changes.remove_brick, changes=True),
    15: Procedure(volume_changes.replace_brick, changes=True),
    16: Procedure(upkeep.log_rotate),
    19: Procedure(upkeep.sync),
    20: Procedure(options.reset_options, changes=True),
    21: Procedure(system.fsm_log, echo=False),
    23: Procedure(profile.profile, changes=True, refusal_values={"count": "0"}),
    26: Procedure(system.getwd, for_all=True),
    27: Procedure(status.volume_status, for_all=True),
    31: Procedure(heal.heal, changes=True),
    32: Procedure(upkeep.statedump),
    33: Procedure(volume_info.volume_list, for_all=True, echo=False),
    34: Procedure(upkeep.clear_locks),
    36: Procedure(system.uuid_get, for_all=True, echo=False),
    40: Procedure(volume_changes.barrier, changes=True),
    41: Procedure(options.get_options),
    46: Procedure(get_state.get_state),
    47: Procedure(volume_changes.reset_brick, changes=True),
}

PLACEHOLDERS: dict[int | str, Procedure] = {
    42: Procedure(partial(missing.refused, "NFS-Ganesha is")),
}
"""Procedures that only refuse. A feature may replace them."""
