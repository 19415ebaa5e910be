"""Lets several threads decode with msgspec.

msgspec 0.22 analyses a type when it first decodes it, and publishes the result before it is
complete. A second thread that uses the type meanwhile crashes the process. The functions are replaced
in msgspec itself, because an extension that calls them would crash the daemon just the same.
"""

import contextlib
import functools
import threading
from collections.abc import Callable, Hashable
from typing import Any

import msgspec

TYPES_MAX = 4096
_ANALYSING = threading.RLock()


def install() -> None:
    """Make each decoding wait for the analysis of its type. Call this before any thread decodes."""
    for module, name in (
        (msgspec, "convert"),
        (msgspec.json, "decode"),
        (msgspec.msgpack, "decode"),
    ):
        if not hasattr(original := getattr(module, name), "__wrapped__"):
            setattr(module, name, _analysing_first(original))


def _analysing_first(decode: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(decode)
    def guarded(*given: Any, **named: Any) -> Any:
        type_: Hashable = given[1] if len(given) > 1 else named.get("type", Any)
        try:
            _analyse_once(type_)
        except TypeError:  # The annotation cannot be hashed.
            _analyse(type_)
        return decode(*given, **named)

    return guarded


def _analyse(type_: Any) -> None:
    # The decoding that follows reports an invalid type.
    with _ANALYSING, contextlib.suppress(NameError, TypeError):
        msgspec.msgpack.Decoder(type_)


_analyse_once = functools.lru_cache(TYPES_MAX)(_analyse)
