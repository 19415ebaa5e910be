"""Formats health findings as entries: a cause, its consequences, and what to do about it."""

import time
from collections.abc import Iterator, Sequence
from datetime import datetime
from typing import Any, NamedTuple

from gd2cli.output.tables import Paint, counted
from gd2cli.output.wrapping import clean, wrapped
from gd2cli.times import ago

ENTRIES_MAX, CAUSES_MAX, CONSEQUENCES_MAX, VOLUMES_MAX = 30, 5, 3, 20
STYLES = {"error": "bad", "warning": "warn"}
Finding = dict[str, Any]


class Entry(NamedTuple):
    """Findings that have the same code and advice, and the findings that follow from them."""

    causes: list[Finding]
    consequences: list[Finding]

    @property
    def is_notice(self) -> bool:
        return all(each["severity"] == "info" for each in (*self.causes, *self.consequences))


def entries_of(findings: Sequence[Finding]) -> list[Entry]:
    """Group the findings. An entry takes the place of its most severe finding."""
    by_id = {finding["id"]: finding for finding in findings if finding.get("id")}
    entries: dict[tuple[str, str], Entry] = {}
    for finding in findings:
        cause = by_id.get(finding.get("cause"), finding)
        entry = entries.setdefault((cause["code"], _purpose(cause)), Entry([], []))
        (entry.causes if cause is finding else entry.consequences).append(finding)
    return list(entries.values())


def _purpose(finding: Finding) -> str:
    """Return the advice without a final command, because commands get lines of their own."""
    return str(finding["do"].removesuffix(finding.get("command") or "").rstrip())


def count_of(findings: Sequence[Finding]) -> int:
    """Count the findings, including the similar ones that a brief answer omits."""
    return sum(1 + int(finding.get("omitted", 0)) for finding in findings)


def tally(entries: Sequence[Entry]) -> str:
    """Count the causes. Notices are counted apart, because they do not make the pool unhealthy."""
    notices = sum(count_of(entry.causes) for entry in entries if entry.is_notice)
    problems = counted(sum(count_of(entry.causes) for entry in entries) - notices, "problem")
    return f"{problems} and {counted(notices, 'notice')}" if notices else problems


def full_lines(entry: Entry, paint: Paint) -> Iterator[str]:
    """Yield an entry as `gd2 health` shows it."""
    label = "notice " if entry.is_notice else ""
    others = _volumes_alike(entry)
    causes = entry.causes[:1] if others else entry.causes
    for cause in causes[:CAUSES_MAX]:
        yield from _finding_lines(cause, paint, label, "" if label else _age(cause))
    yield from more(0 if others else count_of(causes) - CAUSES_MAX, "  ")
    if others:
        unnamed = count_of(entry.causes) - 1 - VOLUMES_MAX
        rest = f" and {unnamed} more" if unnamed > 0 else ""
        text = f"The same applies to {', '.join(others[:VOLUMES_MAX])}{rest}."
        yield from wrapped(text, "  ", "  ", paint.prose_columns)
    if entry.consequences:
        yield "  As a result:"
    for same in _by_code(entry.consequences):
        for finding in same[:CONSEQUENCES_MAX]:
            yield from _finding_lines(finding, paint, "    ")
        yield from more(count_of(same) - CONSEQUENCES_MAX, "    ")
    before = "  " if label else "  What to do: "
    yield from wrapped(_purpose(entry.causes[0]), before, "  ", paint.prose_columns)
    commands = dict.fromkeys(cause.get("command", "") for cause in causes[:CAUSES_MAX])
    for command in filter(None, commands):
        yield f"    {clean(command)}"


def _volumes_alike(entry: Entry) -> list[str]:
    """Return the volumes after the first, if a notice says the same about each of them."""
    if not entry.is_notice:
        return []
    names = [cause.get("about", {}).get("name", "") for cause in entry.causes]
    pairs = zip(entry.causes, names, strict=True)
    texts = {tuple(cause["what"].split(f"volume {name} ")) for cause, name in pairs}
    return names[1:] if len(texts) == 1 and len(texts.pop()) > 1 else []


def brief_lines(entry: Entry, paint: Paint) -> Iterator[str]:
    """Yield an entry as `gd2 status` shows it."""
    others = count_of(entry.causes) - 1
    suffix = f" (and {others} more)" if others else ""
    yield from _finding_lines(entry.causes[0], paint, "  ", suffix)
    if entry.consequences:
        codes = ", ".join(same[0]["code"] for same in _by_code(entry.consequences))
        yield from wrapped(codes, "    As a result: ", "      ", paint.prose_columns)


def more(hidden: int, indent: str = "") -> list[str]:
    return [f"{indent}... and {hidden} more (--json shows all)"] if hidden > 0 else []


def _by_code(findings: Sequence[Finding]) -> list[list[Finding]]:
    codes = dict.fromkeys(finding["code"] for finding in findings)
    return [[finding for finding in findings if finding["code"] == code] for code in codes]


def _finding_lines(finding: Finding, paint: Paint, before: str, note: str = "") -> list[str]:
    code, indent = finding["code"], " " * (len(before) - len(before.lstrip()) + 2)
    first, *rest = wrapped(f"{code}{note}: {finding['what']}", before, indent, paint.prose_columns)
    return [first.replace(code, paint(STYLES.get(finding["severity"], ""), code), 1), *rest]


def _age(finding: Finding) -> str:
    """Say how long the problem has lasted, unless it was only just noticed."""
    since, now = finding.get("since"), time.time()
    if not since:
        return ""
    if finding.get("since-exact", True):
        return f" (for {ago(since, now)})"
    noticed = datetime.fromisoformat(since).timestamp()
    return f" (for at least {ago(since, now)})" if now - noticed >= 60 else ""
