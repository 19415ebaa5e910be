"""The one way in which a command line names peers: `PEER...`, or `zone ZONE`.

This module performs no I/O.
"""

from collections.abc import Collection
from typing import NamedTuple

from gd2cli.words import Parsed, WordError

ZONE = "zone"


class PeerSelection(NamedTuple):
    """Either some peers, or a zone."""

    peers: tuple[str, ...] = ()
    zone: str = ""

    def __str__(self) -> str:
        """Name the selection for a message.

        >>> str(PeerSelection(zone="a")), str(PeerSelection(("a",))), str(PeerSelection(("a", "b")))
        ('zone a', 'peer a', 'peers a, b')
        """
        if self.zone:
            return f"zone {self.zone}"
        noun = "peer" if len(self.peers) == 1 else "peers"
        return f"{noun} {', '.join(self.peers)}"

    def body(self) -> dict[str, object]:
        """Return the fields that name the selection in a request."""
        return {"zone": self.zone} if self.zone else {"peers": list(self.peers)}


def select_peers(words: Parsed, actions: Collection[str] = ()) -> tuple[PeerSelection, str]:
    """Return the peers or the zone that the arguments name, and the action that follows or "".

    The grammar must have one name and a rest. The word `zone` introduces a zone only if it comes
    first and a name follows it. Anywhere else it is a peer that happens to be called "zone".
    """
    names = [*words.names, *words.rest]
    action = ""
    if len(names) > 1 and names[-1] in actions:
        action = names.pop()
    if "" in names:  # This is probably an unset shell variable.
        raise WordError("the name of a peer or zone is empty")
    if names[0] != ZONE or len(names) == 1:
        return PeerSelection(peers=tuple(names)), action
    if len(names) > 2:
        possible = f", or one of {', '.join(actions)} after it" if actions else ""
        raise WordError(f"unexpected word {names[2]!r}", f"name one zone{possible}")
    return PeerSelection(zone=names[1]), action
