"""Fills in the arguments that differ between two runs of the same trace."""

import itertools
import json
import re
from pathlib import Path

from bench.admin.events import Event
from bench.admin.servers import Sites

TOKEN, API_TOKEN, NEW_PATH, RECEIVER = "{token}", "{api-token}", "{new-path}", "{receiver}"
"""They stand for the latest invitation, an API token's id, an unused path and our web server."""
CLIENT = "{client}"
"""The address of the machine with the writers."""
_BRICK = re.compile(r"\{(\w+)\.(\d+)\}")
_SNAPSHOT = re.compile(r"\{(\w+)@(\d+)\}")
_POOL_FILE = re.compile(r"\{(\w+):([\w.-]+)=(\w+)\}")


class Missing(Exception):
    """What a placeholder stands for does not exist."""


def brick(volume: str, position: int) -> str:
    return f"{{{volume}.{position}}}"


def snapshot(volume: str, position: int) -> str:
    return f"{{{volume}@{position}}}"


def pool_file(volume: str, option: str, value: str) -> str:
    return f"{{{volume}:{option}={value}}}"


class Placeholders:
    def __init__(self, sites: Sites) -> None:
        self._sites = sites
        self._numbers = itertools.count(1)
        self.token = ""

    def filled(self, event: Event) -> Event:
        """Raises Missing."""
        try:
            return event._replace(words=tuple(map(self._value, event.words)))
        except IndexError:
            raise Missing from None

    def _value(self, word: str) -> str:
        state = self._sites.first.state
        if found := _BRICK.fullmatch(word):
            volume = state.view.volume(found[1])
            return (state.bricks_of(volume) if volume else [])[int(found[2])]
        if found := _SNAPSHOT.fullmatch(word):
            names = [each.name for each in state.snapshots() if each.volume == found[1]]
            return names[int(found[2])]
        if found := _POOL_FILE.fullmatch(word):
            path = self._new_path()
            path.write_text(json.dumps({"volumes": {found[1]: {"options": {found[2]: found[3]}}}}))
            return str(path)
        if word == API_TOKEN:
            return state.names_below("api-tokens/")[0]
        if word == TOKEN:
            if not self.token:
                raise Missing
            return self.token
        if word == CLIENT:
            return self._sites.first.client.address
        if word == NEW_PATH:
            return str(self._new_path())
        return word.replace(RECEIVER, self._sites.receiver)

    def _new_path(self) -> Path:
        return self._sites.first.rig.directory / f"file-{next(self._numbers)}"
