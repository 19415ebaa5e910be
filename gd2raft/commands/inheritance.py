"""Plans how a successor inherits a lost peer's devices and its parts of jobs.

Only the records change their owner. The successor then treats them as after a reboot: it mounts what
is on its disks, keeps a brick that was rolled back offline, and reports what is missing. Nothing is
formatted. The bricks of a lost device move when the administrator adds another device.
features/snapshot/succession.py does the same for disk copies.
"""

from collections.abc import Iterable, Iterator, Sequence

from msgspec.structs import replace

from gd2raft.commands.step_kinds import FIND_DEVICE, FindDevice
from gd2raft.core import model, plan
from gd2raft.core.plan import Change, View
from gd2raft.core.storage import devices
from gd2raft.core.volumes import jobs


def searches(
    view: View, found: Sequence[devices.Device], new: model.Peer, force: bool
) -> plan.Barrier:
    """Return a step for each device. Only with `force` may a device that is in use be missing."""
    return tuple(
        FIND_DEVICE.at(
            new.id,
            FindDevice(
                provisioner=device.provisioner,
                device=device.id,
                path=device.path,
                may_be_lost=force or all(s.leaving for s in devices.spaces(view, device.id)),
            ),
        )
        for device in found
    )


def of_devices(
    view: View, found: Sequence[devices.Device], new: model.Peer, first_search: int
) -> Iterator[Change]:
    """Hand the devices over. `first_search` is the position of `searches` among the plan's steps."""
    taken = {device.path for device in devices.of_peer(view, new.id)}
    for search, device in enumerate(found, first_search):
        path = device.former_path if device.path in taken else device.path
        moved = replace(device, peer_id=new.id, path=path, note="")
        yield plan.put(view, devices.device_key(device.id), moved, facts_from=search)


def of_jobs(
    view: View, volumes: Iterable[model.Volume], old: model.Peer, new: model.Peer
) -> Iterator[Change]:
    """Give the successor the lost peer's part of each job, with its result if it had ended."""
    for job in filter(None, (jobs.of_volume(view, volume) for volume in volumes)):
        if old.id not in job.peers:
            continue
        peers = dict.fromkeys(new.id if peer == old.id else peer for peer in job.peers)
        yield plan.put(view, jobs.job_key(job.id), replace(job, peers=tuple(peers)))
        if result := model.read(view.reader, jobs.result_key(job.id, old.id), jobs.Progress):
            yield plan.put(view, jobs.result_key(job.id, new.id), result)
            yield plan.delete(jobs.result_key(job.id, old.id))
