"""Checks replies against the OpenAPI document."""

from typing import Any

from rest_kit import HttpAnswer, Rest

Json = dict[str, Any]
KINDS: dict[str, tuple[type, ...]] = {
    "object": (dict,),
    "array": (list,),
    "string": (str,),
    "integer": (int,),
    "boolean": (bool,),
    "number": (int, float),
    "null": (type(None),),
}


def complaints(value: Any, schema: Json, document: Json, at: str = "$") -> list[str]:
    """Return the violations of a JSON Schema by a value.

    Only the keywords that msgspec uses are supported. Any other keyword is a violation.
    """
    known = {
        "$ref",
        "type",
        "title",
        "description",
        "properties",
        "required",
        "items",
        "additionalProperties",
        "enum",
        "default",
        "anyOf",
        "prefixItems",
        "minimum",
        "maximum",
        "format",
    }
    found = [f"{at}: this test doesn't know {word!r}" for word in set(schema) - known]
    if "$ref" in schema:
        return complaints(
            value,
            document["components"]["schemas"][schema["$ref"].rpartition("/")[2]],
            document,
            at,
        )
    if "anyOf" in schema:
        options = [complaints(value, option, document, at) for option in schema["anyOf"]]
        return found + ([] if [] in options else options[0])
    if "enum" in schema and value not in schema["enum"]:
        found.append(f"{at}: {value!r} is not one of {schema['enum']}")
    if "type" in schema and (
        not isinstance(value, KINDS[schema["type"]])
        or (isinstance(value, bool) and schema["type"] != "boolean")
    ):
        return [*found, f"{at}: {value!r} is not of type {schema['type']}"]
    if isinstance(value, list) and "items" in schema:
        for index, item in enumerate(value):
            found += complaints(item, schema["items"], document, f"{at}[{index}]")
    if isinstance(value, dict):
        properties, others = schema.get("properties", {}), schema.get("additionalProperties", True)
        found += [
            f"{at}: {name} is missing" for name in schema.get("required", ()) if name not in value
        ]
        for name, item in value.items():
            if name in properties:
                found += complaints(item, properties[name], document, f"{at}.{name}")
            elif others is False:
                found.append(f"{at}: {name} is not in the schema")
            elif isinstance(others, dict):
                found += complaints(item, others, document, f"{at}.{name}")
    return found


def check(document: Json, method: str, path: str, answer: HttpAnswer) -> None:
    operation = document["paths"][path][method.lower()]
    responses = operation["responses"]
    assert str(answer.status) in responses, (
        f"{method} {path} answered {answer.status}, documented are {sorted(responses)}"
    )
    response = responses[str(answer.status)]
    for name, header in response["headers"].items():
        if "$ref" in header or name in ("ETag", "Location", "Retry-After", "WWW-Authenticate"):
            assert name.lower() in answer.headers, (
                f"{method} {path} {answer.status}: no header {name}"
            )
    if "content" not in response:
        assert answer.body == b""
        return
    media = answer.headers["content-type"].partition(";")[0]
    content = response["content"][media]
    if media == "application/json":
        assert complaints(answer.json, content["schema"], document) == []


_documents: dict[tuple[str, ...], Json] = {}


def document_of(rest: Rest) -> Json:
    """Return the OpenAPI document. It is cached per set of routes, so callers must not modify it."""
    routes = tuple(endpoint.name for endpoint in rest.server.endpoints)
    if routes not in _documents:
        _documents[routes] = rest.get("/openapi.json").json
    return _documents[routes]
