"""Generation of the OpenAPI 3.1 document from the routes and their types. It performs no I/O."""

import copy
from collections.abc import Sequence
from http import HTTPStatus
from typing import Any, cast

import msgspec

from gd2raft.core.list_limits import ITEMS_MAX
from gd2raft.core.transactions.plan_preview import Preview
from gd2raft.rest.body import INTEGER_DIGITS_MAX
from gd2raft.rest.dry_run import DRY_RUN
from gd2raft.rest.reply import JSON_TYPE
from gd2raft.rest.routes import Endpoint
from gd2raft.rest.schemas import ErrorBody

Json = dict[str, Any]

ALWAYS = {
    "X-Request-Id": "Identifies this request in the logs. It is the client's id if the client sent one.",
    "X-Gluster-Peer-Id": "The id of the peer that answered.",
    "X-Gluster-Cluster-Id": "The id of the pool.",
    "X-Gluster-Revision": "The revision of the pool's configuration that the response is based on.",
}
NAME: Json = {"type": "string", "pattern": r"^[ -~]+$"}
"""Schema of a path field. Clients percent-encode the value."""
INTEGER_MAX = 10**INTEGER_DIGITS_MAX - 1
ETAGS = r'^(\*|"[0-9]{1,18}"(, *"[0-9]{1,18}")*)$'
EVERY_ROUTE_ERRORS = (400, 408, 413, 431, 500)
NUMBER_FORMATS = {"integer": "int64", "number": "double"}
TEMPLATE = "#/components/schemas/{name}"


def openapi(endpoints: Sequence[Endpoint], version: str) -> Json:
    types = [t for e in endpoints for t in (e.reply, e.request, e.plain_body) if t is not None]
    types += [ErrorBody, Preview]
    schemas, components = msgspec.json.schema_components(types, ref_template=TEMPLATE)
    schema_of = dict(zip(map(repr, types), schemas, strict=True))
    # All fields are always sent. A generated client needs that to tell a preview from a result.
    preview = components[schema_of[repr(Preview)]["$ref"].rpartition("/")[2]]
    preview["required"] = list(preview["properties"])
    paths: Json = {}
    for endpoint in endpoints:
        paths.setdefault(endpoint.path, {})[endpoint.method.lower()] = _operation(
            endpoint, schema_of, components
        )
    for name in _reached([each["responses"] for each in _operations(paths)], components):
        _allow_later_fields(components[name])
    document = {
        "openapi": "3.1.0",
        "info": {"title": "gd2raft", "version": version, "summary": "Management of GlusterFS."},
        "paths": paths,
        "components": {
            "schemas": _used(paths, {**components, **_of_requests(paths, components)}),
            "headers": {
                name: {"description": text, "schema": {"type": "string"}}
                for name, text in ALWAYS.items()
            },
            "securitySchemes": security_schemes(_AUTH),
        },
        "security": [{"jwt": []}],
    }
    return cast(Json, with_number_formats(_without_null_defaults(document)))


def with_number_formats(part: Any) -> Any:
    """Give every number in a part of a document its width. Generators otherwise assume 32 bits."""
    if isinstance(part, list):
        return [with_number_formats(each) for each in part]
    if not isinstance(part, dict):
        return part
    formatted = {name: with_number_formats(value) for name, value in part.items()}
    if isinstance(kind := part.get("type"), str) and kind in NUMBER_FORMATS:
        formatted["format"] = NUMBER_FORMATS[kind]
    return formatted


def _without_null_defaults(part: Any) -> Any:
    """Drop `"default": null`, which openapi-generator copies into Go code that does not compile."""
    if isinstance(part, list):
        return [_without_null_defaults(each) for each in part]
    if not isinstance(part, dict):
        return part
    kept = (name for name, value in part.items() if (name, value) != ("default", None))
    return {name: _without_null_defaults(part[name]) for name in kept}


def _operations(paths: Json) -> list[Json]:
    return [operation for methods in paths.values() for operation in methods.values()]


def _allow_later_fields(schema: Json) -> None:
    """State what JSON Schema implies. Generated Go clients otherwise refuse unknown fields."""
    if "properties" in schema:
        schema["additionalProperties"] = True


def security_schemes(description: str) -> Json:
    jwt = {"type": "http", "scheme": "bearer", "bearerFormat": "JWT", "description": description}
    return {"jwt": jwt}


def _used(paths: Json, components: Json) -> Json:
    """Return the components that the paths refer to, directly or indirectly.

    Request types are not among them. They are inlined, without the fields that are in the path.
    """
    return {name: components[name] for name in sorted(_reached(paths, components))}


def _of_requests(paths: Json, components: Json) -> Json:
    """Return the components that request bodies refer to, with the limits added."""
    bodies = [each["requestBody"] for each in _operations(paths) if "requestBody" in each]
    return {name: _with_limits(components[name]) for name in _reached(bodies, components)}


