"""Handles `gluster volume set help` and `help-xml`."""

import asyncio
import functools
import subprocess
import sys
from pathlib import Path

import msgspec
import structlog

from gd2raft.gluster_cli.call import GlusterCall
from gd2raft.process.installed import xlator_directory
from gd2raft.rest.schemas import OptionHelp

READER = Path(__file__).with_name("installed_help.py")
READ_S = 30.0
XML_HEAD = '<?xml version="1.0" encoding="UTF-8" standalone="yes"?>'
XML_ESCAPES = str.maketrans({"&": "&amp;", "<": "&lt;", ">": "&gt;", '"': "&quot;"})

Described = list[tuple[str, str, str]]
"""A list of (name, default, description)."""

log = structlog.get_logger("gluster-cli")


async def help_text(call: GlusterCall, *, as_xml: bool) -> str:
    """Return the help with GlusterFS's descriptions, or with ours if those cannot be read."""
    try:
        options = await asyncio.to_thread(installed)
    except (OSError, subprocess.SubprocessError, msgspec.DecodeError) as error:
        log.warning(
            "cannot read the option descriptions from GlusterFS, so `gluster volume set help` "
            "uses those of gd2raft instead",
            cause=str(error),
        )
        known: list[OptionHelp] = await call.get("/v1/options")
        options = [(o.name, o.default_value, o.help) for o in known if o.documented]
    if not as_xml:
        return "".join(
            f"Option: {name}\nDefault Value: {default}\nDescription: {text}\n\n"
            for name, default, text in options
        )
    elements = "".join(
        f"<option><defaultValue>{default.translate(XML_ESCAPES)}</defaultValue>"
        f"<description>{text.translate(XML_ESCAPES)}</description><name>{name}</name></option>"
        for name, default, text in options
    )
    return f"{XML_HEAD}\n<options>{elements}</options>\n"


@functools.cache
def installed() -> Described:
    command = [sys.executable, "-I", "-S", str(READER), str(xlator_directory() or "/")]
    done = subprocess.run(command, capture_output=True, check=True, timeout=READ_S)
    return msgspec.json.decode(done.stdout, type=Described)
