"""Checks that this machine has the xlators that `user.xlator.NAME` adds to bricks. This blocks."""

import os
from collections.abc import Iterable

from gd2raft.core.options.options import user_xlators
from gd2raft.process import installed


def trouble(options: Iterable[str]) -> str:
    """Describe an xlator that these options need and that is missing, or return "" if unknown."""
    if not (wanted := user_xlators(options)) or not (directory := installed.xlator_directory()):
        return ""
    for option, name in wanted.items():
        if not os.path.exists(path := f"{directory}/user/{name}.so"):
            return f"bricks cannot start with option {option}, because {path} is not installed"
    return ""
