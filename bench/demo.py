"""Demonstrates three daemons on loopback, a replicated volume, a mount, and a killed daemon.

`./dev demo` runs this. It uses the daemon and `gd2` only as programs, and keeps everything in one
directory.
"""

import argparse
import contextlib
import json
import os
import random
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

from bench.clean import PREFIX, Failed, end_all
from bench.rig.daemon import PEER_PORT, Daemon, start_all
from bench.rig.machine_kinds import Command, Loopback
from bench.rig.mounts import mount_command
from bench.rig.rest import CLIENT_PORT
from bench.rig.waiting import NotDone, until

BIN = Path(__file__).resolve().parents[1] / ".venv" / "bin"
PORTS = (CLIENT_PORT, PEER_PORT)
START_WAIT_S = 30.0
COMMAND_WAIT_S = 60.0
FILE_BYTES = 4 << 20
ENDING = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


class CommandFailed(Failed):
    """A command failed. It may succeed on a retry, for example once there is a leader."""


NOT_YET = (CommandFailed, OSError, ValueError, KeyError)


def say(text: str = "") -> None:
    print(text, flush=True)


def shown(words: Command) -> str:
    """A command as a user in the checkout would type it."""
    here = f"{Path.cwd()}/"
    return shlex.join(str(word).removeprefix(here) for word in words)


def await_step[T](what: str, condition: Callable[[], T]) -> T:
    """Return the first true value of `condition`. Failed names `what` and the last error."""
    try:
        return until(condition, what, START_WAIT_S, not_yet=NOT_YET)
    except AssertionError as error:
        raise Failed(str(error)) from None


def free_net(size: int) -> int:
    """A number n so that nothing listens on the PORTS of 127.n.0.1 ... 127.n.0.size."""
    for n in random.sample(range(2, 250), 200):
        try:
            for i in range(1, size + 1):
                for port in PORTS:
                    with socket.socket() as s:
                        s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                        s.bind((f"127.{n}.0.{i}", port))
            return n
        except OSError:
            continue
    raise Failed(
        "no free loopback addresses: something listens on every address of port 24007 or 24008; is glusterd running?"
    )


class Peer(Daemon):
    """One daemon with its own address and directory. It shows how it is started and killed."""

    programs = BIN
    ready_s = START_WAIT_S

    def __init__(self, directory: Path, address: str) -> None:
        super().__init__(Loopback(address, directory), directory, directory / "daemon.log")
        (directory / "bricks").mkdir()
        # The defaults would run this machine's hook scripts and answer its `gluster` command.
        self.configure(hooksdir=f"{directory}/hooks", glusterdsocket="")

    def launch(self, command: Command) -> None:
        say(f"  $ {shown(command)} 2>> {self.log} &")
        super().launch(command)
        (self.directory / "daemon.pid").write_text(f"{self.pid}\n")

    def crash(self) -> None:
        say(f"  $ kill -9 {self.pid}")
        self.kill()


