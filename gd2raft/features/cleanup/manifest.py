"""Lists what the clean-up after deleted volumes adds to the daemon."""

from gd2raft.extension.feature import Feature
from gd2raft.features.cleanup import sweep

FEATURE = Feature(name="cleanup", controllers=(sweep.CONTROLLER,))
