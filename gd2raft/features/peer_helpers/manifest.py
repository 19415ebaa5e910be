"""Lists what the peer helpers add to the daemon."""

from gd2raft.extension.feature import Feature
from gd2raft.features.peer_helpers import copy_file, directories, execute

FEATURE = Feature(
    name="peer-helpers",
    gluster_cli={copy_file.NUMBER: copy_file.PROCEDURE, execute.NUMBER: execute.PROCEDURE},
    queries=(copy_file.STORE, execute.RUN),
    controllers=(directories.CONTROLLER,),
)