class Demo:
    def __init__(self, directory: Path) -> None:
        self.directory = directory
        net = free_net(3)
        self.peers = [Peer(directory / f"peer{i}", f"127.{net}.0.{i}") for i in (1, 2, 3)]
        self.mount_point = directory / "mnt"

    def run(self, *words: str | Path, show: bool = True) -> str:
        """Run a command, as shown, and return what it printed."""
        if show:
            say(f"  $ {shown(list(words))}")
        try:
            done = subprocess.run(
                words,
                stdin=subprocess.DEVNULL,
                capture_output=True,
                text=True,
                timeout=COMMAND_WAIT_S,
            )
        except subprocess.TimeoutExpired:
            raise CommandFailed(
                f"{shown(list(words))}: no answer within {COMMAND_WAIT_S:g} s"
            ) from None
        if done.returncode:
            raise CommandFailed(
                f"{shown(list(words))}: exit {done.returncode}: {(done.stderr or done.stdout).strip()}"
            )
        return done.stdout

    def options(self, peer: int) -> tuple[str | Path, ...]:
        return (*self.peers[peer].gd2_options, "--mode=script")

    def gd2(self, *words: str, peer: int = 0) -> None:
        """Run `gd2` against one peer, and show what it says."""
        output = self.run(BIN / "gd2", *self.options(peer), *words)
        say("".join(f"    {line}\n" for line in output.rstrip().splitlines()).rstrip("\n"))

    def ask(self, *words: str, peer: int = 0) -> Any:
        """Run `gd2` without showing it, and return its JSON output."""
        return json.loads(self.run(BIN / "gd2", *self.options(peer), "--json", *words, show=False))

    def bricks(self, peer: int = 0) -> dict[str, int]:
        """Brick path -> pid, of the bricks that are online."""
        return {
            brick["info"]["path"]: brick["pid"]
            for brick in self.ask("volume", "status", "demo", peer=peer)
            if brick["online"]
        }

    def all_bricks(self) -> dict[str, int]:
        return found if len(found := self.bricks()) == len(self.peers) else {}

    def form_pool(self) -> None:
        say("\nWe start three daemons, each on its own address. A new daemon is a pool of one.")
        start_all(self.peers)
        say("\nThey become one pool.")
        for peer in self.peers[1:]:
            self.gd2("peer", "probe", peer.address)
        await_step("three voters", lambda: len(self.ask("cluster", "status")["voters"]) == 3)
        self.gd2("peer", "list")

    def make_volume(self) -> None:
        say(
            "\nWe create a volume with three replicas. It needs `force`, because these bricks are on the root file system."
        )
        bricks = [f"{peer.address}:{peer.directory}/bricks/b1" for peer in self.peers]
        self.gd2("volume", "create", "demo", "replica", "3", *bricks, "force")
        self.gd2("volume", "start", "demo")
        await_step("three bricks online", self.all_bricks)
        say("\nSeen from another peer:")
        self.gd2("volume", "status", "demo", peer=1)

    def use_it(self) -> None:
        say(
            "\nWe mount it like any GlusterFS volume, write a file, and compare it with every brick."
        )
        self.mount_point.mkdir()
        source, log = f"{self.peers[0].address}:/demo", self.directory / "mount.log"
        self.run(*mount_command(source, self.mount_point, [f"log-file={log}"]))
        data = os.urandom(FILE_BYTES)
        (self.mount_point / "hello").write_bytes(data)
        copies = [
            self.mount_point / "hello",
            *(peer.directory / "bricks" / "b1" / "hello" for peer in self.peers),
        ]
        for copy in copies:
            if copy.read_bytes() != data:
                raise Failed(f"{copy} differs from what was written")
            say(f"    {len(data)} bytes, as written: {copy}")

    def lose_a_daemon(self) -> None:
        victim, before = self.peers[0], self.all_bricks()
        say(
            "\nThe daemon that served this mount is killed. Bricks and mount keep running, and the other two daemons accept changes."
        )
        victim.crash()
        (self.mount_point / "while-it-is-away").write_text("written without it\n")
        say(
            f"    written and read back: {(self.mount_point / 'while-it-is-away').read_text().strip()!r}"
        )
        self.gd2("volume", "set", "demo", "performance.io-cache", "on", peer=1)
        say("\nAfter a restart, it adopts its running brick and receives the change.")
        victim.start().ready()
        await_step("the restarted daemon has the change", self.change_known)
        after = await_step("the bricks are adopted", self.all_bricks)
        if after != before:
            raise Failed(f"the pids of the bricks changed from {before} to {after}")
        await_step("the mount has the change", self.mount_has_switched)
        self.gd2("volume", "info", "demo")
        say(
            f"    the same brick processes as before: {', '.join(map(str, sorted(after.values())))}"
        )

    def change_known(self) -> bool:
        return bool(
            self.ask("volume", "info", "demo")["options"].get("performance.io-cache") == "on"
        )

    def mount_has_switched(self) -> bool:
        """Return whether the mount's graph has the new xlator and has reached every brick.

        The mount fetches that graph three seconds after it has lost its daemon. The graph asks the
        daemons for the bricks' ports, so the mount fails if the user kills them all just then.
        """
        graph = self.mount_point / ".meta/graphs/active"
        bricks = (graph / f"demo-client-{n}/private" for n in range(len(self.peers)))
        return "demo-io-cache" in os.listdir(graph) and all(
            "\nconnected = 1" in brick.read_text() for brick in bricks
        )

    def create_token(self) -> Path:
        """Create a user with an API token for curl, and return the file that holds the token."""
        self.ask("user", "add", "demo", "role", "admin")
        file = self.directory / "token"
        file.touch(mode=0o600)
        file.write_text(self.ask("token", "create", "demo")["token"])
        return file

    def what_next(self) -> None:
        token_file = self.create_token()
        say(f"\nThe pool is ready for you. Its logs are in {self.directory}/peer*/daemon.log.")
        self.suggest_commands()
        self.show_login()
        self.suggest_curl(token_file)
        say(
            "\nCtrl-C here stops everything and removes the directory. If this demo is killed "
            "instead, run ./dev clean."
        )

    def suggest_commands(self) -> None:
        endpoints = ",".join(peer.url for peer in self.peers)
        say(
            f"\nTry these commands as root in another terminal, in {Path.cwd()}:\n"
            f'    export GD2_ENDPOINTS={endpoints} GD2_AUTH_SECRET="$(cat {self.peers[0].state}/auth)"\n'
            f"    .venv/bin/gd2 status\n"
            f"    .venv/bin/gd2 cluster status\n"
            f"    .venv/bin/gd2 volume status demo        # then kill -9 a brick by its pid, and look again\n"
            f"    kill -9 $(cat {self.directory}/peer*/daemon.pid); ls -l {self.mount_point}    # no daemon at all: the volume keeps working\n"
            f"    for p in {self.directory}/peer*; do .venv/bin/gd2raft --config $p/gd2raft.toml 2>> $p/daemon.log & echo $! > $p/daemon.pid; done    # start the daemons again"
        )

    def show_login(self) -> None:
        first = self.peers[0]
        say(
            "\nOpen the dashboard in a browser on this machine:\n"
            f"    Address: {first.url}/ui\n"
            "    User:    gd2\n"
            f"    Secret:  {first.secret()}"
        )

    def suggest_curl(self, token_file: Path) -> None:
        bricks = [f"{peer.address}:{peer.directory}/bricks/web" for peer in self.peers]
        body = json.dumps({"name": "web", "replica": 3, "bricks": bricks, "force": True})
        say(
            "\nCreate a second volume through the REST API, as root:\n"
            f"    curl -sS {self.peers[0].url}/v1/volumes \\\n"
            f'      -H "Authorization: Bearer $(cat {token_file})" \\\n'
            f"      --json {shlex.quote(body)}"
        )


