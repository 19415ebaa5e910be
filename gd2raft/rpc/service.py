"""Defines how a method of the peer RPC is declared, and the table of all methods.

A method has a number, a readable name and two message types. Its number never changes and is never
reused. Messages are msgspec structs that are encoded as arrays. New fields are appended and have a
default, so that older and newer daemons understand each other. A field is never removed, moved or
given another type.

Documentation, CDDL and C stubs are generated from the table, so `check_message_type` allows only
types that CDDL can express. This module does not depend on sockets, frames or handlers.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache, cached_property
from typing import Any

import msgspec
from msgspec import inspect

from gd2raft.rpc import cbor

NUMBER_MAX = 0xFFFF
_NAME = re.compile(r"[a-z][a-z0-9-]*(\.[a-z][a-z0-9-]*)+")


class Empty(msgspec.Struct, frozen=True, array_like=True):
    """A message without fields.

    Give a method its own message type as soon as it needs a field.
    """


@dataclass(frozen=True)
class Method[Req: msgspec.Struct, Rep: msgspec.Struct]:
    """The declaration of one method.

    `join` allows it on a join-mode connection, whose other end is not a member of the pool yet.
    `guest` allows it for a caller that has the pool's key but is not a member.
    `any_release` allows it for a member whose daemon is too old for the pool.
    `long` exempts it from the cap on the deadline of a call.

    >>> PING = Method(1, "peer.ping", Empty, Empty)
    """

    number: int
    name: str
    request: type[Req]
    reply: type[Rep]
    one_way: bool = False
    join: bool = False
    guest: bool = False
    long: bool = False
    any_release: bool = False

    def __post_init__(self) -> None:
        if not 0 < self.number <= NUMBER_MAX:
            raise ValueError(
                f"method {self.name}: number {self.number} is not within 1..{NUMBER_MAX}"
            )
        if not _NAME.fullmatch(self.name):
            raise ValueError(f"method name {self.name!r} is not like 'service.verb'")
        for message in (self.request, self.reply):
            check_message_type(message)

    @cached_property
    def only_payload(self) -> bool:
        """Return whether the request's only field is `payload`, of type bytes."""
        fields = inspect.type_info(self.request).fields  # type: ignore[attr-defined]
        return [field.name for field in fields] == ["payload"] and isinstance(
            fields[0].type, inspect.BytesType
        )

    def decode_request(self, body: Any) -> Req:
        """Convert plain values to the request type.

        Raises msgspec.ValidationError or ValueError, which name the position, such as `$[1]`.
        """
        return _decode(body, self.request)

    def decode_reply(self, body: Any) -> Rep:
        """Convert plain values to the reply type. Raises the same errors as decode_request."""
        return _decode(body, self.reply)


def notification[Req: msgspec.Struct](
    number: int, name: str, message: type[Req]
) -> Method[Req, Empty]:
    """Declare a one-way method. It has no reply, and is dropped if the receiver is too slow."""
    return Method(number, name, message, Empty, one_way=True)


def _decode[Req: msgspec.Struct](body: Any, message: type[Req]) -> Req:
    if _holds_any(message):
        cbor.check_plain(body)
    return msgspec.convert(body, message, builtin_types=cbor.SUPPORTED)


@cache
def _holds_any(message: type) -> bool:
    return any(isinstance(part, inspect.AnyType) for part in _parts(message))


class ServiceTable:
    """All methods by number. Registering a duplicate number or name raises ValueError."""

    def __init__(self) -> None:
        self._by_number: dict[int, Method[Any, Any]] = {}
        self._by_name: dict[str, Method[Any, Any]] = {}

    def register[Req: msgspec.Struct, Rep: msgspec.Struct](
        self, method: Method[Req, Rep]
    ) -> Method[Req, Rep]:
        for other in (self._by_number.get(method.number), self._by_name.get(method.name)):
            if other is not None and other != method:
                raise ValueError(
                    f"method {method.number} {method.name} clashes with {other.number} {other.name}"
                )
        self._by_number[method.number] = self._by_name[method.name] = method
        return method

    def __iter__(self) -> Iterator[Method[Any, Any]]:
        return iter(sorted(self._by_number.values(), key=lambda m: m.number))


def check_message_type(message: type[Any]) -> None:
    """Raise TypeError unless `message` is an array-like struct that CDDL and CBOR can express."""
    if not (
        isinstance(message, type)
        and issubclass(message, msgspec.Struct)
        and message.__struct_config__.array_like
    ):
        raise TypeError(f"{message!r} is not a msgspec.Struct with array_like=True")
    for part in _parts(message):
        if (
            isinstance(part, inspect.UnionType)
            and sum(isinstance(t, inspect.StructType) for t in part.types) > 1
        ):
            raise TypeError(
                f"{message.__name__} holds a union of structs, which the protocol does not support"
            )
        if isinstance(part, inspect.DictType) and not isinstance(
            part.key_type, (inspect.StrType, inspect.BytesType)
        ):
            raise TypeError(
                f"{message.__name__} holds a dict whose keys are neither str nor bytes: "
                "use a list of structs"
            )


def _parts(message: type[Any]) -> Iterator[inspect.Type]:
    """Yield each type inside a message type once, even if the types are recursive."""
    seen: dict[int, Any] = {}  # Keeping the objects alive prevents their ids from being reused.
    queue: list[Any] = [inspect.type_info(message)]
    while queue:
        part = queue.pop()
        if id(part) in seen:
            continue
        seen[id(part)] = part
        yield part
        queue.extend(_children(part))


def _children(part: Any) -> list[Any]:
    if isinstance(
        part,
        (inspect.StructType, inspect.DataclassType, inspect.NamedTupleType, inspect.TypedDictType),
    ):
        return [field.type for field in part.fields]
    children = [
        getattr(part, name)
        for name in ("item_type", "key_type", "value_type", "type")
        if hasattr(part, name)
    ]
    for name in ("types", "item_types"):
        children.extend(getattr(part, name, ()))
    return [child for child in children if isinstance(child, inspect.Type)]
