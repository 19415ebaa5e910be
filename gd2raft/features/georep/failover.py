"""The controller with which a primary hands its role to the secondary.

The command has made the primary read-only. The phases are:

    draining       Wait until every change has been sent, and compare the two sites. A difference
                   cancels the failover. After a forced failover nothing can be sent, so
                   only note whether changes remain.
    handing-over   The session is stopped. Send the secondary a token for this volume.

The secondary then promotes itself (promotion.py) and redeems the token, which deletes the session.
"""

import asyncio
import contextlib
import time

from msgspec.structs import replace

from gd2raft.core import model, plan
from gd2raft.core.copies.check_results import CheckProgress
from gd2raft.core.plan import CommandError, Refused
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.georep import changes, control, keys, link, records, status, unsent
from gd2raft.features.georep.commands import checks
from gd2raft.features.georep.commands.failover import CANCEL, GeorepCancel
from gd2raft.features.georep.records import Secondary, Session, Switch
from gd2raft.features.georep.status import SessionStatus

POLL_S, REPEAT_S, COMMAND_S = 1.0, 10.0, 60.0


class Frozen(dict[tuple[str, float, str], int]):
    """For each failover and brick, the latest rollover when the volume was first seen read-only.

    Each brick is compared with its own clock, so a skew between peers cannot lose a change.
    """

    def __init__(self, context: FeatureContext) -> None:
        super().__init__()


def obstacle(found: SessionStatus, switch: Switch, frozen: Frozen, rollover_s: int) -> str:
    """Return what the handover must still wait for, or "" if every change is accounted for."""
    if not switch.superseded and (gap := next(found.gaps(), None)):
        return gap.what
    if not switch.superseded and found.session.check == "pending":
        return "the content check has not finished"
    waiting = ""
    for each in found.leading:
        report, key = each.report, (found.session.id, switch.began, each.brick.id)
        if report.status != "Active" and not (switch.superseded and report.journal_latest):
            return f"{each.name} is {report.status.lower()}: {report.cause}".removesuffix(": ")
        # Two more rollovers cover the writes that were in flight.
        end = frozen.setdefault(key, report.journal_latest) + 2 * rollover_s
        # Without lag, the worker may still have to search for changes that have no record.
        is_sent = report.lag_s == 0 and report.complete_until >= end - rollover_s
        if report.journal_latest < end or not (is_sent or switch.superseded):
            waiting = "the last changes are being " + ("listed" if switch.superseded else "sent")
    return waiting


async def _compare_sites(context: FeatureContext, session: Session, switch: Switch) -> str:
    """Run a quick check of the frozen volumes. Return what to wait for, or "" if it has passed."""
    known = records.site_check(context.view(), session)
    if known is None or checks.obstacle(context.view(), session):
        return ""  # The command has warned about this.
    last = known.progress if known.failover == switch.began else None
    if last and last.result == "consistent" and not known.changing:
        return ""
    if last and last.incomplete and time.time() < last.ended + REPEAT_S:
        return f"the sites could not be compared: {last.incomplete[0]}"
    if last is None or last.ended:
        progress = CheckProgress(started=time.time())
        await changes.update(context, known, progress=progress, failover=switch.began, changing=0)
    return "the two sites are being compared"


async def _drain(
    context: FeatureContext, volume: model.Volume, session: Session, switch: Switch, own: Secondary
) -> str:
    found = await status.gather(context, context.view(), session)
    if (
        (known := found.known)
        and known.failover == switch.began
        and known.progress
        and known.progress.counts
    ):
        with contextlib.suppress(CommandError):
            await context.run_command(CANCEL.name, GeorepCancel(volume=volume.name), COMMAND_S)
        return "the two sites differ"
    if waiting := obstacle(found, switch, context.instance(Frozen), records.rollover_s(volume)):
        return waiting
    if not switch.superseded and (waiting := await _compare_sites(context, session, switch)):
        return waiting
    if switch.superseded:
        left = await unsent.gather(context, context.view(), volume, session)
        own = replace(own, superseded=True, has_unsent=bool(left.changes or left.incomplete))
    await changes.update(
        context,
        session,
        plan.put(context.view(), own.store_key, own),
        state="Stopped",
        switch=replace(switch, phase="handing-over", waiting=""),
    )
    return switch.waiting


async def _hand_over(
    context: FeatureContext, volume: model.Volume, session: Session, own: Secondary
) -> str:
    if own.invitation is None:
        return "this volume's invitation was replaced or used"
    if errors := await control.sync_accounts(context, volume):
        return errors[0]
    try:
        message = link.Promote(keys.token_text(own, own.invitation))
        await link.call(context, link.Login.of(session), message)
    except Refused as error:
        return f"{error.message} ({error.hint})"
    return f"{session.target} is becoming the primary"


async def _advance(context: FeatureContext, session: Session, switch: Switch) -> float:
    view = context.view()
    volume, own = view.volume(session.volume), records.secondary(view, session.volume)
    if volume is None or own is None:
        waiting = "this volume's invitation was revoked, so the failover can only be cancelled"
    elif switch.phase == "draining":
        waiting = await _drain(context, volume, session, switch, own)
    else:
        waiting = await _hand_over(context, volume, session, own)
    await changes.update(context, session, switch=replace(switch, waiting=waiting))
    return POLL_S if switch.phase == "draining" else REPEAT_S


async def reconcile(context: FeatureContext) -> float | None:
    sessions = records.sessions(context.view())
    delays = await asyncio.gather(*(_advance(context, s, s.switch) for s in sessions if s.switch))
    return min(delays, default=None)


CONTROLLER = Controller(
    name="geo-replication failover",
    reconcile=reconcile,
    watches=(records.SESSIONS,),
    leader_only=True,
)
