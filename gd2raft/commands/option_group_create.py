"""Define an option group, a named set of options that can be applied to a volume at once.

These groups exist alongside the ones that ship with GlusterFS.
"""

import re

from gd2raft.commands import refusals
from gd2raft.commands.option_checks import unmasked
from gd2raft.core import model, plan
from gd2raft.core.options import options
from gd2raft.core.plan import Command, Conflict, Ids, Plan, Refused, Request, Route, View

NAME_CHARS_MAX = 64
OPTIONS_MAX = 200


class GroupOption(Request, frozen=True, kw_only=True):
    """One option of a group, in GlusterD2's format. `onvalue` is the value to set."""

    name: str
    onvalue: str


class OptionGroupCreate(Request, frozen=True, kw_only=True):
    name: str
    options: list[GroupOption]
    description: str = ""


def plan_create(view: View, request: OptionGroupCreate, ids: Ids) -> Plan:
    if (
        not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9_.-]*", request.name)
        or len(request.name) > NAME_CHARS_MAX
    ):
        raise Refused(
            f"invalid option group name {request.name[:80]!r}",
            hint=f"use 1 to {NAME_CHARS_MAX} letters, digits, '_', '-' and '.', starting with a "
            "letter or digit",
            code="bad-name",
        )
    if request.name in view.options.groups:
        raise Refused(
            f"option group {request.name} is built into GlusterFS",
            hint="choose another name",
            code="builtin-group",
        )
    if view.reader.get(model.option_group_key(request.name)) is not None:
        raise Conflict(
            f"option group {request.name} already exists",
            hint="delete it first",
            code="group-exists",
            http=400,  # With 409, gd2 would exit with another code than it has so far.
        )
    if not 0 < len(request.options) <= OPTIONS_MAX:
        raise Refused(
            f"an option group must have 1 to {OPTIONS_MAX} options, not {len(request.options)}",
            code="bad-option",
        )
    record = model.OptionGroup(
        options=checked(view, request), description=request.description[:1000]
    )
    return Plan(
        changes=(plan.put(view, model.option_group_key(request.name), record),),
        result={"group": request.name},
    )


def checked(view: View, request: OptionGroupCreate) -> dict[str, str]:
    """Return the group's options by full name. Values are validated when the group is applied."""
    found: dict[str, str] = {}
    for option in request.options:
        _check_size(option)
        if options.is_user_option(option.name):
            found[option.name] = option.onvalue
            continue
        with refusals.of_options(refusals.OPTIONS_HELP):
            known = options.find(view.options, option.name)
        if known.scope != "volume":
            raise Refused(
                f"option {known.name} applies to the whole pool and cannot be in a group; remove "
                "it from the group",
                code="bad-option",
            )
        found[known.name] = unmasked(known.name, option.onvalue, {})
    return found


def _check_size(option: GroupOption) -> None:
    is_long = len(option.onvalue.encode()) > options.VALUE_BYTES_MAX
    if is_long or len(option.name) > options.NAME_CHARS_MAX:
        raise Refused(
            f"option {option.name[:80]!r} is too long to be set on a volume",
            hint=f"use at most {options.NAME_CHARS_MAX} characters for the name, and "
            f"{options.VALUE_BYTES_MAX} bytes for the value",
            code="bad-option",
        )


COMMAND = Command(
    name="option-group-create",
    request=OptionGroupCreate,
    role="operator",
    plan=plan_create,
    route=Route("POST", "/v1/volumes/options-group", 200, "none"),
    summary="Define a named group of volume options.",
    audited=("name",),
)
