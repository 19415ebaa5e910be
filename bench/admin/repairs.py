"""Reads the commands that a repair prints for the files that it will not change unasked."""

from __future__ import annotations

import re
from collections.abc import Iterator

from bench.admin.contents import Contents
from bench.integrity import limits
from bench.integrity.cell import named_repairs, printed_words

_CHOICE = re.compile(r"`(gd2 volume repair .*?) --source BRICK`", re.DOTALL)


def printed(contents: Contents) -> Iterator[tuple[str, list[str]]]:
    """Yield the known fault behind each command, and its arguments."""
    for command in named_repairs(contents.pool, contents.volume):
        yield limits.ADVISED_REPAIR, printed_words(command)[1:]
    for arguments in _deletions_of_old_names(contents):
        yield limits.SURPLUS_LINK, arguments


def _deletions_of_old_names(contents: Contents) -> Iterator[list[str]]:
    """Two replicas cannot outvote an old name of a hard-linked file, so a person has to choose.

    The judge then reports the name as missing if the writers had not deleted it.
    """
    rules = [each for each in contents.limits if each.reason == limits.SURPLUS_LINK]
    status = contents.pool.rest("GET", f"/v1/volumes/{contents.volume}/check")
    for problem in status["problems"] if status and rules else ():
        if problem["kind"] != "missing" or not (choice := _CHOICE.search(problem["plan"])):
            continue
        surplus = f"{problem['path'].removeprefix('/')!r} should not exist"
        if any(rule.explains(surplus) for rule in rules):
            lacking = problem["bricks"][0]
            yield [*printed_words(choice[1])[1:], "--source", lacking, "--wait"]
