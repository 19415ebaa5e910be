"""Volfiles for the daemon's own mounts that have only one xlator of a client and those below it."""

import re

PREFIX = "gd2-repair/"


def volfile_id(volume: str, top: str) -> str:
    return f"{PREFIX}{volume}/{top}"


def graph_below(volfile: str, top: str) -> str:
    """Return the blocks of a volfile that `top` consists of."""
    blocks = re.findall(r"^(volume (\S+)\n.*?^end-volume\n)", volfile, re.MULTILINE | re.DOTALL)
    needed = {top}
    kept = []
    for block, name in reversed(blocks):
        if name in needed:
            kept.append(block)
            needed.update(" ".join(re.findall(r"^\s*subvolumes (.*)", block, re.MULTILINE)).split())
    return "\n".join(reversed(kept))
