"""Validation of the commands and steps that extension packages provide.

The checks run when the daemon starts, so that a mistake is found before anyone uses the extension.
This module performs no I/O.
"""

import inspect
import re
from collections.abc import Callable
from string import Formatter
from typing import Any, get_args

import msgspec

from gd2raft.core.plan import Arguments, BadExtension, Command, Request, StepKind
from gd2raft.core.users import ROLES, Scope

NAME = re.compile(r"[a-z0-9]+([._-][a-z0-9]+)*")
NAME_CHARS_MAX = 100
METHODS = ("POST", "DELETE")
"""The HTTP methods that make changes and support an Idempotency-Key."""
TIMEOUT_S_MAX = 3600.0


def check_command(command: Command[Any]) -> None:
    """Raise BadExtension if the command's name, request type, plan, event or route is invalid."""
    what, route = f"command {command.name!r:.200} (from {module_of(command.plan)})", command.route
    _check_name(what, command.name)
    _check_type(what, "request", command.request, Request)
    if not callable(command.plan) or inspect.iscoroutinefunction(command.plan):
        raise BadExtension(
            f"{what}: its plan is not a plain function; define it with `def`, not `async def`"
        )
    if unknown := [f for f in command.audited if f not in command.request.__struct_fields__]:
        raise BadExtension(
            f"{what}: its audited field {unknown[0]!r} is not in its request; add the field to "
            "the request class, or remove it from `audited`"
        )
    for name, value, allowed in (
        ("role", command.role, (None, *ROLES)),
        ("scope", command.scope, get_args(Scope)),
    ):
        if value not in allowed:
            raise BadExtension(f"{what}: its {name} {value!r} is not one of {allowed}")
    if route.method not in METHODS:
        raise BadExtension(
            f"{what}: its route's method {route.method!r} is not one of {', '.join(METHODS)}"
        )
    if not route.path.startswith("/v1/") or "//" in route.path or route.path.endswith("/"):
        raise BadExtension(f"{what}: its route {route.path!r} is not of the form /v1/WORD/...")
    if not isinstance(route.status, int) or not 200 <= route.status < 300:
        raise BadExtension(
            f"{what}: its route's status {route.status!r} is not a success status (200 to 299)"
        )


def check_step(kind: StepKind[Any], do: Any, undo: Any) -> None:
    """Raise BadExtension if the step's name, arguments, code, timeout or messages are invalid."""
    what = f"step {kind.name!r:.200} (from {module_of(do)})"
    _check_name(what, kind.name)
    _check_type(what, "arguments", kind.arguments, Arguments)
    for name, code in (("do", do), ("undo", undo)):
        if (name == "do" or code is not None) and not _is_async(code):
            raise BadExtension(
                f"{what}: its {name} is not an async function; define it with `async def`"
            )
    if not 0 < kind.timeout_s <= TIMEOUT_S_MAX:
        raise BadExtension(
            f"{what}: its timeout_s {kind.timeout_s!r} must be greater than 0 and at most "
            f"{TIMEOUT_S_MAX:.0f}"
        )
    fields = {field.name for field in msgspec.structs.fields(kind.arguments)}
    for name, text in (("missed", kind.missed), ("left", kind.left)):
        try:
            strange = {
                field for _, field, _, _ in Formatter().parse(text) if field is not None
            } - fields
        except ValueError as error:
            raise BadExtension(
                f"{what}: its {name!r} is not a valid format string: {error}"
            ) from error
        if strange:
            raise BadExtension(
                f"{what}: its {name!r} refers to {{{min(strange)}}}, which is not one of its "
                "arguments"
            )


def module_of(function: Callable[..., Any] | None) -> str:
    return str(getattr(function, "__module__", None) or "an unknown module")


def _check_name(what: str, name: str) -> None:
    if not isinstance(name, str) or len(name) > NAME_CHARS_MAX or not NAME.fullmatch(name):
        raise BadExtension(
            f"{what}: a name must have at most {NAME_CHARS_MAX} characters and consist of "
            "lowercase letters and digits, separated by single '-', '_' or '.'"
        )


def _check_type(what: str, which: str, type_: Any, base: type) -> None:
    if not isinstance(type_, type) or not issubclass(type_, base):
        raise BadExtension(
            f"{what}: its {which} must be a subclass of gd2raft.core.plan.{base.__name__}"
        )
    try:
        msgspec.json.schema(type_)
    except (TypeError, ValueError) as error:
        raise BadExtension(f"{what}: its {which} cannot be decoded from JSON: {error}") from error


def _is_async(code: Any) -> bool:
    call = getattr(code, "__call__", None)  # noqa: B004 - an object may have an async __call__
    return inspect.iscoroutinefunction(code) or inspect.iscoroutinefunction(call)
