"""Adds ?dry-run=true to every route that changes something.

Every release refuses query parameters that it does not know, so an older daemon rejects such a
request instead of executing it.
"""

from msgspec.structs import replace

from gd2raft.commands import lookup
from gd2raft.core.plan import Refused
from gd2raft.core.transactions.plan_preview import Preview
from gd2raft.rest import body
from gd2raft.rest.call import Call
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import Endpoint, Parameter

DRY_RUN = Parameter(
    "dry-run",
    "With `true`, check the request and change nothing. The status is then 200, and the body has "
    "the fields `dry-run`, `command`, `checked`, `effects`, `storage`, `harms`, `accept`, "
    "`changes` and `steps`.",
    type="boolean",
)


def is_dry_run(call: Call) -> bool:
    if (text := call.query.get(DRY_RUN.name, "false")) not in ("true", "false"):
        raise Refused(
            f"dry-run {text[:40]!r} is not a boolean",
            hint="use true or false",
            code="bad-parameter",
        )
    return text == "true"


def with_dry_run(endpoint: Endpoint) -> Endpoint:
    """Add the parameter to a route that has no plan to preview. Its handler is then not called."""
    changes = endpoint.method != "GET" and endpoint.path.startswith("/v1/")
    if not changes or DRY_RUN in endpoint.parameters:
        return endpoint

    async def handler(call: Call) -> Reply:
        if not is_dry_run(call):
            return await endpoint.handler(call)
        sent, plain = await call.body(), endpoint.plain_body
        given = body.decode_as(plain, sent) if plain else body.decode_object(sent)
        if endpoint.request is not None:
            known = getattr(endpoint.request, "__struct_encode_fields__", ())
            in_path = {name: value for name, value in call.fields.items() if name in known}
            body.to_request(endpoint.request, given | in_path)
        if "volume" in call.fields:
            lookup.volume(call.view(), call.fields["volume"])
        return Reply(body=Preview(command=endpoint.name, checked=False))

    return replace(endpoint, handler=handler, parameters=(*endpoint.parameters, DRY_RUN))
