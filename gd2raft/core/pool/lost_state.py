"""Recovery advice for a peer whose state directory is unusable, shared by several errors."""

from __future__ import annotations

CREATE_AGAIN = (
    "end the processes of the bricks, and create each volume again with the same bricks in the same "
    "order, and --reuse-bricks: files stay, options don't, and clients mount anew"
)
BEGIN_ANEW = (
    "move the folder away that holds all its state (localstatedir), start the daemon again, and on "
    "another peer let it take the lost one's place, bricks included: gd2 peer replace PEER ADDRESS "
    "(PEER: the id, name or address that it had; ADDRESS: of this daemon). If the others have no "
    "quorum without it, as may be in a pool of two: first `gd2 cluster recover begin` on one of them. "
    "A pool of one has no other peers: there, once the folder is moved away, gd2 cluster restore "
    "FILE as PEER brings back what gd2 cluster export saved; without an export, start the daemon, "
    f"{CREATE_AGAIN}"
)
