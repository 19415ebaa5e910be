"""Reads the administrator's own settings for Samba, with Samba's parser."""

import os
import re
from typing import NamedTuple

from gd2raft.features.share import files, programs
from gd2raft.memory_files import memory_file
from gd2raft.steps.step import StepFailed

FIXED = files.FIXED_GLOBALLY | files.FIXED_IN_SHARES


class Settings(NamedTuple):
    modules: tuple[str, ...] = ()
    problems: tuple[str, ...] = ()


async def read() -> Settings:
    """Return the global modules, and the settings that shares ignore for the sake of safety."""
    with open(memory_file("smb.conf"), "w") as conf:
        path = f"/proc/{os.getpid()}/fd/{conf.fileno()}"
        given = FIXED | {"include": str(files.INCLUDED)}
        print("[global]", *map(" = ".join, given.items()), sep="\n", file=conf, flush=True)
        try:
            output = await programs.run("testparm", "-svl", "--section-name=global", path)
        except StepFailed as error:
            return Settings(problems=(f"cannot read {files.INCLUDED}: {error}",))
    found = dict(re.findall(r"^\t(.+?) = (.*)$", output, re.MULTILINE))
    problems = (
        f"shares ignore `{name} = {found[name]}` because it can lose data, so remove it from "
        f"{files.INCLUDED}"
        for name, value in FIXED.items()
        if found.get(name, value).lower() != value
    )
    return Settings(tuple(found.get("vfs objects", "").replace(",", " ").split()), tuple(problems))
