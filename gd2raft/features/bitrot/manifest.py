"""Lists what bitrot detection adds to the daemon."""

from gd2raft.extension.feature import Feature
from gd2raft.features.bitrot import (
    admission,
    gluster_cli,
    history,
    pool_file,
    queries,
    records,
    rest,
    signing_thread,
    unsigned,
)
from gd2raft.features.bitrot.commands import amendments, disable, edit, enable
from gd2raft.features.bitrot.services import SCRUBBER, SIGNER

FEATURE = Feature(
    name="bitrot",
    records=records.KEY_SPACES,
    commands=(enable.COMMAND, disable.COMMAND, edit.COMMAND),
    amend={"volume-reset": amendments.reset_scrub_state, "volume-delete": history.delete_volume},
    rules=(admission.RULE,),
    pool_file=(pool_file.SECTION,),
    routes=rest.ROUTES,
    gluster_cli={gluster_cli.NUMBER: gluster_cli.PROCEDURE},
    queries=(queries.SCRUB_STATUS, queries.SCRUB_NOW),
    health=(unsigned.CHECK,),
    controllers=(signing_thread.CONTROLLER, unsigned.CONTROLLER),
    services=(SIGNER.service(), SCRUBBER.service()),
    volfiles=(SIGNER.volfiles(), SCRUBBER.volfiles()),
)
