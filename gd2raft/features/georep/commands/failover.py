"""The commands that begin or cancel a change of roles. Controllers carry it out."""

from msgspec.structs import replace

from gd2raft.commands import lookup
from gd2raft.commands.volume_change import follow_on_peers
from gd2raft.core import model, plan
from gd2raft.core.plan import Command, Conflict, Ids, Plan, Refused, Request, Route, View
from gd2raft.features.georep import records
from gd2raft.features.georep.commands import common, invite
from gd2raft.features.georep.records import Promotion, Session, Switch

UNTIL_USED_S = 3650 * 86400.0
"""The life of a token that only the two daemons ever see."""


class GeorepFailover(invite.Offer, frozen=True, kw_only=True):
    """Runs on the primary. `port` and `address` say how the other site reaches this pool, as in an
    invitation.
    """

    secondary: str = common.ONLY


class GeorepFailback(invite.Offer, frozen=True, kw_only=True):
    """Runs on the former primary. `force` accepts that it has changes which it never sent.
    `stay-secondary` only rejoins the other site, which remains the primary.
    """

    secondary: str = common.ONLY
    force: bool = False
    stay_secondary: bool = False


class GeorepPromote(Request, frozen=True, kw_only=True):
    """Runs on the secondary. Without `force`, the refusal says which changes may be lost."""

    volume: str
    force: bool = False
    token: model.Secret = ""


class GeorepCancel(Request, frozen=True, kw_only=True):
    """`force` cancels even if the other site may already have become the primary."""

    volume: str
    force: bool = False


def switchable(view: View, request: GeorepFailover | GeorepFailback) -> Session:
    """Return the session, or refuse if its two volumes cannot change roles."""
    volume = lookup.started_volume(view, request.volume)
    if (secondary := records.secondary(view, volume.name)) and not secondary.promotion:
        for session in records.sessions(view, volume.name):
            common.check_not_switching(session)
        raise Refused(
            f"volume {volume.name} is a secondary",
            hint="run a planned failover on its primary. If the primary is lost, add force",
            code="is-secondary",
        )
    session = common.session_of(view, volume.name, request.secondary)
    common.check_not_switching(session)
    if not session.invited:
        raise Refused(
            f"the session to {session.target} was not created from a token, so this pool cannot "
            "change the role of that volume",
            hint="run `gd2 georep invite VOLUME force` there, and `gd2 georep create` here. The "
            "session keeps its progress",
            code="not-invited",
        )
    return session


def plan_failover(view: View, request: GeorepFailover, ids: Ids) -> Plan:
    session = switchable(view, request)
    if session.state != "Started":
        word = "resume" if session.state == "Paused" else "start"
        raise Conflict(
            f"the session to {session.target} is {session.state.lower()}, so it cannot send the "
            "last changes",
            hint=f"run `gd2 georep {word} {session.volume}` first",
            code="session-state",
        )
    return _switch(
        view, request, replace(session, switch=Switch(phase="draining", began=ids.now)), ids
    )


def plan_failback(view: View, request: GeorepFailback, ids: Ids) -> Plan:
    secondary = records.secondary(view, request.volume)
    if secondary is None or secondary.promotion is not None:
        switch = Switch(phase="draining", began=ids.now, superseded=True)
        session = replace(switchable(view, request), state="Stopped", switch=switch)
        return _switch(view, request, session, ids, returns=not request.stay_secondary)
    if not secondary.former_primary:
        raise Refused(
            f"volume {secondary.volume} has never been the primary",
            hint="run `gd2 georep failover` on its primary",
            code="never-primary",
        )
    changed = replace(secondary, returns=not request.stay_secondary)
    return Plan(
        locks=(f"volume/{secondary.volume}",),
        changes=(plan.put(view, secondary.store_key, changed),),
        result={"volume": secondary.volume},
    )


def _switch(
    view: View, request: invite.Offer, session: Session, ids: Ids, *, returns: bool = False
) -> Plan:
    """Make the primary read-only, and prepare it to become the other volume's secondary."""
    volume = lookup.volume(view, session.volume)
    offered = invite.offered(volume, request, ids, UNTIL_USED_S)
    secondary = replace(offered, former_primary=True, returns=returns, config=session.config)
    planned = common.stored(
        view,
        session,
        plan.put(view, secondary.store_key, secondary),
        common.as_secondary(view, volume),
    )
    return replace(planned, after=(follow_on_peers(volume),))


