"""Compares two outputs of `gluster`. This module does no I/O.

It ignores ids, ports, pids, times, column widths, and the order of options and peers. Commands
whose numbers vary (LOOSE) are compared without numbers. For commands that list a brick's recent
activity (SAMPLED), only the kinds of lines are compared.
"""

import re
import xml.etree.ElementTree as ET
from collections.abc import Iterable, Iterator
from typing import NamedTuple

LOOSE = re.compile(
    r" (profile|top|mem|inode|fd|callpool|detail|clients|client-list|statistics"
    r"|(rebalance|remove-brick) .*(status|stop))( |$)"
)
SAMPLED = re.compile(r" (profile|top|inode|fd|callpool|statistics(?! heal-count))( |$)")
HEAL_INFO = re.compile(r" heal \S+ info")
"""Its files are in the order of their random ids."""
SAMPLE = re.compile(
    r".*ns .*|N\t\t.*| N [/<].*|Count\t.*|MBps .*| ?(Block Size|No. of \w+):.*|[= ]+|.*/(fop|block|file)(/.*)?"
)
"""A row of operations or files, or the head of such rows."""
NUMBERS = {"pid", "port", "tcp", "size", "free", "sizeTotal", "sizeFree", "runtime", "lookups"}
"""XML elements; their 0 and N/A stay."""
KEPT = {"opRet", "opErrno", "status", "type", "nodeCount", "volumeCount", "brickCount", "count"}
"""Elements that keep their numbers in LOOSE commands too."""
UNORDERED = {"options": "name", "peerStatus": "hostname"}
"""Elements whose children come in any order, with the field to sort them by."""
UNORDERED_FROM = (
    "Options Reconfigured",
    "UUID\t",
    "Self-heal Daemon on",
    "Bitrot Daemon on",
    "Quota Daemon on",
    "Scrubber Daemon on",
)
"""Lines that begin so, and those that follow up to an empty one, too."""
TIME = (
    r"\d{4}[-.]\d\d[-.]\d\d[ -_]\d\d[:_]\d\d[:_]\d\d(\.\d+)?( [+-]\d{4}| UTC)?"
    r"|\w{3} \w{3} +\d+ \d\d:\d\d:\d\d \d{4}|\d+:\d\d:\d\d"
)
WORDS = (
    (r"[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}", "ID"),
    (r"\b[0-9a-f]{32}\b", "ID"),
    (TIME, "TIME"),
    (r"_\d{8}_\d{6}\b|_\d{9,10}\b", "_TIME"),
    (r"(\.(port|spacefree|Client\d+\.(hostname|bytes\w+))): [1-9].*", r"\1: N"),  # get-state
)
HINT = re.compile(r"\nHint: [^\n<]*")
"""gd2raft adds its advice to a refusal as a line of its own, also inside the XML element."""
PROCESS = re.compile(r"^(Brick|\S+ Daemon|Self-heal Daemon) .*\s[YN]\s")


class Output(NamedTuple):
    code: int
    out: str
    err: str


def without_hints(output: Output) -> Output:
    """Remove gd2raft's advice from a refusal, and leave the rest as it is.

    >>> without_hints(Output(1, "<opErrstr>no\\nHint: wait</opErrstr>", "no\\nHint: wait\\n"))
    Output(code=1, out='<opErrstr>no</opErrstr>', err='no\\n')
    """
    return Output(output.code, HINT.sub("", output.out), HINT.sub("", output.err))


def differences(command: str, theirs: Output, ours: Output) -> Iterator[str]:
    """List the lines that only glusterd prints (`-`) or only gd2raft prints (`+`)."""
    loose = bool(LOOSE.search(command))
    if theirs.code != ours.code:
        yield f"exit: {theirs.code} became {ours.code}"
    for stream in ("out", "err"):
        lines = xml_lines if "--xml" in command and stream == "out" else text_lines
        old, new = (lines(getattr(side, stream), loose) for side in (theirs, ours))
        if SAMPLED.search(command):
            old, new = _kinds(old), _kinds(new)
        yield from (f"- {line}" for line in _without(old, new))
        yield from (f"+ {line}" for line in _without(new, old))
        if old != new and not HEAL_INFO.search(command) and sorted(old) == sorted(new):
            yield f"std{stream}: the same lines in another order"


def text_lines(text: str, loose: bool = False) -> list[str]:
    """Collapse runs of blanks. Tabs are kept, because programs split `pool list` on them.

    >>> text_lines("Brick n1:/b   49152     0          Y       511  ")
    ['Brick n1:/b N 0 Y N']
    """
    lines = []
    for line in _plain(text).splitlines():
        if loose:
            line = re.sub(r"\b\d+(\.\d+)?\s?([KMGT]?i?B|Bytes)?\b", "N", line)
        elif PROCESS.match(line):
            line = re.sub(r"(?<=\s)[1-9]\d+(?=\s|$)", "N", line)
        lines.append(re.sub(r"-{3,}", "---", re.sub(r" +", " ", line)).rstrip(" "))
    return list(_sorted_parts(lines))


def xml_lines(text: str, loose: bool = False) -> list[str]:
    """Return the path, attributes and text of each element.

    >>> xml_lines("<a><pid>511</pid></a>")
    ['/a', '/a/pid N']
    """
    try:
        root = ET.fromstring(text)
    except ET.ParseError:
        return text_lines(text, loose)
    return list(_elements(root, "", loose))


def _elements(element: ET.Element, above: str, loose: bool) -> Iterator[str]:
    path = f"{above}/{element.tag}"
    value = _plain((element.text or "").strip())
    if loose and element.tag not in KEPT:
        value = re.sub(r"\d+(\.\d+)?", "N", value)
    elif element.tag in NUMBERS:
        value = re.sub(r"[1-9]\d*(\.\d+)?", "N", value)
    attributes = (f"{key}={_plain(value)}" for key, value in sorted(element.attrib.items()))
    yield " ".join([path, *attributes, value]).strip()
    children = list(element)
    if key := UNORDERED.get(element.tag):
        children.sort(key=lambda child: child.findtext(key) or "")
    if element.tag == "volume":  # the services, as their peers have answered
        children.sort(key=_service)
    for child in children:
        yield from _elements(child, path, loose)


def _kinds(lines: Iterable[str]) -> list[str]:
    return sorted({line for line in lines if not SAMPLE.fullmatch(line)})


def _service(node: ET.Element) -> tuple[str, str]:
    name = node.findtext("hostname") or ""
    return (name, node.findtext("path") or "") if name.endswith(" Daemon") else ("", "")


def _plain(text: str) -> str:
    for pattern, word in WORDS:
        text = re.sub(pattern, word, text)
    return text


def _sorted_parts(lines: list[str]) -> Iterator[str]:
    """Options and peers are paragraphs or lines in any order."""
    if lines and lines[0].startswith("Number of Peers"):
        yield lines[0]
        yield from sorted(part.strip("\n") for part in "\n".join(lines[1:]).split("\n\n"))
        return
    if any(line.startswith("State of scrub") for line in lines):
        yield from sorted(lines)
        return
    group: list[str] = []
    for line in lines:
        if group and (not line or line.startswith(("Volume Name", "Task Status"))):
            yield from sorted(group)
            group = []
        if group or line.startswith(UNORDERED_FROM) or ".options." in line:
            group.append(line)
        else:
            yield line
    yield from sorted(group)


def _without(lines: Iterable[str], others: Iterable[str]) -> list[str]:
    left = list(others)
    found = []
    for line in lines:
        if line in left:
            left.remove(line)
        else:
            found.append(line)
    return found
