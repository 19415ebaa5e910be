"""Lists what shared storage adds to the daemon."""

from gd2raft.extension.feature import Feature
from gd2raft.features.shared_storage import brick_step, commands, mounting

FEATURE = Feature(
    name="shared-storage",
    amend={
        "cluster-set": commands.amend_set,
        "cluster-reset": commands.keep_on_reset,
        "volume-rekey": commands.remount_after_rekey,
        "volume-start": commands.mount_after_start,
        "volume-stop": commands.unmount_before_stop,
    },
    follow_ups={"cluster-set": commands.follow_set},
    steps=(brick_step.STEP, *mounting.STEPS),
    controllers=(mounting.CONTROLLER,),
)
