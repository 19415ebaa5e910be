"""Route declarations, and the router that finds the route for a method and path.

This module performs no I/O and must not depend on what any route does.
"""

import functools
import re
from collections.abc import Awaitable, Callable, Iterable, Mapping
from types import MethodType
from typing import Any
from urllib.parse import unquote_to_bytes

import msgspec
from msgspec.structs import replace

from gd2raft.core.plan import BadExtension, NotFound, Refused
from gd2raft.core.security.inputs import Reach
from gd2raft.core.users import Role, Scope
from gd2raft.rest.call import REVISION_MAX, Call
from gd2raft.rest.reply import NotAllowed, Reply

Handler = Callable[[Call], Awaitable[Reply]]

_BAD_ESCAPE = re.compile(r"%(?![0-9A-Fa-f]{2})")


class Parameter(msgspec.Struct, frozen=True):
    """A query parameter.

    `type` is an OpenAPI type and `bounds` holds further JSON Schema keywords. Both serve only as
    documentation. The code that reads the value validates it. A parameter that takes free text
    declares its `reach` (core/security/inputs.py).
    """

    name: str
    summary: str
    type: str = "string"
    bounds: Mapping[str, Any] = {}
    reach: Reach | None = None


_SECONDS_TO_600, _SECONDS_TO_300 = (
    r"^0{0,3}([1-9][0-9]?|[1-5][0-9]{2}|600)s?$",
    r"^0{0,3}([1-2]?[0-9]{1,2}|300)s?$",
)
"""The default maximums of backend.Limits as patterns. A test checks that they agree."""

MIN_REVISION = Parameter(
    "min-revision",
    "Answer only after this peer's copy of the configuration has reached this revision. The peer "
    "waits up to 5 s for that.",
    "integer",
    {"minimum": 0, "maximum": REVISION_MAX},
)
CONSISTENCY = Parameter(
    "consistency",
    "`local` (the default) reads this peer's copy of the configuration. `linearizable` includes "
    "every change that was acknowledged before the request.",
    bounds={"enum": ["local", "linearizable"]},
)
LIMIT = Parameter(
    "limit",
    "The maximum number of items to return. X-Gluster-Next-Cursor identifies the next page.",
    "integer",
    {"minimum": 1, "maximum": 1000},
)
CURSOR = Parameter(
    "cursor", "The X-Gluster-Next-Cursor header of the previous page.", reach="volume"
)
KEY = Parameter("key", "Return only items that have this metadata key.", reach="volume")
VALUE = Parameter("value", "Return only items that have this metadata value.", reach="volume")
ONLINE = Parameter(
    "online",
    "Return only online peers (`true`) or only offline peers (`false`).",
    type="boolean",
)
VOLUME = Parameter("volume", "Return only items that belong to this volume.", reach="volume")
BRICK = Parameter(
    "brick",
    "Return only this brick, given as PEER:/path.",
    bounds={"pattern": "^[^/]+:/"},
    reach="volume",
)
TIMEOUT = Parameter(
    "timeout",
    "How long the client waits for the answer, in seconds (`30` or `30s`).",
    bounds={"pattern": _SECONDS_TO_600},
    reach="volume",
)

WAIT = Parameter(
    "wait",
    "How long to wait for the job to finish, in seconds (`30` or `30s`). The status is 202 if "
    "the job is still running after that.",
    bounds={"pattern": _SECONDS_TO_300},
    reach="volume",
)

READ = (MIN_REVISION, CONSISTENCY)
PAGED = (*READ, LIMIT, CURSOR)


