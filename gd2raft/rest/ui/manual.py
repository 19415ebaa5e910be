"""Serves the pages and pictures of the installed manual, which the dashboard displays."""

import asyncio
import re
import sysconfig
from pathlib import Path

import gd2raft
from gd2raft.core.plan import NotFound
from gd2raft.rest.call import Call
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import Parameter, Routes

ROOTS = (
    Path(gd2raft.__file__).parents[1],
    Path(sysconfig.get_path("data"), "share/gd2raft/root/usr/share/doc/gd2raft"),
    Path("/usr/share/doc/gd2raft"),
)
"""Where the manual is in a checkout, in an installed wheel, and in the packages."""
INDEX = str(Path("docs", "README.md"))
TYPES = {".md": "text/markdown; charset=utf-8", ".png": "image/png", ".svg": "image/svg+xml"}
NAMES = re.compile(
    r"(README|CHANGELOG|bench/RESULTS[\w-]{0,99}|bench(/\w{1,99}){1,2}/README)\.md"
    r"|docs(/\w[\w-]{0,99}){1,6}\.(md|png|svg)"
)
"""The files that may be read. No part of such a name can be `..`."""
HEADERS = {
    "Content-Security-Policy": "default-src 'none'; style-src 'unsafe-inline'",
    "X-Content-Type-Options": "nosniff",
}
PAGE = Parameter(
    "page", f"A page or a picture of the manual. The default is {INDEX}.", reach="volume"
)
ROUTES = Routes()


@ROUTES.read(
    "GET /ui/manual",
    "manual-page",
    media=",".join(TYPES.values()),
    parameters=(PAGE,),
    errors=(404,),
    scope="any",
)
async def get_page(call: Call) -> Reply:
    """Get a page of the manual as Markdown, or one of its pictures."""
    name = call.query.get(PAGE.name, INDEX)
    content = await asyncio.to_thread(_read, name)
    return Reply(body=content, content_type=TYPES[Path(name).suffix], headers=HEADERS)


def _read(name: str) -> bytes:
    root = next((root for root in ROOTS if (root / INDEX).is_file()), None)
    if root is None:
        raise NotFound(
            "the manual is not installed on this peer",
            hint="the packages install it in /usr/share/doc/gd2raft, and the source has it in docs",
        )
    if not NAMES.fullmatch(name) or not (root / name).is_file():
        raise NotFound(f"the manual has no page {name[:100]!r}", hint=f"its index is {INDEX}")
    return (root / name).read_bytes()
