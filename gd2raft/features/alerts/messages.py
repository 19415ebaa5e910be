"""Words reports as one message in plain text, in the layout of `gd2 health`."""

from collections.abc import Iterator, Sequence
from datetime import UTC, datetime

from gd2raft.core.wording import listed
from gd2raft.features.alerts.records import RANK, Message
from gd2raft.features.alerts.rules import Change, Report, clipped, printable

ENTRIES_BYTES_MAX, LINE_BYTES_MAX, CONSEQUENCES_MAX = 5000, 700, 4
KINDS = {"error": "failure", "warning": "warning", "info": "info"}
LABELS = {
    Change.NEW: "",
    Change.WORSE: " (now worse)",
    Change.RETURNED: " (again)",
    Change.REPEATED: " (once more)",
    Change.LASTING: " (reminder)",
    Change.CLEARED: " has cleared",
}


def compose(reports: Sequence[Report], sender: str, now: float) -> Message:
    """Return one message for all reports, with the most severe problem first."""
    ordered = sorted(reports, key=lambda each: (not each.cause, -RANK[each.incident.severity]))
    entries, room = list[str](), ENTRIES_BYTES_MAX
    for report in ordered:
        entry = "\n".join(clipped(printable(line), LINE_BYTES_MAX) for line in _lines(report))
        if (room := room - len(entry.encode())) < 0 and entries:
            entries.append(f"... and {len(ordered) - len(entries)} more. Run: gd2 health")
            break
        entries.append(entry)
    subject = listed(list(dict.fromkeys(map(_heading, ordered))), 3)
    kind = KINDS[ordered[0].incident.severity] if ordered[0].cause else "success"
    return _signed(subject, "\n\n".join(entries), kind, sender, now)


def trial(sender: str, now: float) -> Message:
    return _signed(
        "test", "This is a test. The pool's alerts will arrive here.", "info", sender, now
    )


def _signed(subject: str, text: str, kind: str, sender: str, now: float) -> Message:
    sender, moment = printable(sender), datetime.fromtimestamp(now, UTC)
    body = f"{text}\n\nReported by peer {sender} on {moment:%Y-%m-%d at %H:%M} UTC."
    return Message(title=f"gd2raft on {sender}: {subject}", body=body, kind=kind)


def _heading(report: Report) -> str:
    return report.incident.code + LABELS[report.change]


def _lines(report: Report) -> Iterator[str]:
    if report.cause is None:
        yield f"{_heading(report)}. The problem was: {report.incident.what}"
        return
    finding, consequences = report.cause
    yield f"{_heading(report)}: {finding.what}"
    if consequences:
        yield "  As a result:"
    yield from (f"    {each.code}: {each.what}" for each in consequences[:CONSEQUENCES_MAX])
    if hidden := consequences[CONSEQUENCES_MAX:]:
        yield f"    ... and {len(hidden)} more"
    yield f"  What to do: {finding.do.removesuffix(finding.command).rstrip()}"
    if finding.command:
        yield f"    {finding.command}"
    if report.change is Change.RETURNED:
        yield "  This problem comes and goes. It clears when it has been absent for an hour."
