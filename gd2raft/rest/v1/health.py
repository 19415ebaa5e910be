"""GET /v1/health: the pool's problems, when each began, and what to do about it."""

import asyncio
import functools
import hashlib
import itertools
import math
import re
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence, Set
from datetime import UTC, datetime
from typing import Any, NamedTuple

from msgspec import UNSET, UnsetType
from msgspec.structs import replace

from gd2raft.beside_loop import beside_loop
from gd2raft.core import findings, model
from gd2raft.core.findings import Finding, catalog
from gd2raft.core.monitoring import health_checks
from gd2raft.core.monitoring.feature_checks import failure
from gd2raft.core.monitoring.network.reachability import Probes
from gd2raft.core.monitoring.observations import FailingPart, Notice, PoolObservation
from gd2raft.core.monitoring.operations.codes import HEALTH_CHECK_FAILED
from gd2raft.core.monitoring.report import brief, causes, mutes
from gd2raft.core.monitoring.volumes import heal_questions
from gd2raft.core.pool.links import Survey
from gd2raft.core.volumes import jobs
from gd2raft.queries.built_in import HEAL_COUNT, EntryCount
from gd2raft.rest.backend import PeerReports
from gd2raft.rest.call import Call
from gd2raft.rest.pages import paged_in_groups
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import PAGED, Routes
from gd2raft.rest.schemas import Shape
from gd2raft.rest.v1 import clients
from gd2raft.rest.v1.jobs import all_jobs

HEALING_ASKED_MAX, COUNT_S = 20, 2.0
"""Heal progress is shown for this many volumes, if their peers answer within this time."""
RETURNED_PATIENCE_S, ASK_AGAIN_S = 4.0, 0.1
BRIEF = "X-Gluster-Brief"
ROUTES = Routes()


class AboutInfo(Shape, frozen=True, kw_only=True):
    """The object that a finding is about.

    `name` is the name of a zone, peer or volume, or PEER:/path for a brick or device. `peer-id` and
    `volume` identify the peer and volume that the object belongs to, and are "" if there is none.
    """

    kind: findings.About
    name: str = ""
    peer_id: str = ""
    volume: str = ""


class FindingInfo(Shape, frozen=True, kw_only=True):
    """A problem that the health check found.

    `code` is one of the codes listed in the manual. `do` describes what an administrator can do.
    `command` is the first command to run, or "" if that depends on the circumstances.

    `since` is when the problem began if `since-exact` is true. Otherwise it is when a health
    request to this peer first found the problem.

    `id` identifies the finding for as long as it lasts. If the finding follows from another one in
    the same list, `cause` is the id of that finding, whose advice comes first. `volumes` names the
    volumes that the finding affects.

    With the request header `X-Gluster-Brief: true`, only 25 of many similar findings are listed.
    `omitted` of the last one counts the others.
    """

    code: str
    severity: findings.Severity
    what: str
    do: str
    about: AboutInfo
    since: datetime | None = None
    since_exact: bool = True
    command: str = ""
    id: str = ""
    cause: str = ""
    volumes: tuple[str, ...] = ()
    omitted: int | UnsetType = UNSET


class VolumeStateInfo(Shape, frozen=True, kw_only=True):
    """A started volume's state. `remark` names a lesser problem of a volume that is `serving`."""

    state: findings.Serving
    remark: str = ""


class CodeInfo(Shape, frozen=True, kw_only=True):
    """The description of a finding's code.

    If `always-counts` is true, such a finding makes the pool unhealthy even while it is muted.
    """

    code: str
    severity: findings.Severity
    means: str
    do: str
    always_counts: bool


class MuteInfo(Shape, frozen=True, kw_only=True):
    """A muted code. `until` is null if the mute does not expire."""

    code: str
    until: datetime | None = None


