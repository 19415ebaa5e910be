"""Generates the JSON Schema of the pool file, for editors."""

from typing import Any

from msgspec import inspect

from gd2raft.core.options.option_values import FALSE_WORDS, TRUE_WORDS
from gd2raft.pool_file.parsing import alternatives

Json = dict[str, Any]

# An editor reads 64, on and true as numbers and booleans where gd2 reads text, and the reverse.
SCALARS: dict[type[inspect.Type], Json] = {
    inspect.NoneType: {"type": "null"},
    inspect.StrType: {"type": ["string", "number", "boolean"]},
    inspect.IntType: {"type": "integer", "minimum": 0},
    inspect.FloatType: {"type": "number", "minimum": 0},
    inspect.BoolType: {"enum": [True, False, *sorted(TRUE_WORDS | FALSE_WORDS)]},
}


def json_schema(kind: inspect.Type) -> Json:
    return {
        "$schema": "http://json-schema.org/draft-07/schema#",
        "title": "gd2raft pool file",
        **_described(kind),
    }


def _described(kind: inspect.Type) -> Json:
    options = [_plain(each) for each in alternatives(kind)]
    extra = kind.extra_json_schema if isinstance(kind, inspect.Metadata) else None
    return {**(extra or {}), **(options[0] if len(options) == 1 else {"anyOf": options})}


def _plain(kind: inspect.Type) -> Json:
    if isinstance(kind, inspect.StructType):
        required = [field.encode_name for field in kind.fields if field.required]
        return {
            "type": "object" if required else ["object", "null"],
            "properties": {field.encode_name: _described(field.type) for field in kind.fields},
            **({"required": required} if required else {}),
            "additionalProperties": False,
        }
    if isinstance(kind, inspect.DictType):
        return {"type": "object", "additionalProperties": _described(kind.value_type)}
    if isinstance(kind, inspect.CollectionType):
        return {"type": "array", "items": _described(kind.item_type)}
    if isinstance(kind, inspect.LiteralType):
        return {"enum": list(kind.values)}
    return SCALARS[type(kind)]
