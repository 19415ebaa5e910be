"""Keeps advice from giving up a server that is still running."""

import shlex
from collections.abc import Sequence

from gd2raft.core import model
from gd2raft.core.findings import Advice, Finding
from gd2raft.core.monitoring.observations import PoolObservation
from gd2raft.core.pool.links import Survey
from gd2raft.core.wording import some

PROBLEMS_MAX = 4


def describe_running(links: Survey, peer_id: str, *, is_known: bool) -> str:
    """Describe a peer that is not online although it runs. `is_known` means that a leader says so."""
    if links.is_stalled(peer_id):
        return "is offline: its machine accepts connections, but its daemon does not answer"
    if is_known:
        return "is offline for the leader, although its daemon is running"
    return "is running, but this peer has no working link to it"


def instead_of_giving_up(view: model.View, links: Survey, peer_id: str) -> Advice:
    """Return the advice for an offline peer that is not known to be lost."""
    host = view.host(peer_id)
    if links.is_stalled(peer_id):
        return Advice(
            f"Check the load and the system disk of {host}, whose bricks may still be working. If "
            "its daemon stays silent, restart it.",
            f"ssh {shlex.quote(host)} systemctl restart gd2raft",
        )
    if links.answers(peer_id):
        return Advice(
            f"Do not give up {host}, because it is running. Repair the link that PEER_UNREACHABLE "
            "names. If there is no such finding and the peer stays offline, see its daemon's log."
        )
    return Advice(
        f"Check that {host} has power and a network connection, and that its daemon runs. This peer "
        "cannot confirm that it answers nobody, so run `gd2 health` again before you give it up."
    )


def guard_advice(view: model.View, seen: PoolObservation, finding: Finding) -> Finding:
    """Replace advice that gives up a peer, unless the peer was tested and answers nobody."""
    if not finding.gives_up or seen.links is None:
        return finding
    if seen.links.may_be_lost(finding.gives_up) and not seen.cut_off:
        return finding
    do, run = instead_of_giving_up(view, seen.links, finding.gives_up)
    return finding._replace(do=do, run=run)


def instead_of_recovery(view: model.View, seen: PoolObservation) -> str:
    """Return the advice for a lost quorum while voters are running, or "" if they are not."""
    if seen.links is None:
        return ""
    return warn_against_recovery(view, seen.links, seen.peer_id, seen.voter_ids)


def warn_against_recovery(view: model.View, links: Survey, me: str, voters: Sequence[str]) -> str:
    """Name the running voters and the faults of the links to them, or return "" if there are none."""
    running = links.voters_to_wait_for(me, voters)
    if not running:
        return ""
    names = some([view.host(voter) for voter in running], 7)
    warning = (
        f"Do not recover the pool, because these voters are still running: {names}. A recovery "
        "would give the pool two histories."
    )
    problems = []
    for pair, link in sorted(links.broken().items()):
        if me in pair and (pair.by in running or pair.target in running):
            problems.append(f"from {view.host(pair.by)}, {link.problem}")
    if problems:
        return f"{warning} Repair the network instead: {'; '.join(problems[:PROBLEMS_MAX])}."
    return f"{warning} Wait a few seconds, and then check their daemons and state disks."
