"""The leader collects the serving peers' reports, and stores the problems that last."""

import time
from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.findings import About, Code, Expected, Finding, Severity
from gd2raft.core.kv import Commit, Expect, Put
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.wording import listed
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.share import advice, records, report
from gd2raft.features.share.commands.step_kinds import serving_peers
from gd2raft.features.share.records import Problem
from gd2raft.features.share.report import Report

SURVEY_EVERY_S, UNSETTLED_S, LASTING_S, COMMIT_S = 10.0, 3.0, 20.0, 5.0

ADDRESS_UNSERVED = Code(
    "SHARE_ADDRESS_UNSERVED",
    Severity.ERROR,
    "No peer has a floating address of the [SMB shares](../operate/shares.md), so clients cannot "
    "connect to it.",
    "Find out why each peer does not serve with `gd2 share status`.",
    "gd2 share status",
)
PEER_UNHEALTHY = Code(
    "SHARE_PEER_UNHEALTHY",
    Severity.WARNING,
    "A peer cannot serve SMB shares, or not to all users. A ban by CTDB ends after 30 seconds.",
    "Read `journalctl -u ctdb -u smbd -u 'share-mount-*'` on PEER, and check that the serving peers "
    "reach each other on port 4379.",
    "gd2 share status",
    expected=Expected.WITHOUT_BRICKS,
)
UNAVAILABLE = Code(
    "SHARE_UNAVAILABLE",
    Severity.ERROR,
    "An SMB share cannot be opened on a serving peer.",
    "Check the bricks with `gd2 volume status VOLUME`, and that the share's directory still exists.",
    "gd2 share status",
)
VOLUME_OPEN = Code(
    "SHARE_VOLUME_OPEN",
    Severity.WARNING,
    "Any machine in the clients' network can mount a shared volume with GlusterFS's own client. "
    "Its root can then read and change every file, without the password of a share user.",
    "List only the machines that must mount the volume in its option `auth.allow`, "
    "or run `gd2 volume tls VOLUME on`.",
    "gd2 volume status {volume} clients",
)


def holders(reports: Mapping[str, Report]) -> dict[str, str]:
    """Return the id of the peer that has each IP address. CTDB also knows peers without a daemon."""
    return {ip: peer_id for each in reports.values() for ip, peer_id in each.holders.items()}


def problems(view: model.View, reports: Mapping[str, Report]) -> Iterator[Problem]:
    setup, held = records.setup(view), holders(reports)
    for address in setup.addresses if setup and reports else ():
        if address.partition("/")[0] not in held:
            yield Problem(kind="address", name=address, why="no peer has it")
    for peer_id, each in sorted(reports.items()):
        if each.why:
            yield Problem(kind="peer", name=peer_id, why=each.why)
    for share in records.shares(view):
        faults = {
            p: each.broken[share.name] for p, each in reports.items() if share.name in each.broken
        }
        if not records.is_served(view, share):
            why = f"because it is paused until you run `gd2 volume start {share.volume}`"
            yield Problem(kind="share", name=share.name, why=why)
        elif faults:
            where = listed(sorted(map(view.host, faults)), 5)
            yield Problem(kind="share", name=share.name, why=f"on {where}: {min(faults.values())}")


class Watch:
    """Remembers since when each problem is seen, so that a failover or a boot is not reported."""

    def __init__(self, context: FeatureContext) -> None:
        self._since: dict[tuple[str, str], float] = {}

    def lasting(self, found: list[Problem], stored: records.Status) -> tuple[Problem, ...]:
        now, known = time.time(), self._since | {(p.kind, p.name): p.since for p in stored.problems}
        self._since = {(p.kind, p.name): known.get((p.kind, p.name), now) for p in found}
        dated = (replace(each, since=self._since[each.kind, each.name]) for each in found)
        return tuple(each for each in dated if now - each.since >= LASTING_S)


async def _survey(context: FeatureContext) -> float | None:
    view = context.view()
    setup, item = records.setup(view), view.reader.get(records.SETUP)
    if setup is None or item is None:
        return None
    reports = (
        await report.QUERY.send(context, None, report.ShareReportQuery(), peers=serving_peers(view))
    ).values
    view = context.view()
    stored, found = records.status(view), list(problems(view, reports))
    new = records.Status(
        serving=tuple(sorted(peer for peer, each in reports.items() if each.state == "serving")),
        problems=context.instance(Watch).lasting(found, stored),
    )
    if new != stored:
        same_setup = (Expect(records.SETUP, item.modified),)
        commit = Commit(same_setup, (Put(records.STATUS, model.dump(new)),))
        await context.store.commit(commit, timeout_s=COMMIT_S)
    return UNSETTLED_S if len(found) > len(new.problems) else SURVEY_EVERY_S


def _stored(view: model.View, kind: str) -> list[Problem]:
    return [each for each in records.status(view).problems if each.kind == kind]


def _unserved(view: model.View) -> Iterator[Finding]:
    for each in _stored(view, "address"):
        what = f"no peer serves the SMB address {each.name}"
        yield Finding(ADDRESS_UNSERVED, what, About.POOL, each.name, since=each.since)


def _unhealthy(view: model.View) -> Iterator[Finding]:
    setup, present = records.setup(view), serving_peers(view)
    if setup and setup.peers != present:
        command = f"gd2 share setup {','.join(setup.addresses)}"
        if setup.interface:
            command += f" interface {setup.interface}"
        names = ",".join([*sorted(map(view.host, present)), "NEW_PEER"])
        do = f"Name the peers that should serve with `{command} peers {names}`."
        what = "a peer that served SMB shares has left the pool, and no peer has taken its place"
        yield Finding(PEER_UNHEALTHY, what, About.POOL, do=do, run="gd2 share status")
    for each in _stored(view, "peer"):
        if peer := view.peer(each.name):
            what = f"peer {peer.name} has a problem with SMB shares: {each.why}"
            yield Finding(PEER_UNHEALTHY, what, About.PEER, peer.name, peer.id, since=each.since)


def _unavailable(view: model.View) -> Iterator[Finding]:
    for each in _stored(view, "share"):
        if share := records.share(view, each.name):
            what = f"share {share.name} cannot be opened {each.why}"
            yield Finding(
                UNAVAILABLE, what, About.SERVICE, share.name, "", share.volume, each.since
            )


def _open(view: model.View) -> Iterator[Finding]:
    for name in sorted(records.shared_volumes(view)):
        if what := advice.open_volume(view, name):
            do, run = advice.how_to_close(name), f"gd2 volume status {name} clients"
            yield Finding(VOLUME_OPEN, what, About.VOLUME, name, volume=name, do=do, run=run)


CHECKS = (
    HealthCheck(VOLUME_OPEN, _open),
    HealthCheck(ADDRESS_UNSERVED, _unserved),
    HealthCheck(PEER_UNHEALTHY, _unhealthy),
    HealthCheck(UNAVAILABLE, _unavailable),
)
CONTROLLER = Controller(
    name="SMB status",
    reconcile=_survey,
    watches=(records.CONFIGURATION, model.PEERS),
    leader_only=True,
)
