"""Checks that this machine has the xlators that `user.xlator.NAME` adds to bricks. This blocks."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Iterable

from gd2raft.core.volumes.options import user_xlators
from gd2raft.process.spawn import find_program
from gd2raft.process.specs import Refusal

ASK_S = 5.0


def trouble(options: Iterable[str]) -> str:
    """Describe an xlator that these options need and that is missing, or return "" if unknown."""
    if not (wanted := user_xlators(options)):
        return ""
    try:  # Not cached, because the directory name contains the GlusterFS version.
        words = [find_program("glusterfsd"), "--print-xlatordir"]
        directory = subprocess.check_output(words, text=True, timeout=ASK_S).strip()
    except (Refusal, OSError, subprocess.SubprocessError):
        return ""
    for option, name in wanted.items():
        if not os.path.exists(path := f"{directory}/user/{name}.so"):
            return f"bricks cannot start with option {option}, because {path} is not installed"
    return ""
