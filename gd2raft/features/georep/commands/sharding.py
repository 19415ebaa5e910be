"""Decides whether a session can copy a sharded volume.

The size of a sharded file is an attribute that only root may set, and its other blocks are hidden
files that only a sharded secondary joins to it.
"""

from gd2raft.core import model
from gd2raft.core.plan import Refused
from gd2raft.features.georep import records
from gd2raft.features.georep.records import Problem, Receiver, Session, SiteCheck

INCOMPLETE = "GEOREP_INCOMPLETE"


def obstacle(session: Session, receiver: Receiver) -> tuple[str, str] | None:
    """Return what would happen to the files of a sharded primary and what to do, or None."""
    if session.user == "root" or receiver == "sharded":
        return None
    if receiver:
        return (
            "large files are cut off on the secondary, which is not sharded",
            f"run `gd2 volume set {session.secondary_volume} {records.SHARD} on` there",
        )
    return "every file arrives empty on the secondary", (
        "upgrade all peers of both sites to gd2raft 0.9.0"
        if session.invited
        else "use a session from a token (`gd2 georep invite`), or a session of root"
    )


def check(volume: model.Volume, session: Session, receiver: Receiver) -> None:
    if records.is_on(volume, records.SHARD) and (found := obstacle(session, receiver)):
        raise Refused(
            f"the session to {session.target} cannot copy volume {volume.name} with "
            f"{records.SHARD} on, because {found[0]}",
            hint=found[1],
            code="geo-replication",
        )


def problem(session: Session, known: SiteCheck | None) -> Problem | None:
    """Return why the copy of a sharded volume cannot be trusted, if it cannot."""
    if found := obstacle(session, known.receiver if known else ""):
        return Problem(
            code=INCOMPLETE, what=f"cannot copy a sharded volume: {found[0]}", do=found[1]
        )
    if known is None:
        what = "may have lost shards of large files before gd2raft 0.9.0"
        return Problem(
            code=INCOMPLETE, what=what, do=f"run `gd2 georep start {session.volume} resync force`"
        )
    if known.owes_repair:
        return Problem(
            code=INCOMPLETE,
            what="has not yet repaired the sharded files that it copied earlier",
            do=f"the repair is automatic. Follow it with `gd2 georep check {session.volume} status`",
        )
    return None
