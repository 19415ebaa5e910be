"""Lists what the overview of zones adds to the daemon."""

from gd2raft.extension.feature import Feature
from gd2raft.features.zones import rest

FEATURE = Feature(name="zones", routes=rest.ROUTES)