class Endpoint(msgspec.Struct, frozen=True, kw_only=True):
    """The declaration of a route.

    public       True if the route needs no token
    reply        type of the response body, or None for no body
    request      type of the JSON body, which excludes the fields in `not_in_body`
    plain_body   type of a JSON body that is not a struct, in place of `request`
    path_values  the valid values of each path field, for the OpenAPI document
    path_reach   what each other path field can reach (core/security/inputs.py)
    statuses     additional success statuses that have the same body
    media        content type of a response body that is not JSON
    etag         True if the response has an ETag
    if_match     the path field that names the object of If-Match
    command      name of the command through which the route changes the state
    slow         True if the route gets the time of a command, although it is none
    errors       error statuses in addition to those that every route has
    changes      whether a request writes, starts or resets anything, or None if not declared
    changes_if   for a route that otherwise only reads: says what a request would change, or ""
    role         the required role (see `least_role`)
    scope        see core.users
    """

    name: str
    method: str
    path: str
    handler: Handler
    summary: str
    status: int = 200
    statuses: tuple[int, ...] = ()
    reply: Any = None
    request: Any = None
    plain_body: Any = None
    not_in_body: tuple[str, ...] = ()
    parameters: tuple[Parameter, ...] = ()
    path_values: Mapping[str, tuple[str, ...]] = {}
    path_reach: Mapping[str, Reach] = {}
    errors: tuple[int, ...] = ()
    media: str = ""
    etag: bool = False
    if_match: str = ""
    command: str = ""
    slow: bool = False
    public: bool = False
    changes: bool | None = None
    changes_if: Callable[[Call], str] | None = None
    role: Role | None = None
    scope: Scope = ""

    @property
    def least_role(self) -> Role:
        """The required role. The default is admin for a change, and otherwise viewer.

        An extension's route without a declaration counts as a change unless its method is GET.
        """
        changes = self.method != "GET" if self.changes is None else self.changes
        return self.role or ("admin" if changes else "viewer")

    @property
    def path_fields(self) -> tuple[str, ...]:
        """
        >>> from gd2raft.rest.routes import fields_of
        >>> fields_of("/v1/volumes/{volume}/options/{name}")
        ('volume', 'name')
        """
        return fields_of(self.path)


class Routes(list[Endpoint]):
    """The routes of one module, each declared by the decorator `read` or `change` on its handler.

    The first paragraph of the handler's docstring becomes the route's summary. `defaults` and
    `more` are fields of Endpoint.

    >>> routes = Routes()
    >>> @routes.read("GET /ping", "ping", public=True)
    ... async def ping(call):
    ...     "Whether the daemon answers."
    >>> routes[0].path, routes[0].summary
    ('/ping', 'Whether the daemon answers.')
    """

    def __init__(self, **defaults: Any) -> None:
        super().__init__()
        self._defaults = defaults

    def read[H: Callable[..., Awaitable[Reply]]](
        self, route: str, name: str, reply: Any = None, **more: Any
    ) -> Callable[[H], H]:
        """Declare a route that changes nothing in the state, on disks or in processes."""
        return self.add(route, name, reply, changes=False, **more)

    def change[H: Callable[..., Awaitable[Reply]]](
        self, route: str, name: str, reply: Any = None, **more: Any
    ) -> Callable[[H], H]:
        """Declare a route that writes, starts or resets something. Viewers cannot call it."""
        return self.add(route, name, reply, changes=True, **more)

    def add[H: Callable[..., Awaitable[Reply]]](
        self, route: str, name: str, reply: Any = None, **more: Any
    ) -> Callable[[H], H]:
        """Add a route without declaring whether it changes anything, as older extensions do."""
        method, path = route.split()

        def declare(handler: H) -> H:
            summary = " ".join((handler.__doc__ or "").partition("\n\n")[0].split())
            given = {"summary": summary, **self._defaults, **more}
            self.append(
                Endpoint(name=name, method=method, path=path, handler=handler, reply=reply, **given)
            )
            return handler

        return declare

    def of(self, owner: object) -> list[Endpoint]:
        """Return the routes with their handlers bound as methods of `owner`."""
        return [replace(e, handler=MethodType(e.handler, owner)) for e in self]


def with_timeout(endpoint: Endpoint) -> Endpoint:
    """Give the parameter `timeout` to every route that a client cannot tell from a command."""
    if endpoint.method == "GET" or any(each.name == TIMEOUT.name for each in endpoint.parameters):
        return endpoint
    return replace(endpoint, parameters=(*endpoint.parameters, TIMEOUT))


