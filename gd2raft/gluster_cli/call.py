"""`GlusterCall`: one `gluster` command, with helpers that read its arguments and send REST requests."""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any

from gd2raft.core import model
from gd2raft.core.plan import CommandError
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster_cli.wire import Values
from gd2raft.rest.backend import Api, ApiSender
from gd2raft.rest.local import LocalRequest
from gd2raft.rest.reply import Reply
from gd2raft.rest.schemas import ErrorBody
from gd2raft.sunrpc import socket_owner
from gd2raft.sunrpc.backend import ConnectionInfo

USER = "gluster"
FAILED, NOT_SUPPORTED, NO_VOLUME = 30800, 30801, 30806
"""GlusterFS's error numbers for a failed command, an unsupported one, and an unknown volume."""

Ask = Callable[[LocalRequest], Awaitable[Reply]]


class Refusal(Exception):
    """An error message that `gluster` prints after its own prefix.

    `values` holds the dict entries that `gluster` needs in order to print it. If `ret` is 0,
    `gluster` treats the message as a success.
    """

    def __init__(
        self, text: str, errno: int = FAILED, values: Values | None = None, *, ret: int = -1
    ) -> None:
        super().__init__(text)
        self.ret = ret
        self.errno = errno
        self.values = values or {}


class GlusterCall(ApiSender):
    """A `gluster` command in progress.

    `values` is the request's dict. `key` is the idempotency key, which keeps a repeated command
    from running twice. `timeout_s` is the time allowed for a change.
    """

    def __init__(
        self,
        api: Api,
        context: FeatureContext,
        ask: Ask,
        values: Values,
        *,
        timeout_s: int = 110,
        key: str = "",
        shows_warnings: bool = False,
        connection: ConnectionInfo | None = None,
    ) -> None:
        self.api = api
        self.values = values
        self.context = context
        self._ask = ask
        self._timeout_s = timeout_s
        self._key = key
        self._connection = connection
        self._shows_warnings = shows_warnings
        self.warnings: list[str] = []
        self.force_is_consent = True
        self.accepts: tuple[str, ...] = ()
        self._requests = 0
        self._resolved: Mapping[str, Sequence[str]] = {}

    def view(self) -> model.View:
        view = self.api.view()
        view.resolved = self._resolved
        return view

    def local_user(self) -> int | None:
        """Return the uid of the caller, or None if the caller is on another machine."""
        info = self._connection
        return socket_owner.user_of(info) if info is not None and info.is_local else None

    async def look_up_bricks(self) -> None:
        """Resolve the bricks' host names in DNS, so that later views find their peers."""
        words = [w for key, value in self.values.items() if "brick" in key for w in value.split()]
        hosts = [word.partition(":/")[0] for word in words if ":/" in word]
        hosts += self.values.get("per-replica-cmd-hostname", "").split()
        if hosts:
            self._resolved = await self.api.look_up(hosts)

    # Reading the request's dict

    def text(self, name: str) -> str:
        """Return a value that `gluster` always sends. Raise Refusal if it is missing."""
        if value := self.values.get(name, ""):
            return value
        raise Refusal(f"the request from `gluster` has no field {name}; use `gd2` for this command")

    def number(self, name: str, default: int = 0) -> int:
        value = self.values.get(name, "")
        return int(value) if value.isascii() and value.isdigit() and len(value) < 19 else default

    # REST requests. {volume} in a path is the command's volume unless `fields` overrides it.

    async def get(self, path: str, query: Mapping[str, str] | None = None, **fields: str) -> Any:
        """Send a GET request and return the body of the reply. Raises CommandError."""
        return await self._rest("GET", path, fields, query or {}, None)

    async def change(
        self,
        method: str,
        path: str,
        body: Mapping[str, Any] | None = None,
        query: Mapping[str, str] | None = None,
        **fields: str,
    ) -> Any:
        """Send a request that changes or starts something, and return the body of the reply.

        Raises CommandError.
        """
        query = {"timeout": str(self._timeout_s), **(query or {})}
        return await self._rest(method, path, fields, query, body)

    async def _rest(
        self,
        method: str,
        path: str,
        fields: Mapping[str, str],
        query: Mapping[str, str],
        body: Mapping[str, Any] | None,
    ) -> Any:
        if "{volume}" in path and "volume" not in fields:
            fields = {**fields, "volume": self.text("volname")}
        self._requests += 1
        request = LocalRequest(
            method=method,
            path=path,
            user=USER,
            fields=fields,
            query=query,
            body=body,
            idempotency_key=f"{self._key}/{self._requests}" if self._key else "",
            shows_warnings=self._shows_warnings,
            force_is_consent=self.force_is_consent,
            accepts=self.accepts,
        )
        reply = await self._ask(request)
        if isinstance(reply.body, ErrorBody):
            raise as_error(reply)
        self.warnings += reply.warnings
        return reply.body


def as_error(reply: Reply) -> CommandError:
    """Convert an error reply back into a CommandError."""
    item = reply.body.errors[0]
    fields = dict(item.fields)
    return CommandError(
        item.message,
        hint=fields.pop("hint", ""),
        code=fields.pop("code", ""),
        http=reply.status,
        fields=fields,
    )


Call = GlusterCall  # The porting guide imports this name.
