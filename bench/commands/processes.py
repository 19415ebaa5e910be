"""`bench commands --processes`: times whole processes, as a script on a peer starts them.

Each command runs through `gd2`, `gluster` and curl under gd2raft, and through `gluster` under
glusterd. The interfaces take turns within each round, so a busy moment affects all of them. Starting
Python and importing click is timed in the same way, because no `gd2` can be faster than that.
"""

import functools
import itertools
import re
import sys
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from bench.commands.every_command import words_of
from bench.commands.process_orders import CHANGES, FEATURE_READS, READS, Typed
from bench.commands.rounds import CHECK_DEADLINE_S, PAUSE_S
from bench.common.report import Samples
from bench.rig import ours, theirs
from bench.rig.namespaces import Host
from bench.rig.rest import CLIENT_PORT
from bench.rig.sides import Side, at_rest, fresh_bricks
from bench.rig.waiting import wait_for

GD2, GLUSTER, CURL, GLUSTERD, CLICK = "gd2", "gluster", "curl", "glusterd", "import click"
STOPWATCH = """
export XDG_CONFIG_HOME=/run/no-contexts LC_NUMERIC=C
unset GD2_ENDPOINTS GD2_CONTEXT GD2_AUTH_SECRET
began=$EPOCHREALTIME
"$@" >&2 || exit
echo "$began $EPOCHREALTIME"
"""
"""A shell on the peer takes the time, so that entering the peer's namespaces is not included."""


class Size(NamedTuple):
    """The number of volumes in the pool, and of sets of three bricks in the one that is started."""

    volumes: int
    sets: int

    def __str__(self) -> str:
        return f"{self.volumes} / {3 * self.sets}"


SIZES = (Size(1, 1), Size(60, 4))


def sizes_of(typed: Typed) -> Sequence[Size]:
    return SIZES[-1:] if typed in FEATURE_READS else SIZES


def name_of(typed: Typed, size: Size) -> str:
    return f"{typed.words} ({size})"


def whole_time_s(host: Host, command: Sequence[str]) -> float:
    """Return how long a process takes from its start to its exit. Raises RigError if it fails."""
    began, ended = host.run(["bash", "-c", STOPWATCH, "bash", *command]).stdout.split()
    return float(ended) - float(began)


