"""Lists the fields of each request body in an OpenAPI document, as rows for reference/rest.md."""

import json
from collections.abc import Iterator
from typing import Any

Json = dict[str, Any]
Row = tuple[str, str, str]
"""A field's name, its type and its default."""
DEPTH_MAX = 3


def fields(document: Json) -> dict[str, list[Row]]:
    """Return the rows of each route that takes a body, by its method and path."""
    schemas = document["components"]["schemas"]
    found = {}
    for path, operations in document["paths"].items():
        for method, operation in operations.items():
            if "requestBody" not in operation:
                continue
            body = operation["requestBody"]["content"]["application/json"]["schema"]
            whole = ("the whole body", _type(body, schemas), "required")
            found[f"{method.upper()} {path}"] = list(_rows(body, schemas, "", 1)) or [whole]
    return found


def _resolved(schema: Json, schemas: Json) -> Json:
    """Follow a reference, and drop the alternative `null`, which every field accepts."""
    if "$ref" in schema:
        return _resolved(schemas[schema["$ref"].rpartition("/")[2]], schemas)
    choices = [each for each in schema.get("anyOf", ()) if each.get("type") != "null"]
    if len(choices) == 1:
        return _resolved(choices[0], schemas)
    return {"anyOf": choices} if choices else schema


def _rows(schema: Json, schemas: Json, prefix: str, depth: int) -> Iterator[Row]:
    schema = _resolved(schema, schemas)
    for name, field in schema.get("properties", {}).items():
        if name in schema.get("required", ()):
            default = "required"
        elif field.get("default") in (None, "", [], {}):
            default = ""
        else:
            default = f"`{json.dumps(field['default'])}`"
        yield f"`{prefix}{name}`", _type(field, schemas), default
        if depth == DEPTH_MAX:
            continue
        inner = _resolved(field, schemas)
        if inner.get("type") == "array":
            yield from _rows(inner.get("items") or {}, schemas, f"{prefix}{name}[].", depth + 1)
        else:
            yield from _rows(inner, schemas, f"{prefix}{name}.", depth + 1)


def _type(schema: Json, schemas: Json) -> str:
    schema = _resolved(schema, schemas)
    if "anyOf" in schema:
        return " or ".join(_type(each, schemas) for each in schema["anyOf"])
    if "enum" in schema:
        return ", ".join(f"`{json.dumps(value)}`" for value in schema["enum"])
    if schema.get("type") == "array":
        return f"list of {_type(schema.get('items') or {}, schemas)}"
    if isinstance(values := schema.get("additionalProperties"), dict):
        return f"map of names to {_type(values, schemas)}"
    return str(schema.get("type", "any"))
