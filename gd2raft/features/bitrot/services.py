"""The two bitrot daemons. bitd signs files, and scrub compares them with their signatures."""

from msgspec.structs import replace

import gd2volgen
from gd2raft.features.bitrot.commands import common as bitrot
from gd2raft.gluster.node_services import NodeService

SIGNER = NodeService(
    name="Bitrot Daemon",
    process_name="bitd",
    option=bitrot.ON,
    status_flag=0x8000,
    disabled="Volume {volume} does not have bitrot enabled",
    needed=gd2volgen.needs_bitd,
    graph=gd2volgen.bitd_volfile,
    arguments=("--global-timer-wheel",),
)
SCRUBBER = replace(
    SIGNER,
    name="Scrubber Daemon",
    process_name="scrub",
    status_flag=0x10000,
    disabled=f"{SIGNER.disabled}. Scrubber will be enabled automatically if bitrot is enabled",
    graph=gd2volgen.scrub_volfile,
)
