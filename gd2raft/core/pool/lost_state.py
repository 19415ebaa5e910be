"""Recovery advice for a peer whose state directory is unusable, shared by several errors."""

CREATE_AGAIN = (
    "stop the brick processes, and recreate each volume with --reuse-bricks and the same bricks in "
    "the same order. This keeps the files, but options are lost and clients must remount"
)
BEGIN_ANEW = (
    "move the state directory (localstatedir) aside and restart the daemon. Then run "
    "`gd2 peer replace PEER ADDRESS` on another peer, "
    "so that this daemon takes over the lost peer's "
    "place and bricks. PEER is the lost peer's id, name or address, and ADDRESS is this daemon's "
    "address. If the other peers have no quorum, as can happen in a pool of two, first run "
    "`gd2 cluster recover begin` on one of them. In a pool of one, "
    "move the directory aside and run "
    "`gd2 cluster restore FILE as PEER` with a file saved by `gd2 cluster export`. If you have no "
    f"export, start the daemon, {CREATE_AGAIN}"
)