class Health(Shape, frozen=True, kw_only=True):
    """The health of the pool.

    `healthy` is true if there are no unmuted problems and clients can use every started volume.
    `findings` is sorted with the most severe first, and `muted` holds the findings whose code is
    muted or that maintenance or a drain explains. `acknowledged` holds the notices that an
    administrator has accepted.

    `peers`, `volumes` and `started` are counts. `upgrade` is the progress of the pool's
    upgrade, and `versions` gives each peer's daemon version. `volume-states` has the started
    volumes that have a problem, by name. All other started volumes are `serving`.
    """

    healthy: bool
    peers: int
    volumes: int
    started: int
    findings: list[FindingInfo]
    muted: list[FindingInfo]
    mutes: list[MuteInfo]
    upgrade: dict[str, Any]
    versions: dict[str, str]
    volume_states: dict[str, VolumeStateInfo] = {}
    acknowledged: list[FindingInfo] = []


class HealthRoutes:
    """The health routes. `quorum_lost_at` returns seconds since the epoch, or 0 if unknown."""

    def __init__(self, quorum_lost_at: Callable[[], float]) -> None:
        self._quorum_lost_at = quorum_lost_at
        self._first_seen: dict[str, float] = {}
        self._settled_at = math.inf

    @ROUTES.read("GET /v1/health", "health", Health, parameters=PAGED, scope="any")
    async def get(self, call: Call) -> Reply:
        """Show the pool's problems, when each began, and what to do about it."""
        status = call.api.cluster_status()
        if status["quorum"]:
            self._settled_at = min(self._settled_at, time.monotonic() + heal_questions.NOTICED_S)
        booting = status["quorum"] and time.monotonic() < self._settled_at
        attempts = Attempts(call)
        seen, probes, links, of_clients = await asyncio.gather(
            look(call, status, self._quorum_lost_at(), attempts, booting=booting),
            attempts.run("the test of connections", call.api.probe_network(), Probes()),
            # An empty survey withholds the advice to give up a peer, which None would not.
            attempts.run("the test of links", call.api.survey_links(), Survey()),
            attempts.run("the query for clients", clients.reports_for_health(call), None),
        )
        seen = replace(
            seen, links=links, probes=probes, client_reports=of_clients, failures=attempts.failures
        )
        return await beside_loop(self._report, call, call.frozen_view(), status, seen)

    def _report(
        self,
        call: Call,
        view: model.View,
        status: Mapping[str, Any],
        seen: PoolObservation,
    ) -> Reply:
        now = time.time()
        volumes = [volume for volume in view.volumes() if call.access.sees(volume.id)]
        found, explained = health_checks.examine(view, seen)
        keys = [finding.key for finding in found if not finding.since]
        self._first_seen = {key: self._first_seen.get(key, now) for key in keys}
        states = causes.volume_states(found)
        if call.access.volume:
            found = _concerning(found, {volume.name for volume in volumes})
        muted = mutes.holding(view, now)
        quiet = {mute.code for mute in muted}
        accepted = mutes.acknowledged(view, found, now)
        excused = explained | accepted
        silent = excused | {f for f in found if f.code.name in quiet}
        loud = [f for f in found if f not in silent] if silent else found
        others = [f for f in found if f in silent] if silent else []
        # A muted cause must not hide its consequences, so each list is related on its own.
        roots = causes.root_causes(loud) | causes.root_causes(others)
        omitted: dict[Finding, int] = {}
        listed = found
        if call.headers.get(BRIEF) == "true":
            omitted = brief.examples(loud, roots) | brief.examples(others, roots)
            listed = list(omitted)
        page, headers = paged_in_groups(call, listed, place_of)
        loud_infos, muted_infos, accepted_infos = [], [], []
        for finding in page:
            first_seen = self._first_seen.get(finding.key, now)
            info = finding_info(finding, first_seen, roots.get(finding), omitted.get(finding, 0))
            if finding not in silent:
                loud_infos.append(info)
            elif finding in accepted:
                accepted_infos.append(info)
            else:
                muted_infos.append(info)
        started = [v.name for v in volumes if v.state is model.VolumeState.STARTED]
        return Reply(
            headers=headers,
            body=Health(
                healthy=not any(counts(f, quiet) for f in found if f not in excused),
                peers=len(status["peers"]),
                volumes=len(volumes),
                started=len(started),
                findings=loud_infos,
                muted=muted_infos,
                acknowledged=accepted_infos,
                mutes=[MuteInfo(code=m.code, until=moment(m.until)) for m in muted],
                upgrade=status.get("upgrade", {}),
                versions={p["name"]: p.get("version", "") for p in status["peers"]},
                volume_states={
                    name: VolumeStateInfo(state=states[name].state, remark=states[name].remark)
                    for name in started
                    if name in states
                },
            ),
        )

    @ROUTES.read("GET /v1/health/codes", "health-codes", list[CodeInfo], scope="any")
    async def list_codes(self, call: Call) -> Reply:
        """List every finding code with its meaning and remedy."""
        return Reply(
            body=[
                CodeInfo(
                    code=code.name,
                    severity=code.severity,
                    # Strip links within the manual.
                    means=re.sub(r"\[(.+?)\]\(.+?\)", r"\1", code.means),
                    do=code.do,
                    always_counts=code.always_counts,
                )
                for code in catalog().values()
            ]
        )


