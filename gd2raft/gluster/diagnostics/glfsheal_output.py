"""Parses the output of glfsheal. This module does no I/O.

glfsheal prints one paragraph per brick: "Brick HOST:PATH", entries or counts, "Status: ..." and
totals. Its XML output cannot be combined with our own volfile. It prints line breaks in
file names as they are, so a line continues the previous entry unless it begins an entry or a whole
ending of a paragraph.
"""

import re
from typing import Any

PENDING, SPLIT_BRAIN, HEALING = "heal-pending", "split-brain", "possibly-healing"
CONNECTED = "Connected"
_MARKS = {" - Is in split-brain": SPLIT_BRAIN, " - Possibly undergoing heal": HEALING}
_COUNTS = {
    "Total Number of entries": "total-entries",
    "Number of entries": "total-entries",
    "Number of entries in heal pending": PENDING,
    "Number of entries in split-brain": SPLIT_BRAIN,
    "Number of entries possibly healing": HEALING,
}
_COUNT = re.compile(r"((?:Total )?Number of entries[a-z -]*): (-|[0-9]+)")
_ENDING = re.compile(
    rf"^Status: (?P<status>.*)(?P<counts>(?:\n{_COUNT.pattern})*)"
    r"(?=\n+Brick \S+:/|\n*\Z|\n+[^\n]*[Ff]ailed[^\n]*\n*\Z)",
    re.MULTILINE,
)
_HEADING = re.compile(r"^Brick (.*)\n?", re.MULTILINE)
_NEXT_ENTRY = re.compile(r"\n(?=/|<gfid:)")


def report_of(text: str, listed: str = PENDING) -> list[dict[str, Any]]:
    """Return one dictionary per brick, in the volume's order.

    Each has `brick` (HOST:PATH), `connected`, `status`, `entries` and the counts (None if unknown).
    `listed` is the state of unmarked entries, since the split-brain list does not mark them.

    >>> report_of("Brick n1:/b\\n/f - Is in split-brain\\n\\nStatus: Connected\\nNumber of entries: 1\\n")[0]["entries"]
    [{'path': '/f', 'state': 'split-brain'}]
    """
    found: list[dict[str, Any]] = []
    position = 0
    while heading := _HEADING.search(text, position):
        ending = _ENDING.search(text, heading.end())
        entries = text[heading.end() : ending.start() if ending else len(text)].strip("\n")
        status = ending["status"] if ending else ""
        brick = {
            "brick": heading[1],
            "connected": status == CONNECTED,
            "status": status,
            "total-entries": None,
            "entries": [_entry(each, listed) for each in _NEXT_ENTRY.split(entries) if each],
        }
        for name, count in _COUNT.findall(ending["counts"] if ending else ""):
            brick[_COUNTS.get(name, name)] = None if count == "-" else int(count)
        found.append(brick)
        position = ending.end() if ending else len(text)
    return found


def _entry(line: str, listed: str) -> dict[str, str]:
    line = line.rstrip("\n")
    for mark, state in _MARKS.items():
        if line.endswith(mark):
            return {"path": line[: -len(mark)], "state": state}
    return {"path": line.rstrip(), "state": listed}
