"""A pool on the rig's hosts as they are, without the private directories and sshd of `machine.py`.

gd2raft's state and the bricks are in each host's directory, so they have the same paths inside and
outside. The peers know each other by address.
"""

from bench.rig import ours
from bench.rig.namespaces import Rig
from bench.rig.pool import GD2RAFT, GLUSTERD, Done, Pool


class BarePool(Pool):
    """The first `size` hosts of the rig are the servers, and the next one is the client."""

    by_address = True

    def __init__(self, daemon: str, rig: Rig, size: int) -> None:
        super().__init__(daemon, rig.hosts[:size], rig.hosts[size], rig)
        self.daemons: list[ours.Peer] = []
        """Each server's gd2raft with its REST connection. The list is empty under glusterd."""
        if daemon == GD2RAFT:
            self.daemons = [ours.Peer(host) for host in self.hosts]

    def form(self) -> None:
        """Start the daemons of all servers, and join them in one pool."""
        for at in range(len(self.hosts)):
            self.start_daemon(at)
        self.assemble(len(self.hosts))

    def start_daemon(self, at: int) -> None:
        if self.daemon == GD2RAFT:
            self.daemons[at].start()
        else:
            self.run(GLUSTERD, "-p", "/run/gluster/glusterd.pid", at=at)

    def gd2(self, *words: str, at: int = 0, check: bool = True) -> Done:
        return super().gd2(*self.daemons[at].gd2_options, *words, at=at, check=check)

    def brick(self, name: str, at: int = 0) -> str:
        host = self.hosts[at]
        return f"{host.address}:{host.directory}/bricks/{name}"