def show(once: bool) -> int:
    directory = Path(tempfile.mkdtemp(prefix=PREFIX))
    (directory / "demo.pid").write_text(f"{os.getpid()}\n")
    code = 1
    try:
        code = perform(directory, once)
    finally:
        code = finish(directory, code)
    return code


def perform(directory: Path, once: bool) -> int:
    """Run the demo. Return 0 on success, 1 on failure and 130 if it was interrupted."""
    for number in ENDING:
        signal.signal(number, signal.default_int_handler)
    done = False
    try:
        say(f"gd2raft: a demonstration, in {directory}")
        demo = Demo(directory)
        for act in (demo.form_pool, demo.make_volume, demo.use_it, demo.lose_a_daemon):
            act()
        done = True
        if not once:
            demo.what_next()
            signal.pause()
    except KeyboardInterrupt:
        return 0 if done else 130
    except (Failed, NotDone, OSError, ValueError, KeyError, subprocess.SubprocessError) as error:
        say(
            f"\nThe demo failed: {str(error) or type(error).__name__}\nThe logs stay in {directory} until ./dev clean."
        )
        return 1
    return 0


def finish(directory: Path, code: int) -> int:
    """Stop everything, whatever the outcome. A second Ctrl-C does not interrupt this."""
    for number in ENDING:
        signal.signal(number, signal.SIG_IGN)
    with contextlib.suppress(OSError):  # The terminal may have been closed.
        say("\nStopping the demo. This can take a few seconds.")
    try:
        end_all(directory)
    except Failed as error:
        say(f"{error}. Run ./dev clean to try again.")
        return 1
    if code != 1:
        shutil.rmtree(directory)
    say("Everything that the demo started has stopped.")
    return code


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="./dev demo", description=__doc__.splitlines()[0] if __doc__ else None
    )
    parser.add_argument("--once", action="store_true", help="stop and clean up after the last step")
    arguments = parser.parse_args()
    os.environ["PATH"] = f"{os.environ.get('PATH', '')}:/usr/local/sbin:/usr/sbin:/sbin"
    if os.geteuid() != 0:
        say("the demo needs root: it starts bricks and mounts a volume")
        return 1
    return show(arguments.once)


if __name__ == "__main__":
    sys.exit(main())
