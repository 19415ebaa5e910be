"""Runs the offline recovery of a peer."""

from kit.peer import BIN, Peer, Ran


def recover(peer: Peer, *words: object) -> Ran:
    return offline(peer, "cluster", "recover", *words, "config", peer.config)


def offline(peer: Peer, *words: object) -> Ran:
    """Run a command as an administrator does without a daemon, with only its arguments."""
    ran = peer.machine.run([str(BIN / "gd2"), "-y", *map(str, words)])
    return Ran(ran.returncode, ran.stdout, ran.stderr)


def done(ran: Ran) -> Ran:
    assert ran.code == 0, ran.err or ran.out
    return ran
