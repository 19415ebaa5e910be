"""Collects the measurements of a volume's peers, and turns them into a diagnosis."""

from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.wording import counted
from gd2raft.features.diagnose import bricks, links, load, smb
from gd2raft.features.diagnose.measure import QUERY, MeasurementQuery
from gd2raft.features.diagnose.report import Conclusions, SpeedCause, VolumeDiagnosis
from gd2raft.features.diagnose.samples import BrickSample, Sample
from gd2raft.queries.kind import Replies, Sender

GRACE_S = 9.0


class Verdict(NamedTuple):
    """`outliers` has the causes that health reports if they last."""

    diagnosis: VolumeDiagnosis
    outliers: list[SpeedCause]


async def diagnose(
    sender: Sender, view: model.View, volume: model.Volume, wanted: MeasurementQuery
) -> Verdict:
    peers = list(dict.fromkeys((*volume.peer_ids(), *smb.servers(view, volume))))
    replies = await QUERY.send(
        sender, volume, wanted, peers=peers, timeout_s=wanted.seconds + GRACE_S
    )
    return conclude(view, volume, replies, wanted.seconds)


def conclude(
    view: model.View, volume: model.Volume, replies: Replies[Sample], seconds: int
) -> Verdict:
    samples = {view.host(peer_id): sample for peer_id, sample in replies.values.items()}
    of_bricks = {brick.id: _of_brick(replies, brick) for brick in volume.bricks()}
    found = Conclusions(unknown=[text for sample in samples.values() for text in sample.unknown])
    for peer_id in filter(replies.failures.__contains__, smb.servers(view, volume)):
        found.unknown.append(
            f"The SMB users of {view.host(peer_id)} are unknown, because {_why(replies, peer_id)}."
        )
    brick_rows = bricks.judge(view, volume, of_bricks, found)
    link_rows = links.judge(view, volume, samples, found)
    clients = load.judge(view, volume, samples, of_bricks, found)
    ranked = sorted(found.causes, key=lambda each: (each.rank, -each.weight))
    is_complete = not any(each.error for each in of_bricks.values())
    is_idle = is_complete and all(row.state == "unknown" for row in brick_rows)
    diagnosis = VolumeDiagnosis(
        volume=volume.name,
        seconds=seconds,
        summary=f"Volume {volume.name} was watched for {seconds} seconds. {_outcome(found, is_idle)}",
        causes=[each.cause for each in ranked],
        notes=found.notes,
        unknown=found.unknown,
        bricks=brick_rows,
        links=link_rows,
        clients=clients,
    )
    return Verdict(diagnosis, [each.cause for each in ranked if each.is_outlier])


def _why(replies: Replies[Sample], peer_id: str) -> str:
    return replies.failures[peer_id].error


def _of_brick(replies: Replies[Sample], brick: model.Brick) -> BrickSample:
    if brick.peer_id in replies.failures:
        return BrickSample(error=_why(replies, brick.peer_id))
    missing = BrickSample(error="the peer does not know the brick yet")
    return replies.values[brick.peer_id].bricks.get(brick.id, missing)


def _outcome(found: Conclusions, is_idle: bool) -> str:
    if found.causes:
        return f"The diagnosis found {counted(len(found.causes), 'cause')}."
    if is_idle:
        return "It was idle, so repeat the diagnosis while the slow work is running."
    if found.unknown:
        return "No cause was found, but not everything could be measured."
    return "No brick, link or client stands out."
