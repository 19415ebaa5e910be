"""Makes text safe for a terminal and wraps it, so that a command in it can still be copied."""

import re
from collections.abc import Iterator
lazy from unicodedata import combining, east_asian_width

COLUMNS = 100
# Most commands wrap nothing, so the patterns are compiled at their first use.
_PROGRAM = r"(?:gd2|gluster|^ssh|rm|wipefs|lvremove|vgremove|chmod|mkdir|mount(?= -))"
_COMMAND = rf"{_PROGRAM} (?:'[^']*'|[^;])*"
_UNBROKEN = rf"(\s*)((?:`[^`]*`|(?:^|(?<=[:;\]] )){_COMMAND}|\S)+)"
"""A word, text in backticks, or a command that begins the line or follows a colon or a semicolon."""
_ARGUMENT = r"""(\s*)((?:'[^']*'|"[^"]*"|\\.|\S)+)"""
_COLOUR = r"\x1b\[[0-9;]*m"


def clean(text: str) -> str:
    """Replace control characters, so that untrusted text cannot control the terminal.

    >>> clean("a\\x1b[31mb")
    'a?[31mb'
    """
    if text.isprintable():
        return text
    return "".join(c if c.isprintable() else " " if c in "\n\t\r" else "?" for c in text)


def clean_lines(text: str) -> str:
    return "\n".join(clean(line) for line in text.splitlines())


def width(text: str) -> int:
    """Return the number of terminal columns that the text occupies."""
    if "\x1b" in text:
        text = re.sub(_COLOUR, "", text)
    if text.isascii():
        return len(text)
    return sum(0 if combining(c) else 2 if east_asian_width(c) in "WF" else 1 for c in text)


def wrapped(text: str, first: str = "", rest: str = "", columns: int = COLUMNS) -> list[str]:
    """Return the lines of the cleaned text. `first` and `rest` are their prefixes.

    >>> wrapped("Then run `gd2 volume list` again.", "- ", "  ", 22)
    ['- Then run', '  `gd2 volume list`', '  again.']
    """
    return _filled(re.findall(_UNBROKEN, clean(text).strip()), first, rest, columns)


def fitted(line: str, columns: int, rest: str | None = None) -> list[str]:
    """Break a finished line that is too wide. `rest` is the prefix of the lines after the first.

    A command that needs several lines continues after a backslash, as in a shell. A single word and
    a line that is a file's path are left to the terminal.
    """
    text = line.lstrip()
    if width(line) <= columns or text.startswith("/"):
        return [line]
    indent = line[: len(line) - len(text)]
    rest = indent + ("  " if indent else "    ") if rest is None else rest
    lines = _filled(re.findall(_UNBROKEN, text), indent, rest, columns)
    return [part for each in lines for part in _continued(each, columns)]


def _filled(words: list[tuple[str, str]], first: str, rest: str, columns: int) -> list[str]:
    """Fill lines with words, each of which is given with the spaces before it."""
    lines = [first + (words[0][1] if words else "")]
    for gap, word in words[1:]:
        if width(lines[-1] + gap + word) > columns:
            lines.append(rest + word)
        else:
            lines[-1] += gap + word
    return lines


def _continued(line: str, columns: int) -> Iterator[str]:
    """Break a line that holds one command between its arguments."""
    text = line.lstrip()
    if width(line) <= columns or not re.match(rf"\(?`?{_COMMAND}", text):
        yield line
        return
    indent = line[: len(line) - len(text)]
    *begun, last = _filled(re.findall(_ARGUMENT, text), indent, indent + "  ", columns - 2)
    yield from (f"{each} \\" for each in begun)
    yield last