def _concerning(found: Sequence[Finding], volumes: Set[str]) -> list[Finding]:
    """Return the findings for a user who may see only these volumes."""
    own = []
    for finding in found:
        if finding.volume in volumes:
            own.append(finding)
        elif finding.code is HEALTH_CHECK_FAILED and (unrated := volumes & set(finding.volumes)):
            own.append(finding._replace(volumes=tuple(sorted(unrated))))
    return own


def place_of(finding: Finding) -> tuple[int, str]:
    return list(findings.Severity).index(finding.severity), finding.key


def counts(finding: Finding, muted: Set[str]) -> bool:
    """Return whether a finding makes the pool unhealthy."""
    if finding.code.always_counts:
        return True
    if finding.code.is_inherited:
        return False
    return finding.code.name not in muted and finding.severity is not findings.Severity.INFO


class Attempts:
    """Runs the observations for one request, and turns each that raises into a finding."""

    def __init__(self, call: Call) -> None:
        self._call = call
        self.failures: list[Finding] = []

    async def run[T](
        self, part: str, work: Awaitable[T], otherwise: T, *, rates_volumes: bool = False
    ) -> T:
        """`rates_volumes` means that the volumes' states are unknown without the result."""
        try:
            return await work
        except Exception as error:
            volumes = self._call.view().volumes() if rates_volumes else []
            started = (each.name for each in volumes if each.state is model.VolumeState.STARTED)
            self.failures.append(failure(part, error, started))
            return otherwise


class _Questions(NamedTuple):
    """What health must ask the peers, according to the state.

    `heals` pairs each volume whose heal indices are counted with the peers to ask.
    """

    heals: list[tuple[model.Volume, Sequence[str]]]
    emptied: list[model.Volume]
    reset_bricks: list[str]


def _questions(view: model.View, online: Set[str], booting: bool) -> _Questions:
    emptied = heal_questions.just_emptied_volumes(view, time.time())
    unsettled = heal_questions.replicated_volumes(view, online) if booting else []
    whole = {volume.id for volume in (*emptied, *unsettled)}
    healing = itertools.islice(heal_questions.healing_volumes(view), HEALING_ASKED_MAX)
    wanted = {volume.id: volume for volume in (*emptied, *healing, *unsettled)}
    heals: list[tuple[model.Volume, Sequence[str]]] = []
    for volume in list(wanted.values())[:HEALING_ASKED_MAX]:
        if volume.id in whole:
            heals.append((volume, volume.peer_ids()))
        else:
            heals.append((volume, heal_questions.healing_peers(view, volume)))
    return _Questions(heals, emptied, heal_questions.reset_bricks(view))


