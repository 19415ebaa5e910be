"""Holds back the answer to a change of options until the running bricks have applied it.

The change is already committed, so a brick or peer that does not confirm it only causes a warning.
"""

from gd2raft.commands.volume_profile_start import VolumeProfileStart
from gd2raft.commands.volume_profile_stop import VolumeProfileStop
from gd2raft.commands.volume_reset import VolumeReset
from gd2raft.commands.volume_set import VolumeSet
from gd2raft.core.options.option_values import truth
from gd2raft.core.options.options import goes_into_volfiles
from gd2raft.extension import read_only
from gd2raft.extension.admission import Admission
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import volfile_delivery

READ_ONLY_NAMES = (read_only.READ_ONLY, "read-only")

Change = VolumeSet | VolumeReset | VolumeProfileStart | VolumeProfileStop


async def await_bricks(context: FeatureContext, request: Change) -> list[str]:
    return await volfile_delivery.await_bricks(context, request.volume)


async def _warn_after_set(context: FeatureContext, request: VolumeSet) -> list[str]:
    """Do not wait if the request only sets `user.*` options, which no process reads."""
    is_read = request.group or any(map(goes_into_volfiles, request.options))
    return await await_bricks(context, request) if is_read else []


def _makes_read_only(request: VolumeSet) -> bool:
    given = (value for name, value in request.options.items() if name in READ_ONLY_NAMES)
    return any(map(truth, given))


ENTRIES = (
    read_only.holding_writers((VolumeSet,), _makes_read_only),
    Admission(requests=(VolumeSet,), finish=_warn_after_set),
    Admission(requests=(VolumeReset, VolumeProfileStart, VolumeProfileStop), finish=await_bricks),
)
