"""Serves the dashboard's static files, with headers that forbid loading from other sites."""

import asyncio
import functools
import hashlib
from importlib import resources
from typing import NamedTuple

from gd2raft.core.plan import NotFound
from gd2raft.rest.call import Call
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import Routes

TYPES = {
    "html": "text/html; charset=utf-8",
    "css": "text/css; charset=utf-8",
    "js": "text/javascript; charset=utf-8",
    "svg": "image/svg+xml",
}
HEADERS = {
    "Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; "
    "img-src 'self'; connect-src 'self'; form-action 'none'; base-uri 'none'; "
    "frame-ancestors 'none'",
    "X-Content-Type-Options": "nosniff",
    "Referrer-Policy": "no-referrer",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cache-Control": "no-cache",
}
"""With no-cache, browsers revalidate by ETag and so load the new pages after an upgrade."""
ROUTES = Routes()


class File(NamedTuple):
    body: bytes
    content_type: str
    etag: str


@ROUTES.read("GET /", "home", status=302, public=True)
async def home(call: Call) -> Reply:
    """Redirect to the dashboard."""
    return Reply(status=302, headers={"Location": "/ui"})


@ROUTES.read("GET /ui", "dashboard", media=TYPES["html"], public=True)
async def page(call: Call) -> Reply:
    """Get the dashboard's HTML page."""
    return await _reply(call, "index.html")


@ROUTES.read(
    "GET /ui/{file}", "dashboard-file", media=",".join(TYPES.values()), errors=(404,), public=True
)
async def file(call: Call) -> Reply:
    """Get a static file of the dashboard."""
    return await _reply(call, call.fields["file"])


async def _reply(call: Call, name: str) -> Reply:
    found = (await asyncio.to_thread(files)).get(name)
    if found is None:
        raise NotFound(
            f"the dashboard has no file {name[:100]}; check the URL, or reload the dashboard at "
            "/ui",
            hint="open /ui",
        )
    headers = {**HEADERS, "ETag": found.etag}
    if call.headers.get("If-None-Match") == found.etag:
        return Reply(status=304, headers=headers)
    return Reply(body=found.body, content_type=found.content_type, headers=headers)


@functools.cache
def files() -> dict[str, File]:
    made = {}
    for each in (resources.files("gd2raft.rest.ui") / "static").iterdir():
        body, ending = each.read_bytes(), each.name.rpartition(".")[2]
        if ending in TYPES:
            etag = f'"{hashlib.sha256(body).hexdigest()[:16]}"'
            made[each.name] = File(body, TYPES[ending], etag)
    return made
