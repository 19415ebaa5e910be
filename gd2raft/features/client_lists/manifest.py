"""Lists what the editing of client lists adds to the daemon."""

from gd2raft.extension.feature import Feature
from gd2raft.features.client_lists import admission, commands, pool_file
from gd2raft.rest.command_routes import ReplyKind
from gd2raft.rest.v1 import clients

FEATURE = Feature(
    name="client_lists",
    commands=commands.COMMANDS,
    amend={"volume-create": commands.admit_to_new},
    admission=admission.ENTRIES,
    replies={commands.REPLY: ReplyKind(clients.ClientList, clients.edited)},
    pool_file=(pool_file.SECTION,),
)