def _reached(start: Any, components: Json) -> set[str]:
    found: set[str] = set()
    waiting = _references(start)
    while waiting:
        name = waiting.pop()
        if name not in found:
            found.add(name)
            waiting |= _references(components[name])
    return found


def _references(value: Any) -> set[str]:
    if isinstance(value, dict):
        own = (
            {value["$ref"].rpartition("/")[2]}
            if str(value.get("$ref", "")).startswith("#/components/schemas/")
            else set()
        )
        return own.union(*(_references(v) for v in value.values()))
    return (
        set().union(*(_references(v) for v in value)) if isinstance(value, list | tuple) else set()
    )


_AUTH = (
    "An API token from `gd2 token create`, sent over HTTPS. Alternatively, a "
    "JWT signed with the pool's secret, using HMAC-SHA256, 384 or 512. It needs the claims iss "
    '(gd2 or glustercli), exp and qsh. qsh is hex(sha256(METHOD + "&" + path)), where the path '
    "excludes the query string."
)


def _operation(endpoint: Endpoint, schema_of: Json, components: Json) -> Json:
    operation: Json = {
        "operationId": endpoint.name,
        "summary": endpoint.summary,
        "parameters": _parameters(endpoint),
        "responses": {
            str(status): _success(endpoint, status, schema_of)
            for status in (endpoint.status, *endpoint.statuses)
        },
    }
    if DRY_RUN in endpoint.parameters:
        responses = operation["responses"]
        responses["200"] = _with_preview(endpoint, responses.get("200"), schema_of)
    for status in errors_of(endpoint):
        operation["responses"][str(status)] = _error(status)
    if (
        endpoint.request is not None
        and (body := _request_schema(endpoint, schema_of, components)) is not None
    ):
        operation["requestBody"] = {
            "required": bool(body.get("required")),
            "content": {"application/json": {"schema": body}},
        }
    elif endpoint.plain_body is not None:
        content = {
            "application/json": {"schema": _with_limits(schema_of[repr(endpoint.plain_body)])}
        }
        operation["requestBody"] = {"required": True, "content": content}
    if endpoint.public:
        operation["security"] = []
    return operation


def errors_of(endpoint: Endpoint) -> list[int]:
    """Return every error status that the route can respond with."""
    found = {*EVERY_ROUTE_ERRORS, *endpoint.errors}
    if not endpoint.public:
        found |= {401, 403}
    if any(p.name == "min-revision" for p in endpoint.parameters):
        found |= {503, 504}
    if endpoint.request or endpoint.plain_body:
        found |= {415, 410}
    return sorted(found)


def _parameters(endpoint: Endpoint) -> list[Json]:
    found: list[Json] = [
        {"name": f, "in": "path", "required": True, "schema": _in_path(endpoint, f)}
        for f in endpoint.path_fields
    ]
    found += [
        {
            "name": p.name,
            "in": "query",
            "description": p.summary,
            "schema": {"type": p.type, **p.bounds},
        }
        for p in endpoint.parameters
    ]
    found.append(
        _header(
            "X-Request-Id",
            "Identifies the request in the logs. The server generates one by default.",
        )
    )
    if endpoint.name == "health":
        found.append(
            _header(
                "X-Gluster-Brief",
                "With `true`, only examples of similar findings are listed.",
                "^(true|false)$",
            )
        )
    if endpoint.method in ("POST", "DELETE"):
        found.append(
            _header(
                "Idempotency-Key",
                "A request that is repeated with the same key runs only once and gets the same "
                "response.",
                "^[ -~]{0,128}$",
            )
        )
    if endpoint.command:
        found.append(
            _header(
                "X-Gluster-Open-Files",
                "`accept` accepts the harm `open-files`. `warn` accepts nothing. `ask` accepts "
                "nothing either, and makes a dry run list the harms instead of being refused.",
                "^(ask|warn|accept)$",
            )
        )
        found.append(
            _header(
                "X-Gluster-Accept",
                "The harms that the command may cause, separated by commas. Each is the name of a "
                "harm, or a token from the field `accept` of a refusal or a dry run.",
                "^((loss|open-files|mounts|split-brain|power-cut|exposure)(:[a-z0-9-]{1,40})?,?){0,512}$",
            )
        )
        found.append(
            _header(
                "X-Gluster-Progress",
                "With `true`, a command that is still walking a brick answers after a few seconds "
                "with the status 202, this header, and the fields `transaction` and `progress`. "
                "Repeat the request with the same Idempotency-Key until the answer is different.",
                "^(true|false)$",
            )
        )
    if endpoint.if_match:
        found.append(
            _header(
                "If-Match",
                "The request fails with 412 unless the object still has this ETag.",
                ETAGS,
            )
        )
    return found


def _in_path(endpoint: Endpoint, field: str) -> Json:
    return (
        {"type": "string", "enum": list(endpoint.path_values[field])}
        if field in endpoint.path_values
        else NAME
    )


