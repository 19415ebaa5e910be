"""The key `quota` of a volume in the pool file."""

from collections.abc import Iterator
from typing import Annotated, Literal

from msgspec import Meta

from gd2raft.core import model
from gd2raft.core.list_limits import SECTION_ITEMS_MAX
from gd2raft.core.plan import View
from gd2raft.core.pool_file import Action, Entry, Invalid, VolumeSection, described, located
from gd2raft.features.quota import records as quotas
from gd2raft.features.quota.commands import common as quota
from gd2raft.features.quota.commands.disable import QuotaDisable
from gd2raft.features.quota.commands.enable import QuotaEnable
from gd2raft.features.quota.commands.limit import QuotaSetLimit
from gd2raft.features.quota.commands.remove import QuotaRemove
from gd2raft.features.quota.records import Bound, QuotaLimit
from gd2raft.pool_file.parsing import format_size, parse_size


class LimitEntry(Entry, frozen=True, kw_only=True):
    size: Annotated[str, described("The hard limit, such as 10GiB.")] = ""
    soft: Annotated[str, described("The soft limit as a percentage of size.")] = ""
    objects: Annotated[int | None, described("The hard limit on files and directories.")] = None
    objects_soft: Annotated[str, described("The soft limit as a percentage of objects.")] = ""
    state: Annotated[Literal["present", "absent"], described("absent removes the limits.")] = (
        "present"
    )


Quota = bool | Annotated[dict[str, str | LimitEntry], Meta(max_length=SECTION_ITEMS_MAX)]


def actions(view: View, volume: model.Volume, wanted: Quota) -> Iterator[Action]:
    name, enabled = volume.name, quotas.is_on(volume)
    if wanted is False and enabled:
        what = f"deletes all quota limits of volume {name}"
        yield Action(QuotaDisable(volume=name), ("volume", "quota", name, "disable"), (), what)
    if wanted is not False and not enabled:
        yield Action(QuotaEnable(volume=name), ("volume", "quota", name, "enable"))
    limits = {limit.path: limit for limit in quotas.limits(view, name)}
    seen: set[str] = set()
    for key, value in wanted.items() if isinstance(wanted, dict) else ():
        with located(key):
            if (path := quota.check_path(key)) in seen:
                raise Invalid(f"directory {path} is given twice", hint="remove one of the two")
            seen.add(path)
            entry = LimitEntry(size=value) if isinstance(value, str) else value
            old = limits.get(path, QuotaLimit(id="", path=path))
            if entry.state == "absent":
                yield from _removals(name, key, old)
            else:
                yield from _limits(name, key, old, entry)


def _limits(volume: str, key: str, old: QuotaLimit, entry: LimitEntry) -> Iterator[Action]:
    if not entry.size and entry.objects is None:
        raise Invalid("the directory has no limit", hint="give a size, objects or both")
    size = parse_size(entry.size) if entry.size else None
    for word, hard, soft, was in (
        ("limit-usage", size, entry.soft, old.usage),
        ("limit-objects", entry.objects, entry.objects_soft, old.objects),
    ):
        if hard is None or (bound := quota.bound(hard, _percent(soft, was))) == was:
            continue
        usage = word == "limit-usage"
        request = QuotaSetLimit(
            volume=volume,
            path=old.path,
            size=str(hard) if usage else "",
            objects=0 if usage else hard,
            soft_percent=bound.soft,
            create_directory=not old.id,
        )
        values = (format_size(hard) if usage else str(hard), *filter(None, [_soft_text(bound)]))
        flag = ["--create-directory"] if request.create_directory else []
        yield Action(request, ("volume", "quota", volume, word, old.path, *values, *flag), (key,))


def _percent(text: str, old: Bound | None) -> int:
    if not text:
        return old.soft if old else quotas.SOFT_DEFAULT
    digits = text.removesuffix("%").strip()
    if not (digits.isascii() and digits.isdigit() and len(digits) <= 3):
        raise Invalid(f"{text[:40]!r} is not a valid soft limit", hint="write it like 80%")
    return int(digits)


def _soft_text(bound: Bound | None) -> str:
    return f"{bound.soft}%" if bound and bound.soft != quotas.SOFT_DEFAULT else ""


def _removals(volume: str, key: str, old: QuotaLimit) -> Iterator[Action]:
    for word, bound in (("remove", old.usage), ("remove-objects", old.objects)):
        if bound:
            request = QuotaRemove(volume=volume, path=old.path, objects=word != "remove")
            what = f"removes a quota limit from {old.path}"
            yield Action(request, ("volume", "quota", volume, word, old.path), (key,), what)


def export(view: View, volume: model.Volume) -> Quota:
    found: dict[str, str | LimitEntry] = {}
    for limit in quotas.limits(view, volume.name):
        entry = LimitEntry(
            size=format_size(limit.usage.hard) if limit.usage else "",
            soft=_soft_text(limit.usage),
            objects=limit.objects.hard if limit.objects else None,
            objects_soft=_soft_text(limit.objects),
        )
        found[limit.path] = entry.size if entry == LimitEntry(size=entry.size) else entry
    return quotas.is_on(volume) and (found or True)


SECTION = VolumeSection(
    key="quota",
    type=Quota,
    summary="The limits by directory, or true or false to enable or disable quota.",
    export=export,
    actions=actions,
)
