"""Builds the events of repairs that no command records."""

import time

from gd2raft.core.events import Event, Severity
from gd2raft.core.wording import counted
from gd2raft.features.check.records import Run


def started(run: Run) -> Event:
    return _event("REPAIR_STARTED", run, {})


def finished(run: Run) -> Event:
    """Say what a repair has changed. The log of its peer has every action."""
    more = run.changed - len(run.changes)
    rest = [f"and {more} more"] if more > 0 else []
    changes = "; ".join([*run.changes, *rest])
    data = {
        "kind": "automatic repair" if run.cause else "repair",
        "changed": counted(run.changed, "change"),
        "changes": changes or "none",
        "result": run.progress.result,
    }
    is_sound = run.progress.result == "consistent"
    return _event("REPAIR_FINISHED", run, data, Severity.INFO if is_sound else Severity.WARNING)


def _event(name: str, run: Run, data: dict[str, str], severity: Severity = Severity.INFO) -> Event:
    data = {"volume": run.volume, "cause": run.cause, **data}
    return Event(
        name=name,
        at=time.time(),
        peer_id=run.peer_id,
        volume=run.volume,
        data=data,
        severity=severity,
    )
