"""Holds back the answer to a change of options until the running bricks have applied it.

The change is already committed, so a brick or peer that does not confirm it only causes a warning.
"""

from gd2raft.commands.volume_profile_start import VolumeProfileStart
from gd2raft.commands.volume_profile_stop import VolumeProfileStop
from gd2raft.commands.volume_reset import VolumeReset
from gd2raft.commands.volume_set import VolumeSet
from gd2raft.core import model
from gd2raft.core.volumes.option_values import truth
from gd2raft.core.volumes.options import goes_into_volfiles
from gd2raft.core.wording import listed
from gd2raft.extension import read_only
from gd2raft.extension.admission import Admission
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import volfile_delivery

QUERY_S = volfile_delivery.BRICKS_S + 1.0
READ_ONLY_NAMES = (read_only.READ_ONLY, "read-only")

Change = VolumeSet | VolumeReset | VolumeProfileStart | VolumeProfileStop


async def await_bricks(context: FeatureContext, request: Change) -> list[str]:
    view = context.view()
    volume = view.volume(request.volume)
    if volume is None or volume.state is not model.VolumeState.STARTED:
        return []
    online = context.online()
    peers = {context.peer_id, *(peer_id for peer_id in volume.peer_ids() if peer_id in online)}
    wanted = volfile_delivery.DeliveryQuery(context.store.revision)
    replies = await volfile_delivery.QUERY.send(
        context, volume, wanted, peers=sorted(peers), timeout_s=QUERY_S
    )
    # A peer may be offline although the pool has not noticed yet.
    silent = (p for p, why in replies.failures.items() if not why.disconnected)
    slow = (peer_id for peer_id, delivered in replies.values.items() if delivered.late_bricks)
    late = [view.host(peer_id) for peer_id in sorted({*silent, *slow})]
    if not late:
        return []
    return [
        f"the bricks of volume {volume.name} on {listed(late, 5)} have not confirmed the change; "
        "they apply it as soon as they and their daemon respond, and `gd2 health` reports a hung "
        "brick after two minutes"
    ]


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
