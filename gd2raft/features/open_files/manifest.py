"""Lists what the report on endangered files adds to the daemon."""

from gd2raft.extension.feature import Feature
from gd2raft.features.open_files import notice, records, release

FEATURE = Feature(
    name="open_files",
    records=(records.KEY_SPACE,),
    amend={"volume-delete": records.delete_volume},
    health=(records.CHECK,),
    controllers=(notice.CONTROLLER, release.CONTROLLER),
)
