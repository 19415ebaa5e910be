"""The admission entries of the built-in commands and the built-in rules, in the order in which they run."""

from collections.abc import Iterable

from gd2raft.commands import lookup
from gd2raft.commands.volume_create import VolumeCreate
from gd2raft.config import Config
from gd2raft.daemon.admission import (
    applied_options,
    client_compatibility,
    command_warnings,
    data_fit,
    free_space,
    graph_switch,
    last_copies,
    return_to_glusterd,
    trash,
    two_copies,
    undurable_bricks,
    unmounted,
    volume_options,
    volume_remarks,
    zone_overlaps,
)
from gd2raft.daemon.admission.client_access import ClientAccess
from gd2raft.daemon.admission.connectivity import Connectivity
from gd2raft.daemon.admission.cut_off_clients import CutOffClients
from gd2raft.daemon.admission.peer_lookup import PeerLookup
from gd2raft.daemon.admission.replica_reachability import NewCopies
from gd2raft.daemon.monitoring.network_checks import NetworkChecks
from gd2raft.extension.admission import Admission
from gd2raft.extension.rule import Rule
from gd2raft.feature_context import FeatureContext
from gd2raft.peers.names import Names
from gd2raft.peers.peer_client import PeerClient


def entries(
    config: Config,
    peer_lookup: PeerLookup,
    network: NetworkChecks,
) -> list[Admission]:
    return [
        *peer_lookup.entries(),
        Admission(requests=(VolumeCreate,), host_names=_brick_hosts),
        *volume_options.group_expansion(config.hooksdir),  # The checks below need all options.
        unmounted.ENTRY,
        free_space.ENTRY,
        *applied_options.ENTRIES,
        return_to_glusterd.ENTRY,
        *Connectivity(network).entries(),
        *command_warnings.ENTRIES,
    ]


def rules_around(of_features: Iterable[Rule]) -> tuple[Rule, ...]:
    """Return the core's rules with the features' among them. The registry applies their `amend`."""
    return (
        *client_compatibility.RULES,
        volume_options.USER_XLATORS,
        trash.RULE,
        *data_fit.RULES,
        undurable_bricks.RULE,
        two_copies.RULE,
        *last_copies.RULES,
        *free_space.RULES,
        *of_features,
        *zone_overlaps.RULES,
        *volume_remarks.RULES,
    )


def rules(
    new_copies: NewCopies,
    peers: PeerClient,
    names: Names,
    network: NetworkChecks,
    registered: Iterable[Rule],
) -> list[Rule]:
    """Add the checks that need parts of the daemon. Open files come last, after any wait."""
    return [
        new_copies.rule(),
        ClientAccess(names, network).rule(),
        *registered,
        *CutOffClients(network).rules(),
        *graph_switch.NeededDaemons(peers).rules(),
        graph_switch.OPEN_FILES,
    ]


def _brick_hosts(context: FeatureContext, request: VolumeCreate) -> list[str]:
    """Return all host names of a new volume, because they decide its address family."""
    view = context.view()
    return [host for host in lookup.hosts_in(request) if not view.peer(host)]
