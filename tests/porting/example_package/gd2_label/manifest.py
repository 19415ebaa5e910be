"""Lists what volume labels add to the daemon."""

from gd2_label import api, background, command, finding, guard, operating, option, records, step
from gd2raft.extension.feature import Feature

FEATURE = Feature(
    name="label",
    requires=["quota"],  # Only needed if it imports that feature's records.
    records=[records.LABELS],
    commands=[command.COMMAND],
    amend={"volume-delete": command.delete_label},
    follow_ups={"volume-create": command.label_from_metadata},
    options=[option.SEALED],
    health=[records.UNLABELLED, finding.CHECK],
    damage=[records.MARKED_AS_DAMAGED],
    duties=[records.find_pinned],
    holdings=[guard.NOTES],
    rules=[guard.ARCHIVES, *option.RULES],
    pool_file=[operating.SECTION],
    admission=[api.WARN_OF_DUPLICATES],
    routes=api.ROUTES,
    replies={"label": api.REPLY},
    gluster_cli={"labels": api.LIST_LABELS},
    steps=[step.STEP],
    queries=[api.READ_BRICKS],
    services=[background.WATCHER],
    volfiles=[background.BY_LABEL],
    controllers=[background.LABEL_NEW_BRICKS],
    metrics=[operating.collect],
)