class Typist:
    """Runs commands on the first peer of each side."""

    def __init__(self, mine: ours.Gd2raft, other: theirs.RealGlusterd) -> None:
        self.samples = Samples()
        self._mine = mine
        self._sides: dict[str, Side] = {GD2: mine, GLUSTER: mine, CURL: mine, GLUSTERD: other}
        self._resting = [set(host.processes()) for host in other.hosts]
        self._gd2 = str(Path(sys.executable).with_name("gd2"))
        self._volume = self._new = ""
        self._numbers = itertools.count()
        self._volumes = 0
        host, peer = mine.hosts[0], mine.peers[0]
        host.path("/run/gd2raft").symlink_to(peer.directory / "run")  # The default run directory.
        peer.call("POST", "/v1/users", {"name": "script", "role": "admin"})
        token = peer.call("POST", "/v1/tokens", {"user": "script"})["token"]
        self._header_file = peer.directory / "authorization"
        self._header_file.write_text(f"Authorization: Bearer {token}\n")

    def grow(self, size: Size) -> None:
        """Give both sides that many volumes, and start a new one with that many sets."""
        self._volume = f"sets{size.sets}"
        for interface in (GLUSTER, GLUSTERD):
            side = self._sides[interface]
            names = (f"{self._volume}-{number}" for number in range(size.sets))
            bricks = [brick for name in names for brick in fresh_bricks(side.hosts, name)]
            create = ["create", self._volume, "replica", "3", *words_of(bricks), "force"]
            for words in (create, ["start", self._volume]):
                side.hosts[0].run(["gluster", "--mode=script", "volume", *words])
            self._mine.reconnect()  # The daemon has closed the idle connection if that took long.
            for number in range(self._volumes + 1, size.volumes):
                side.create(f"idle{number}", fresh_bricks(side.hosts, f"idle{number}"))
            heal = ["gluster", "volume", "heal", self._volume]
            wait_for(
                f"{side.label}: the self-heal daemons reach the bricks",
                functools.partial(_succeeds, side.hosts[0], heal),
                every=PAUSE_S,
            )
        self._volumes = size.volumes

    def run_round(self, size: Size, number: int) -> None:
        """Run each command through each interface. Round 0 is a warm-up, and is not recorded."""
        samples = self.samples if number else Samples()
        first = number % len(self._sides)
        interfaces = [*self._sides][first:] + [*self._sides][:first]
        self._mine.reconnect()
        self._settle()
        for typed in READS:
            if size not in sizes_of(typed):
                continue
            for interface in interfaces:
                self._time(samples, interface, typed, size)
            floor = [sys.executable, "-c", CLICK]
            samples.add(CLICK, name_of(typed, size), whole_time_s(self._mine.hosts[0], floor))
        for interface in interfaces:
            self._new = f"new{next(self._numbers)}"
            for typed in CHANGES:
                if self._time(samples, interface, typed, size):
                    self._check(self._sides[interface], typed)
                    self._settle()

    def _time(self, samples: Samples, interface: str, typed: Typed, size: Size) -> bool:
        """Time a command, or return False if the interface does not have it."""
        if not (command := self._command(interface, typed)):
            return False
        took_s = whole_time_s(self._sides[interface].hosts[0], command)
        samples.add(interface, name_of(typed, size), took_s)
        return True

    def _command(self, interface: str, typed: Typed) -> list[str]:
        side = self._sides[interface]
        if interface == CURL:
            return self._curl(typed.rest) if typed.rest else []
        if interface != GD2 and not typed.is_stock:
            return []
        bricks = " ".join(words_of(fresh_bricks(side.hosts, self._new)))
        words = self._filled(typed.words).replace("BRICKS", bricks).split()
        return [self._gd2 if interface == GD2 else "gluster", "--mode=script", *words]

    def _curl(self, request: str) -> list[str]:
        method, path, *body = self._filled(request).split(maxsplit=2)
        url = f"https://{self._mine.hosts[0].address}:{CLIENT_PORT}{path}"
        words = ["curl", "-sS", "--fail-with-body", "--noproxy", "*", "-X", method, url]
        words += ["--cacert", "/run/gd2raft/ca.pem", "-H", f"@{self._header_file}"]
        return [*words, "--json", *body] if body else words

    def _filled(self, text: str) -> str:
        return re.sub(r"\bV\b", self._volume, text).replace("NEW", self._new)

    def _check(self, side: Side, typed: Typed) -> None:
        assert typed.leaves is not None
        volume, option, value = map(self._filled, typed.leaves)

        def shown(via: int) -> str:
            state, options = side.seen(volume, via) or ("", {})
            return options.get(option, "") if option else state

        wait_for(
            f"{side.label}: every peer shows the result of {typed.words}",
            lambda: all(shown(via) == value for via in range(len(side.hosts))),
            CHECK_DEADLINE_S,
        )

    def _settle(self) -> None:
        """Wait for glusterd's hook scripts, and for whatever else an earlier command has left."""
        hosts = self._sides[GLUSTERD].hosts
        wait_for("hook scripts end", lambda: at_rest(hosts, self._resting), CHECK_DEADLINE_S)
        time.sleep(PAUSE_S)


def _succeeds(host: Host, command: Sequence[str]) -> bool:
    return host.run(command, check=False).returncode == 0


def measure(
    mine: ours.Gd2raft, other: theirs.RealGlusterd, rounds: int, progress: Callable[[str], None]
) -> Samples:
    typist = Typist(mine, other)
    for size in SIZES:
        typist.grow(size)
        for number in range(rounds + 1):
            typist.run_round(size, number)
        progress(f"measured with {size.volumes} volumes")
    return typist.samples