async def look(
    call: Call,
    status: Mapping[str, Any],
    quorum_lost_at: float,
    attempts: Attempts,
    *,
    booting: bool = False,
) -> PoolObservation:
    """Collect this peer's observations of the pool and the reports of other peers.

    `booting` means that the peers may not have stored yet what a power cut has left on their bricks.
    """
    api = call.api
    online_before = set(api.online())
    choosing = beside_loop(_questions, call.frozen_view(), online_before, booting)
    questions = await attempts.run(
        "the choice of heals to count", choosing, _Questions([], [], []), rates_volumes=True
    )
    no_reports = PeerReports(full_disks=frozenset(), notices=())
    no_parts: list[FailingPart] = []
    no_counts: dict[str, EntryCount] = {}
    counting = heal_counts(call, questions.heals)
    reports, failing, heals = await asyncio.gather(
        attempts.run("the query for notices", api.peer_reports(), no_reports, rates_volumes=True),
        attempts.run("the query for jobs", failing_parts(call), no_parts),
        attempts.run("the count of heals", counting, no_counts, rates_volumes=True),
    )
    if reports is not no_reports:
        waiting = _with_returned_peers(call, reports, online_before)
        reports = await attempts.run("the wait for peers", waiting, reports, rates_volumes=True)
    online = api.online().keys()
    pending = {brick: count["entries"] for brick, count in heals.items() if "entries" in count}
    return PoolObservation(
        now=time.time(),
        quorum=status["quorum"],
        leader=status["leader"],
        cut_off=status.get("cut-off", False),
        peer_id=api.peer_id,
        voters=len(status["voters"]),
        online=online | reports.answered,  # Without a leader, no other source knows them.
        asked=online if len(online) <= findings.ASKED_MAX else {api.peer_id},
        quorum_lost_at=quorum_lost_at,
        disks_full=reports.full_disks,
        notices=[
            Notice(catalog()[each["code"]], each["peer"], each["what"])
            for each in reports.notices
            if each["code"] in catalog()  # A newer daemon may send another code.
        ],
        bricks_down=dict.fromkeys(questions.reset_bricks, ""),
        failing=failing,
        voter_ids=status["voters"],
        pending_heals=pending,
        new_sources={
            b.id for volume in questions.emptied for b in volume.bricks() if pending.get(b.id)
        },
        interrupted={brick for brick, count in heals.items() if count.get("interrupted")},
    )


async def _with_returned_peers(call: Call, reports: PeerReports, asked: set[str]) -> PeerReports:
    """Query again while a peer that has just returned is unheard, as only it knows of its crash."""
    deadline = time.monotonic() + RETURNED_PATIENCE_S
    while (
        time.monotonic() < deadline and len(online := set(call.api.online())) <= findings.ASKED_MAX
    ):
        if silent := online & reports.silent:
            silent &= heal_questions.just_returned_peers(call.view(), time.time())
        if online <= asked and not silent:
            break
        await asyncio.sleep(ASK_AGAIN_S)
        asked, reports = online, await call.api.peer_reports()
    return reports


async def heal_counts(
    call: Call, asked: Sequence[tuple[model.Volume, Sequence[str]]]
) -> dict[str, EntryCount]:
    """Return what the bricks' heal indices list on these peers of each volume."""
    found = await asyncio.gather(
        *(HEAL_COUNT.send(call, v, {}, peers=peers, timeout_s=COUNT_S) for v, peers in asked)
    )
    return {brick: count for replies in found for brick, count in replies.merged().items()}


async def failing_parts(call: Call) -> list[FailingPart]:
    view = call.view()
    going = [
        j for j in all_jobs(view) if jobs.overall(j, jobs.results(view, j)) is jobs.Status.RUNNING
    ]
    progress = await asyncio.gather(*(call.api.job_progress(job) for job in going))
    return [
        FailingPart(job, peer_id, part.note)
        for job, parts in zip(going, progress, strict=True)
        for peer_id, part in parts.items()
        if part.status is jobs.Status.WAITING and part.last_error
    ]


def finding_info(
    finding: Finding, first_seen: float, cause: Finding | None, omitted: int = 0
) -> FindingInfo:
    return FindingInfo(
        code=finding.code.name,
        severity=finding.severity,
        what=finding.what,
        do=finding.advice,
        command=finding.command,
        about=AboutInfo(
            kind=finding.about, name=finding.name, peer_id=finding.peer_id, volume=finding.volume
        ),
        since=moment(finding.since or first_seen),
        since_exact=bool(finding.since),
        id=id_of(finding),
        cause=_id_of_cause(cause) if cause else "",
        volumes=finding.affected_volumes,
        omitted=omitted or UNSET,
    )


def id_of(finding: Finding) -> str:
    return hashlib.sha256(ascii(finding.key).encode()).hexdigest()[:12]


_id_of_cause = functools.lru_cache(maxsize=16)(id_of)
"""One cause can explain thousands of findings."""


def moment(seconds: float) -> datetime | None:
    return datetime.fromtimestamp(seconds, UTC) if seconds else None