def plan_promote(view: View, request: GeorepPromote, ids: Ids) -> Plan:
    secondary = common.secondary_of(view, request.volume)
    volume = lookup.started_volume(view, request.volume)
    if secondary.primary is None:
        raise Refused(
            f"volume {volume.name} has no primary yet",
            hint=f"to write to it, run `gd2 georep revoke {volume.name}` and then `gd2 volume set "
            f"{volume.name} {records.READ_ONLY} off`",
            code="no-primary",
        )
    if not (request.force or request.token):
        raise Refused(
            f"a forced failover may lose data: {possible_loss(secondary.primary, ids.now)}",
            hint="if the primary still works, run `gd2 georep failover` there, which sends "
            "the last changes first. Otherwise add force",
            code="needs-force",
        )
    promotion = secondary.promotion or Promotion(began=ids.now)
    if request.token and request.token != promotion.token:
        promotion = replace(promotion, token=request.token, key=ids.uuid() + ids.uuid())
    changed = replace(secondary, promotion=promotion, invitation=None, returns=False)
    return Plan(
        locks=(f"volume/{volume.name}",),
        changes=(
            plan.put(view, secondary.store_key, changed),
            *common.journalled(view, volume, ids.now),
        ),
        after=(follow_on_peers(volume),),
        result={"volume": volume.name},
    )


def possible_loss(primary: records.Primary, now: float) -> str:
    """Describe the changes that a secondary cannot be sure to have."""
    name = f"{primary.host}::{primary.volume}"
    if not primary.complete_until:
        return f"{name} never reported a complete copy, so any file may be missing"
    return (
        f"changes made on {name} in the last {max(0, now - primary.complete_until):.0f} s may be "
        f"missing (it last reported {max(0, now - primary.heard):.0f} s ago)"
    )


def plan_cancel(view: View, request: GeorepCancel, ids: Ids) -> Plan:
    volume = lookup.volume(view, request.volume)
    session = next((s for s in records.sessions(view, volume.name) if s.switch), None)
    if session is None or session.switch is None:
        raise Refused(
            f"volume {volume.name} is not handing over its role as the primary",
            hint=f"there is nothing to cancel. `gd2 georep status {volume.name}` shows its role",
            code="no-failover",
        )
    if (session.switch.phase != "draining" or session.switch.superseded) and not request.force:
        raise Conflict(
            f"{session.target} may already accept writes as the new primary",
            hint="check with `gd2 georep status` there. Add force to make this volume writable anyway",
            code="needs-force",
        )
    planned = common.stored(
        view,
        replace(session, switch=None),
        plan.delete(records.SECONDARIES + volume.name),
        common.with_options(view, volume, {records.READ_ONLY: "off"}),
    )
    return replace(planned, after=(follow_on_peers(volume),))


FAILOVER = Command(
    name="georep-failover",
    role="admin",
    scope="pool",
    request=GeorepFailover,
    plan=plan_failover,
    route=Route("POST", f"{common.VOLUME_PATH}/failover", 202, "georep-role", ("entry",)),
    summary="Begin a planned failover, in which the secondary becomes the primary after the last changes.",
)
FAILBACK = Command(
    name="georep-failback",
    role="admin",
    scope="pool",
    request=GeorepFailback,
    plan=plan_failback,
    route=Route("POST", f"{common.VOLUME_PATH}/failback", 202, "georep-role", ("entry",)),
    audited=("force", "stay_secondary"),
    summary="Bring a former primary up to date, and make it the primary again.",
)
PROMOTE = Command(
    name="georep-promote",
    role="admin",
    request=GeorepPromote,
    plan=plan_promote,
    route=Route("POST", f"{common.VOLUME_PATH}/promote", 202, "georep-role", ("token",)),
    audited=("force",),
    summary="Force a failover: lock out the primary and make this secondary writable.",
)
CANCEL = Command(
    name="georep-failover-cancel",
    role="admin",
    request=GeorepCancel,
    plan=plan_cancel,
    route=Route("POST", f"{common.VOLUME_PATH}/failover/cancel", 200, "georep-role"),
    audited=("force",),
    summary="Cancel a planned failover, and make the primary writable again.",
)
COMMANDS = (FAILOVER, FAILBACK, PROMOTE, CANCEL)
