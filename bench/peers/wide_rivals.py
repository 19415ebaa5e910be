"""`bench peers --wide --glusterd`: what a peer of the same wide volume costs with glusterd."""

import contextlib
import os
import statistics
import time

from bench.common import kernel
from bench.peers.rivals import EACH_JOIN_S, FORM_S, REST_S, Rivals
from bench.peers.wide import REPLICAS
from bench.rig.namespaces import Host
from bench.rig.sides import CLIENT, count, fresh_bricks, serving_ports


class WideRivals(Rivals):
    """Measures a median glusterd with its brick and its self-heal daemon. Nothing is mounted."""

    def _experiments(self) -> None:
        side, hosts = self._side, self._side.hosts[: self.size - self.size % REPLICAS]
        side.join(range(1, self.size))
        side.until_whole(self.size, FORM_S + EACH_JOIN_S * self.size)
        side.create("wide", fresh_bricks(hosts, "wide"))
        side.start("wide")
        self._check("all bricks listen", lambda: all(map(serving_ports, hosts)))
        self._check("all self-heal daemons run", lambda: count(hosts, CLIENT) == len(hosts))
        self._state("wide", "Started")()
        time.sleep(REST_S)  # A self-heal daemon retries a brick every three seconds.
        peers = list(map(_processes, hosts))
        self.note(
            connections=statistics.median(
                len(kernel.tcp_sockets(kernel.ESTABLISHED, host.pid)) for host in hosts
            ),
            threads=statistics.median(sum(map(kernel.threads, pids)) for pids in peers),
            memory_mib=statistics.median(sum(map(kernel.anonymous_mib, pids)) for pids in peers),
        )


def _processes(host: Host) -> list[int]:
    """Return the pids of a host's GlusterFS processes, as seen from outside."""
    network, found = os.readlink(f"/proc/{host.pid}/ns/net"), []
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError), open(f"/proc/{pid}/comm") as name:
            if name.read().startswith("gluster") and os.readlink(f"/proc/{pid}/ns/net") == network:
                found.append(int(pid))
    return found
