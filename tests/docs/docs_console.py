"""Parses the ```console blocks of a Markdown file into commands and their expected output.

A command is `$ COMMAND`, or `# COMMAND` for root, and `> LINE` continues it. Other lines are the
output of the preceding command.
"""

import re
import textwrap
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[2]
BLOCK = re.compile(
    r"^(?:<!-- *(?P<mark>[\w-]+)[^\n]*-->\n)?(?P<indent> *)```console\n(?P<text>.*?)^(?P=indent)```$",
    re.S | re.M,
)


class Step(NamedTuple):
    """A command for bash, and the lines that it should print."""

    command: str
    output: tuple[str, ...]


class Block(NamedTuple):
    """`mark` is the first word of the HTML comment directly above the block, or empty."""

    mark: str
    steps: tuple[Step, ...]


def blocks(path: Path, after: str = "", before: str = "") -> list[Block]:
    """Return the blocks of a file, or of its part between two marks, including blocks in lists."""
    text = path.read_text()
    start = text.index(after) if after else 0
    end = text.index(before, start + 1) if before else len(text)
    return [
        Block(found["mark"] or "", steps(textwrap.dedent(found["text"])))
        for found in BLOCK.finditer(text[start:end])
    ]


def steps(text: str) -> tuple[Step, ...]:
    """
    >>> steps("$ echo a\\na\\n$ cat <<E\\n> b\\n> E\\nb\\n")
    (Step(command='echo a', output=('a',)), Step(command='cat <<E\\nb\\nE', output=('b',)))
    """
    found: list[tuple[list[str], list[str]]] = []
    for line in text.splitlines():
        if line[:2] in ("$ ", "# "):
            found.append(([line[2:]], []))
        elif line.startswith("> ") and not found[-1][1]:
            found[-1][0].append(line[2:])
        else:
            found[-1][1].append(line)
    return tuple(Step("\n".join(command), tuple(output)) for command, output in found)
