"""The whole pool file: its type, its export and its actions, combined from all sections."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Annotated, Any

import msgspec
from msgspec import inspect
from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.plan import Refused, View
from gd2raft.core.pool_file import (
    Action,
    Drift,
    Entry,
    Invalid,
    PoolSection,
    Section,
    VolumeSection,
    described,
    located,
)
from gd2raft.core.users import Access
from gd2raft.pool_file import options, peers, users, volumes, webhooks
from gd2raft.pool_file.parsing import parse


class Document:
    """`contributed` holds the sections of features."""

    def __init__(self, contributed: Sequence[Section]) -> None:
        self._of_volumes = [each for each in contributed if isinstance(each, VolumeSection)]
        volume = _entry_type("Volume", volumes.VolumeEntry, self._of_volumes)
        self._sections = [
            peers.SECTION,
            options.SECTION,
            PoolSection(
                key="volumes",
                type=dict[str, volume],  # type: ignore[valid-type]
                summary="The volumes, by name.",
                export=self._export_volumes,
                actions=self._volume_actions,
                last_actions=self._deletions,
            ),
            *(each for each in contributed if isinstance(each, PoolSection)),
            webhooks.SECTION,
            users.SECTION,
        ]
        self.type = inspect.type_info(_entry_type("PoolFile", Entry, self._sections))

    def export(self, view: View, access: Access) -> dict[str, Any]:
        """Return the sections that the user may see, as JSON data."""
        visible = (section for section in self._sections if access.includes(section.role))
        return _without_empty({section.key: section.export(view) for section in visible})

    def parse(self, data: Any) -> Entry:
        wanted: Entry = parse(data, self.type)
        return wanted

    def hosts(self, wanted: Any) -> list[str]:
        """Return the host names that may have to be resolved to find their peers."""
        bricks = (b for volume in (wanted.volumes or {}).values() for b in volume.bricks or ())
        names = (*(wanted.peers or ()), *(brick.partition(":/")[0] for brick in bricks))
        return list(dict.fromkeys(names))

    def actions(self, view: View, wanted: Entry, access: Access) -> Iterator[Action | Drift]:
        """Yield the plan. The caller must simulate each action before it takes the next one."""
        given = [(s, value) for s in self._sections if (value := _given(wanted, s)) is not None]
        for section, value in given:
            with located(section.key):
                if not access.includes(section.role):
                    raise Refused(
                        f"this section requires the role {section.role}",
                        hint="remove the section, or use an account with that role",
                    )
                yield from _below(section.key, section.actions(view, value))
        for section, value in reversed(given):
            if section.last_actions:
                with located(section.key):
                    yield from _below(section.key, section.last_actions(view, value))

    def _export_volumes(self, view: View) -> dict[str, Any]:
        return {
            volume.name: msgspec.to_builtins(volumes.export(view, volume))
            | _without_empty({s.key: s.export(view, volume) for s in self._of_volumes})
            for volume in view.volumes()
        }

    def _volume_actions(self, view: View, wanted: dict[str, Any]) -> Iterator[Action | Drift]:
        for name, entry in wanted.items():
            if entry.state != "absent":
                with located(name):
                    yield from _below(name, self._of_volume(view, name, entry))

    def _deletions(self, view: View, wanted: dict[str, Any]) -> Iterator[Action]:
        for name, entry in wanted.items():
            if entry.state == "absent" and (volume := view.volume(name)):
                yield from _below(name, _below("state", self._deletion(view, volume)))

    def _deletion(self, view: View, volume: model.Volume) -> Iterator[Action]:
        yield from volumes.stop(volume)
        for section in self._of_volumes:
            if section.before_deletion:
                yield from section.before_deletion(view, volume)
        yield volumes.deletion(volume)

    def _of_volume(
        self, view: View, name: str, entry: volumes.VolumeEntry
    ) -> Iterator[Action | Drift]:
        def current() -> model.Volume:
            if (volume := view.volume(name)) is None:
                raise Invalid(
                    f"volume {name} does not exist",
                    hint="another request may have deleted it; apply the file again",
                )
            return volume

        yield from volumes.creation(view, name, entry)
        yield from volumes.configuration(view, current, entry)
        for section in self._of_volumes:
            if (value := _given(entry, section)) is not None:
                with located(section.key):
                    yield from _below(section.key, section.actions(view, current(), value))
        yield from volumes.completion(view, current, entry)


def _entry_type(name: str, base: type[Entry], sections: Iterable[Section]) -> type[msgspec.Struct]:
    fields: list[Any] = [
        (_field(each), Annotated[each.type | None, described(each.summary)], None)
        for each in sections
    ]
    return msgspec.defstruct(name, fields, bases=(base,), frozen=True, kw_only=True)


def _field(section: Section) -> str:
    return section.key.replace("-", "_")


def _given(entry: Entry, section: Section) -> Any:
    return getattr(entry, _field(section))


def _below[T: Action | Drift](key: str, actions: Iterable[T]) -> Iterator[T]:
    return (replace(action, at=(key, *action.at)) for action in actions)


def _without_empty(values: dict[str, Any]) -> dict[str, Any]:
    return {key: plain for key, value in values.items() if (plain := msgspec.to_builtins(value))}
