"""Reads the commands that a repair prints for the files that it will not change unasked."""

import re
from collections.abc import Iterator

from bench.admin import failures
from bench.admin.contents import Contents
from bench.integrity import limits
from bench.integrity.cell import named_repairs, printed_words
from bench.rig.rest import Json

_CHOICE = re.compile(r"`(gd2 volume repair .*?) --source BRICK`", re.DOTALL)


def printed(contents: Contents) -> Iterator[tuple[str, list[str]]]:
    """Yield the known fault behind each command, and its arguments."""
    for command in named_repairs(contents.pool, contents.volume):
        yield limits.ADVISED_REPAIR, printed_words(command)[1:]
    status = contents.pool.rest("GET", f"/v1/volumes/{contents.volume}/check")
    for problem in status["problems"] if status else ():
        offer = _CHOICE.search(problem["plan"])
        if offer and problem["kind"] == "missing" and (choice := _choice(contents, problem)):
            reason, source = choice
            yield reason, [*printed_words(offer[1])[1:], "--source", source, "--wait"]


def _choice(contents: Contents, problem: Json) -> tuple[str, str] | None:
    """Return the known fault that explains a name on only some bricks, and the brick to trust.

    The judge reports it afterwards if that name was kept or given up wrongly.
    """
    surplus = f"{problem['path'].removeprefix('/')!r} should not exist"
    for limit in contents.limits:
        if limit.reason == limits.SURPLUS_LINK and limit.explains(surplus):
            return limit.reason, problem["bricks"][0]
    if contents.inherited:
        holder = next(copy for copy in problem["copies"] if copy.get("exists", True))
        return failures.HALF_DONE, holder["brick"]
    return None