@functools.cache
def fields_of(path: str) -> tuple[str, ...]:
    return tuple(part[1:-1] for part in path.split("/") if part.startswith("{"))


class _Node:
    __slots__ = ("any", "fixed", "methods")

    def __init__(self) -> None:
        self.fixed: dict[str, _Node] = {}
        self.any: _Node | None = None
        self.methods: dict[str, Endpoint] = {}


class Router:
    """A tree of path segments. A fixed segment takes precedence over a field."""

    def __init__(self, endpoints: Iterable[Endpoint]) -> None:
        self.endpoints = tuple(endpoints)
        self._root = _Node()
        for endpoint in self.endpoints:
            node = self._root
            for part in endpoint.path.split("/")[1:]:
                if part.startswith("{"):
                    node.any = node = node.any or _Node()
                else:
                    node.fixed[part] = node = node.fixed.get(part) or _Node()
            if endpoint.method in node.methods:
                other = node.methods[endpoint.method]
                raise BadExtension(
                    f"{other.name!r} ({other.path}) and {endpoint.name!r} ({endpoint.path}) "
                    f"have one route for {endpoint.method}; change one of them, or uninstall its "
                    "package"
                )
            node.methods[endpoint.method] = endpoint

    def find(self, method: str, raw_path: str) -> tuple[Endpoint, dict[str, str]]:
        """Return the matching route and the values of its path fields.

        HEAD is treated as GET. Raises NotFound, NotAllowed or Refused.
        """
        node, values = self._find(raw_path)
        endpoint = node.methods.get("GET" if method == "HEAD" else method)
        if endpoint is None:
            allow = _allow(node)
            raise NotAllowed(
                f"method {method[:20]} is not allowed for this path",
                hint=f"use one of {allow}",
                fields={"allow": allow},
            )
        return endpoint, dict(zip(endpoint.path_fields, values, strict=True))

    def allow(self, raw_path: str) -> str:
        """Return the value of the Allow header for a path. Raises NotFound."""
        return _allow(self._find(raw_path)[0])

    def _find(self, raw_path: str) -> tuple[_Node, list[str]]:
        segments = [decode_segment(s) for s in raw_path.split("/")[1:]]
        found = _search(self._root, segments, 0)
        if found is None:
            raise NotFound(
                f"there is no route for {raw_path[:200]}",
                hint="GET /openapi.json lists the routes; after an upgrade or a package "
                "installation, restart the daemon to load new routes",
                code="no-such-route",
            )
        return found


def _allow(node: _Node) -> str:
    methods = {*node.methods, "OPTIONS"} | ({"HEAD"} if "GET" in node.methods else set())
    return ", ".join(sorted(methods))


def _search(node: _Node, segments: list[str], at: int) -> tuple[_Node, list[str]] | None:
    if at == len(segments):
        return (node, []) if node.methods else None
    segment = segments[at]
    if (fixed := node.fixed.get(segment)) is not None and (
        found := _search(fixed, segments, at + 1)
    ) is not None:
        return found
    if (
        segment
        and node.any is not None
        and (found := _search(node.any, segments, at + 1)) is not None
    ):
        return found[0], [segment, *found[1]]
    return None


def decode_segment(raw: str) -> str:
    """Percent-decode a path segment. Refuse bad escapes, invalid UTF-8 and control characters."""
    if "%" not in raw and raw.isascii() and raw.isprintable():
        return raw
    if _BAD_ESCAPE.search(raw):
        raise Refused(
            "the path has invalid percent-encoding",
            hint="write a literal % as %25",
            code="bad-path",
        )
    try:
        text = unquote_to_bytes(raw.encode("utf-8", "surrogateescape")).decode()
    except UnicodeDecodeError:
        raise Refused(
            "the path is not UTF-8; encode the URL path as percent-encoded UTF-8", code="bad-path"
        ) from None
    if not text.isprintable():
        raise Refused("the path has control characters; remove them from the URL", code="bad-path")
    return text
