"""Volume handles, which name a whole volume as VOLUME or a directory as VOLUME/PATH."""

import hashlib
import re
from typing import NamedTuple

CLAIMS = "csi"
HANDLE_BYTES_MAX = 128
VOLUME = re.compile(r"\w[\w.-]*", re.ASCII)
SAFE_NAME = re.compile(r"[A-Za-z0-9][\w-]{0,47}", re.ASCII)


class BadHandle(ValueError):
    """The text cannot name a volume or a directory."""


class Handle(NamedTuple):
    volume: str
    parts: tuple[str, ...] = ()

    @property
    def path(self) -> str:
        return "/" + "/".join(self.parts)

    @property
    def is_claim(self) -> bool:
        return self.parts[:-1] == (CLAIMS,)

    def __str__(self) -> str:
        return "/".join((self.volume, *self.parts))


def parse(text: str) -> Handle:
    if len(text.encode()) > HANDLE_BYTES_MAX:
        raise BadHandle(f"the volume handle {text[:200]!r} is longer than {HANDLE_BYTES_MAX} bytes")
    volume, *parts = text.split("/")
    if not VOLUME.fullmatch(volume) or not text.isprintable() or {"", ".", ".."} & set(parts):
        raise BadHandle(f"invalid volume handle {text!r}; use VOLUME or VOLUME/PATH, as in gv0/www")
    return Handle(volume, tuple(parts))


def of_claim(volume: str, name: str) -> Handle:
    """Return the handle of a dynamic claim. A hashed name starts with "_", unlike any safe name."""
    if not VOLUME.fullmatch(volume):
        raise BadHandle(f"the parameter `volume` must be the name of a volume, not {volume!r}")
    if not SAFE_NAME.fullmatch(name):
        name = "_" + hashlib.sha256(name.encode()).hexdigest()[:39]
    return parse(f"{volume}/{CLAIMS}/{name}")
