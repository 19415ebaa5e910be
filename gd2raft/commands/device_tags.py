"""device tags: label devices so that a volume can select the devices that it is placed on."""

import re
from typing import Literal

from gd2raft.commands import lookup
from gd2raft.commands.device_edit import change_device
from gd2raft.commands.layout import shown
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View

TAGS_MAX, NAME_MAX, VALUE_MAX = 32, 32, 64
"""These are the limits that heketi enforces."""


class DeviceTags(Request, frozen=True, kw_only=True):
    """`change_type` determines how `tags` is applied.

    "set" replaces all tags, "update" adds or overwrites tags, and "delete" removes the named tags
    whatever their values are.
    """

    peer: str
    device: str
    change_type: Literal["set", "update", "delete"]
    tags: dict[str, str]


def plan_tags(view: View, request: DeviceTags, ids: Ids) -> Plan:
    device = lookup.device(view, request.peer, request.device)
    return change_device(
        view, device, tags=tags_after(device.tags, request.change_type, request.tags)
    )


def tags_after(before: dict[str, str], change_type: str, tags: dict[str, str]) -> dict[str, str]:
    """Return the tags that result from the change, or raise Refused if they are invalid."""
    check_tags(tags)
    if change_type == "delete":
        return {name: value for name, value in before.items() if name not in tags}
    after = {**(before if change_type == "update" else {}), **tags}
    check_tags(after)
    return after


def check_tags(tags: dict[str, str]) -> None:
    if len(tags) > TAGS_MAX:
        raise Refused(
            f"too many tags: {len(tags)}, and the limit is {TAGS_MAX}; remove some tags",
            code="bad-tag",
        )
    for name, value in tags.items():
        if not re.fullmatch(rf"[a-zA-Z0-9_.-]{{1,{NAME_MAX}}}", name):
            raise Refused(
                f"invalid tag name {shown(name)!r}",
                hint=f"use 1 to {NAME_MAX} letters, digits, '_', '.' and '-'",
                code="bad-tag",
            )
        if len(value) > VALUE_MAX or not value.isprintable():
            raise Refused(
                f"invalid value for tag {name}",
                hint=f"use at most {VALUE_MAX} printable characters",
                code="bad-tag",
            )


COMMAND = Command(
    name="device-tags",
    request=DeviceTags,
    role="operator",
    plan=plan_tags,
    route=Route("POST", "/v1/devices/{peer}/{device}/tags", 200, "device"),
    summary="Change the tags of a device.",
    audited=("peer", "device", "change_type", "tags"),
)
