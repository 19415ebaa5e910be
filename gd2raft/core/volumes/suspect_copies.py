"""Records the bricks that may have gone back in time together with their machine.

Self-heal has no marks for the writes that such a brick has lost. Its peer compares it with the
other copies (daemon/controllers/restored_bricks.py), and until they agree it is not complete.

Keys:
    health/copies/PEER-ID    Suspects, written by that peer
"""

from __future__ import annotations

from collections.abc import Iterator

from gd2raft.core import model
from gd2raft.core.findings import brick_name

SUSPECTS = "health/copies/"


class Suspect(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """A brick that has yet to be compared, or whose file `path` differs from that on `other`.

    `other` is the id of a brick. `path` is Latin-1 text, as in a listing.
    """

    volume: str
    path: str = ""
    other: str = ""


class Suspects(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """One peer's suspect bricks by id, and its last token (peers/boot_token.py)."""

    token: str = ""
    bricks: dict[str, Suspect] = {}


def key_of(peer_id: str) -> str:
    return SUSPECTS + peer_id


def stored(view: model.View, peer_id: str) -> Suspects:
    return model.read(view.reader, key_of(peer_id), Suspects) or Suspects()


def find(view: model.View, brick: model.Brick) -> Suspect | None:
    return stored(view, brick.peer_id).bricks.get(brick.id)


def of_volume(view: model.View, volume: model.Volume) -> Iterator[tuple[model.Brick, Suspect]]:
    if volume.kind != "distribute":
        yield from ((b, found) for b in volume.bricks() if (found := find(view, b)))


def describe(view: model.View, volume: model.Volume, suspect: Suspect) -> str:
    """Return the words that follow the brick's name in a sentence."""
    other = next((brick for brick in volume.bricks() if brick.id == suspect.other), None)
    if other is None:
        return "has yet to be compared with the other copies after a crash or a restore"
    path, name = suspect.path.encode("latin-1").decode(errors="replace"), brick_name(view, other)
    if find(view, other):
        return f"or brick {name} holds a stale copy ({path!r} differs, and either may be older)"
    return f"holds a stale copy ({path!r} differs from brick {name})"
