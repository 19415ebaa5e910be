"""Keeps the old import paths of moved modules working for extensions.

The porting guide lets extensions import every module of `gd2raft.core` and `gd2raft.commands`.
When you move or rename one of these modules, add a line to `MOVED`. The old path then imports the
same module object as the new path. Code in this repository always uses the new path.
"""

import sys
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType

MOVED = {
    "gd2raft.commands.bitrot": "gd2raft.features.bitrot.commands.common",
    "gd2raft.commands.bitrot_disable": "gd2raft.features.bitrot.commands.disable",
    "gd2raft.commands.bitrot_edit": "gd2raft.features.bitrot.commands.edit",
    "gd2raft.commands.bitrot_enable": "gd2raft.features.bitrot.commands.enable",
    "gd2raft.commands.quota": "gd2raft.features.quota.commands.common",
    "gd2raft.commands.quota_disable": "gd2raft.features.quota.commands.disable",
    "gd2raft.commands.quota_edit": "gd2raft.features.quota.commands.edit",
    "gd2raft.commands.quota_enable": "gd2raft.features.quota.commands.enable",
    "gd2raft.commands.quota_inodes_enable": "gd2raft.features.quota.commands.inodes_enable",
    "gd2raft.commands.quota_limit": "gd2raft.features.quota.commands.limit",
    "gd2raft.commands.quota_remove": "gd2raft.features.quota.commands.remove",
    "gd2raft.core.quota_conf": "gd2raft.features.quota.conf_file",
    "gd2raft.core.quotas": "gd2raft.features.quota.records",
    "gd2raft.commands.registry": "gd2raft.daemon.registry",
    "gd2raft.core.availability": "gd2raft.core.volumes.availability",
    "gd2raft.core.brick_layout": "gd2raft.core.volumes.brick_layout",
    "gd2raft.core.client_addresses": "gd2raft.core.volumes.client_addresses",
    "gd2raft.core.clock_skew": "gd2raft.core.monitoring.clock_skew",
    "gd2raft.core.command_events": "gd2raft.core.transactions.command_events",
    "gd2raft.core.conditions": "gd2raft.core.monitoring.conditions",
    "gd2raft.core.devices": "gd2raft.core.storage.devices",
    "gd2raft.core.endings": "gd2raft.core.transactions.endings",
    "gd2raft.core.export_secrets": "gd2raft.core.security.export_secrets",
    "gd2raft.core.exposition": "gd2raft.core.monitoring.exposition",
    "gd2raft.core.exposure": "gd2raft.core.security.exposure",
    "gd2raft.core.features": "gd2raft.core.pool.feature_levels",
    "gd2raft.core.fops": "gd2raft.core.volumes.fops",
    "gd2raft.core.former_peers": "gd2raft.core.security.former_peers",
    "gd2raft.core.gluster_events": "gd2raft.core.monitoring.gluster_events",
    "gd2raft.core.gluster_versions": "gd2raft.core.volumes.gluster_versions",
    "gd2raft.core.glusterd_versions": "gd2raft.core.glusterd.glusterd_versions",
    "gd2raft.core.heal_sources": "gd2raft.core.volumes.heal_sources",
    "gd2raft.core.health_checks": "gd2raft.core.monitoring.health_checks",
    "gd2raft.core.heketi": "gd2raft.core.storage.heketi",
    "gd2raft.core.invitations": "gd2raft.core.security.invitations",
    "gd2raft.core.jobs": "gd2raft.core.volumes.jobs",
    "gd2raft.core.lifted_lists": "gd2raft.core.security.removed_acls",
    "gd2raft.core.liveness": "gd2raft.core.pool.liveness",
    "gd2raft.core.lost_state": "gd2raft.core.pool.lost_state",
    "gd2raft.core.membership": "gd2raft.core.pool.membership",
    "gd2raft.core.monitoring.ways_on": "gd2raft.core.monitoring.recovery_advice",
    "gd2raft.core.mutes": "gd2raft.core.monitoring.mutes",
    "gd2raft.core.option_conflicts": "gd2raft.core.volumes.option_conflicts",
    "gd2raft.core.option_values": "gd2raft.core.volumes.option_values",
    "gd2raft.core.options": "gd2raft.core.volumes.options",
    "gd2raft.core.own_bricks": "gd2raft.core.volumes.own_bricks",
    "gd2raft.core.pasted": "gd2raft.core.security.pasted",
    "gd2raft.core.peer_access": "gd2raft.core.security.peer_access",
    "gd2raft.core.phases": "gd2raft.core.transactions.phases",
    "gd2raft.core.placement": "gd2raft.core.storage.placement",
    "gd2raft.core.reachability": "gd2raft.core.monitoring.reachability",
    "gd2raft.core.requests": "gd2raft.core.transactions.requests",
    "gd2raft.core.rest_options": "gd2raft.core.security.rest_options",
    "gd2raft.core.restored_access": "gd2raft.core.security.restored_access",
    "gd2raft.core.secret_changes": "gd2raft.core.security.secret_rotation",
    "gd2raft.core.server_quorum": "gd2raft.core.pool.server_quorum",
    "gd2raft.core.takeover": "gd2raft.core.glusterd.takeover",
    "gd2raft.core.throughput": "gd2raft.core.monitoring.throughput",
    "gd2raft.core.transaction": "gd2raft.core.transactions.transaction",
    "gd2raft.core.volume_authority": "gd2raft.core.security.volume_authority",
    "gd2raft.core.volume_services": "gd2raft.core.volumes.volume_services",
    "gd2raft.core.volume_tls": "gd2raft.core.security.volume_tls",
    "gd2raft.core.webhooks": "gd2raft.core.monitoring.webhooks",
    "gd2raft.core.workdir": "gd2raft.core.glusterd.workdir",
    "gd2raft.steps.registry": "gd2raft.daemon.registry",
}
"""Maps the path of a module in an earlier release to its current path."""


class AliasImporter:
    """An import finder and loader for the paths in `MOVED`."""

    def find_spec(self, name: str, path: object, target: object = None) -> ModuleSpec | None:
        # Subclassing importlib.abc.Loader would slow down every start of gd2.
        return ModuleSpec(name, self) if name in MOVED else None  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        """Let Python create the placeholder that `exec_module` replaces."""

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = import_module(MOVED[module.__name__])


def install() -> None:
    """Add the importer after Python's own finders, so that it only sees missing modules."""
    sys.meta_path.append(AliasImporter())
