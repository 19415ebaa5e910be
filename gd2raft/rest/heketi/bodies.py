"""Decoding of the request bodies that heketi's clients send.

A body is parsed as JSON regardless of its Content-Type and validated as heketi validates it. As in
Go, unknown fields are ignored and null is the same as an absent field. Unlike in Go, 3.0 is
accepted as an integer, because JSON Schema, which describes the API, treats it as one.
"""

import json
from typing import Annotated, Any, ClassVar

import msgspec

from gd2raft.core.storage import heketi
from gd2raft.rest.heketi.replies import Unparsable


def documented(**schema: Any) -> msgspec.Meta:
    """Attach JSON Schema keywords to a field for the OpenAPI document."""
    return msgspec.Meta(extra_json_schema=schema)


class Body(msgspec.Struct, frozen=True, kw_only=True):
    """Base class of request bodies. A missing field gets its zero value and is validated later.

    Field bounds and the list of `needed` fields serve only as documentation. They are not enforced
    during decoding, because a violation must result in 400 and not in 422.
    """

    needed: ClassVar[tuple[str, ...]] = ()


class ClusterFlags(Body, frozen=True, kw_only=True):
    file: bool = False
    block: bool = False


class ClusterCreate(Body, frozen=True, kw_only=True):
    """A request to create a cluster.

    `file` defaults to true, as heketi's documentation states. heketi's own daemon creates an
    unusable cluster if the field is omitted.
    """

    file: bool = True
    block: bool = False


class ModeRequest(Body, frozen=True, kw_only=True):
    needed = ("state",)
    state: Annotated[str, documented(enum=[mode.value for mode in heketi.Mode])] = ""


def parse[Q](type_: type[Q], data: bytes) -> Q:
    """Decode a body. Raise Unparsable if it is not a JSON object or a field has the wrong type."""
    try:
        msgspec.json.decode(data)  # msgspec is strict and limits the nesting depth.
        value = plain(json.loads(data))
        if not isinstance(value, dict):
            raise Unparsable("request unable to be parsed: a JSON object is expected")
        return msgspec.convert(value, type_)
    except (msgspec.MsgspecError, ValueError, RecursionError) as error:
        raise Unparsable(f"request unable to be parsed: {error}") from None


def plain(value: Any) -> Any:
    """
    >>> plain({"size": 3.0, "name": None, "tags": {"a": None}, "of": [1.5, None]})
    {'size': 3, 'tags': {}, 'of': [1.5, None]}
    """
    if isinstance(value, dict):
        return {name: plain(item) for name, item in value.items() if item is not None}
    if isinstance(value, float) and value.is_integer():
        return int(value)
    return [plain(item) for item in value] if isinstance(value, list) else value