def _header(name: str, text: str, pattern: str = "") -> Json:
    schema = {"type": "string", "pattern": pattern} if pattern else {"type": "string"}
    return {"name": name, "in": "header", "description": text, "schema": schema}


def _success(endpoint: Endpoint, status: int, schema_of: Json) -> Json:
    headers = _reply_headers()
    if endpoint.etag:
        headers["ETag"] = _plain_header("The revision at which the object was last changed.")
    if endpoint.status == 201:
        headers["Location"] = _plain_header("Path of the new object.")
    if endpoint.statuses and all(p.name != "run" for p in endpoint.parameters):
        headers["Location"] = _plain_header("Path of the job.")
    if any(p.name == "limit" for p in endpoint.parameters):
        headers["X-Gluster-Next-Cursor"] = _plain_header(
            "The cursor of the next page. It is absent on the last page."
        )
        headers["Link"] = _plain_header("A link to the next page.")
    if endpoint.command:
        headers["X-Gluster-Warning"] = _plain_header(
            "A warning about a command that succeeded, for example that it has not taken effect "
            "on every peer yet."
        )
    response: Json = {"description": HTTPStatus(status).phrase, "headers": headers}
    if endpoint.reply is not None:
        response["content"] = {
            JSON_TYPE.partition(";")[0]: {"schema": schema_of[repr(endpoint.reply)]}
        }
    elif endpoint.media:
        types = (each.partition(";")[0] for each in endpoint.media.split(","))
        response["content"] = {each: {"schema": {"type": "string"}} for each in types}
    return response


def _with_preview(endpoint: Endpoint, usual: Json | None, schema_of: Json) -> Json:
    """Return the response 200 of a route that has a dry run, given its usual one, if any.

    OpenAPI has no optional response body. An empty response therefore gets no schema, with which a
    generated client would fail to parse it.
    """
    preview = schema_of[repr(Preview)]
    if usual is None:
        # openapi-generator decodes every success as the type of the lowest status, so that type
        # must also fit the body of the usual status, such as 201.
        if endpoint.reply is not None:
            preview = {"anyOf": [preview, schema_of[repr(endpoint.reply)]]}
        return {
            "description": "The result of a dry run, which is a Preview.",
            "headers": _reply_headers(),
            "content": {"application/json": {"schema": preview}},
        }
    if (body := usual.get("content", {}).get("application/json")) is None:
        return usual | {"description": "OK. Only a dry run has a JSON body, which is a Preview."}
    either = {"anyOf": [preview, body["schema"]]}  # Generated clients take the first that fits.
    return usual | {"content": usual["content"] | {"application/json": {"schema": either}}}


def _error(status: int) -> Json:
    headers = _reply_headers()
    if status == 503:
        headers["Retry-After"] = _plain_header("Seconds to wait before retrying.")
    if status in (401, 403):
        headers["WWW-Authenticate"] = _plain_header(
            "A Bearer challenge that gives the reason for the refusal."
        )
    # The name ErrorBody is unique, because commands define only request types.
    schema = {"$ref": TEMPLATE.format(name=ErrorBody.__name__)}
    return {
        "description": HTTPStatus(status).phrase,
        "headers": headers,
        "content": {"application/json": {"schema": schema}},
    }


def _reply_headers() -> Json:
    return {name: {"$ref": f"#/components/headers/{name}"} for name in ALWAYS}


def _plain_header(text: str) -> Json:
    return {"description": text, "schema": {"type": "string"}}


def _request_schema(endpoint: Endpoint, schema_of: Json, components: Json) -> Json | None:
    """Return the schema of the request's body fields, or None if it has no such fields."""
    schema: Json = copy.deepcopy(
        components[schema_of[repr(endpoint.request)]["$ref"].rpartition("/")[2]]
    )
    for name in endpoint.not_in_body:
        schema.get("properties", {}).pop(name, None)
    elsewhere = (*endpoint.not_in_body, *endpoint.path_fields)
    schema["required"] = [name for name in schema.get("required", ()) if name not in elsewhere]
    return _with_limits(schema) if schema.get("properties") else None


def _with_limits(schema: Any) -> Any:
    """Add the limits that body.py enforces to every integer, list and map in the schema."""
    if isinstance(schema, list):
        return [_with_limits(each) for each in schema]
    if not isinstance(schema, dict):
        return schema
    limits: Json = {}
    if schema.get("type") == "integer":
        limits = {"minimum": -INTEGER_MAX, "maximum": INTEGER_MAX}
    elif schema.get("type") == "array":
        limits = {"maxItems": ITEMS_MAX}
    elif schema.get("type") == "object" and "properties" not in schema:
        limits = {"maxProperties": ITEMS_MAX}
    return {**limits, **{name: _with_limits(value) for name, value in schema.items()}}
