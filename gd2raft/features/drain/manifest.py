"""Lists what drains add to the daemon."""

from __future__ import annotations

from gd2raft.extension.feature import Feature
from gd2raft.features.drain import commands, health, rest, zone_detach

FEATURE = Feature(
    name="drain",
    requires=("snapshot",),
    commands=(commands.DRAIN, commands.CANCEL),
    health=health.CHECKS,
    routes=(*rest.ROUTES, *zone_detach.ROUTES),
)
